@testable import TinodeSDK

/// The SDK with the app's database, and the requests of its screens.
class Phone: TinodeEventListener {
  let name: String, host: String, db = BaseDb(), listener = DefaultMeTopic.Listener()
  var sdk: Tinode!, infos: [MsgServerInfo] = [], listed: Set<String> = []
  var id: String { sdk.myUid ?? "" }
  var me: DefaultMeTopic { sdk.getMeTopic() ?? DefaultMeTopic(tinode: sdk, l: listener) }

  init(_ name: String, _ node: Int) throws {
    (self.name, host) = (name, "127.0.0.1:\(port + node)")
    db.initDb()
    try launch()
  }
  func launch() throws {
    sdk = Tinode(
      for: "Tinodios/1", authenticateWith: "AQEAAAABAAD_rAp4DJh05a1HAwFT3A6K", persistDataIn: db.sqlStore,
      fowardEventsTo: self)
    try get(sdk.connect(to: host, useTLS: false, inBackground: false))
  }
  func onInfoMessage(info: MsgServerInfo?) { infos.append(info!) }
  /// The SDK drops a part of a {meta} that it cannot decode, without a word.
  func onRawMessage(msg: String) {
    if let frame = try? json(Data(msg.utf8)).asDict()?.first?.value, frame["more"] == nil,
      frame["sub"] != nil || frame["params"]?["what"] == .string("sub")
    {
      listed.insert(frame["id"]?.asString() ?? "")
    }
    guard let raw = try? json(Data(msg.utf8))["meta"],
      let meta = try? Tinode.jsonDecoder.decode(ServerMessage.self, from: Data(msg.utf8)).meta
    else { return }
    let parts: [String: Any?] = [
      "desc": meta.desc, "sub": meta.sub, "del": meta.del, "tags": meta.tags, "cred": meta.cred,
      "aux": meta.aux,
    ]
    for (key, value) in parts where value == nil && raw[key] != nil {
      Log.errors.append("\(name) drops meta.\(key) of \(meta.topic!)")
    }
  }
  func signUp(_ card: TheCard? = nil) throws -> Phone {
    let desc = MetaSetDesc<TheCard, String>(pub: card ?? TheCard(fn: name), priv: nil)
    desc.attachments = card?.photoRefs
    let creds = [Credential(meth: "email", val: "\(name)@example.org")]
    let answer = try get(
      sdk.createAccountBasic(uname: name, pwd: password, login: true, tags: nil, desc: desc, creds: creds))
    try eq(["email"], answer?.ctrl?.getStringArray(for: "cred"))
    try get(
      sdk.loginToken(
        token: sdk.authToken!, creds: [Credential(meth: "email", val: nil, resp: code, params: nil)]))
    return try attach()
  }
  func logIn() throws -> Phone {
    try get(sdk.loginBasic(uname: name, password: password))
    return try attach()
  }
  @discardableResult func attach() throws -> Phone {
    me.listener = listener
    try settle(
      "me",
      after: get(
        me.subscribe(set: nil, get: me.metaGetBuilder().withCred().withDesc().withSub().withTags().build())))
    return self
  }
  /// Waits for the rows that a request asked for, which may come late, and for the answer to one more request.
  func settle(_ topic: String, after answer: ServerMessage? = nil) throws {
    if let id = answer?.ctrl?.id ?? answer?.meta?.id { try eq(true, listed.contains(id)) }
    try get(sdk.getMeta(topic: topic, query: .desc()))
  }
  func away() {
    sdk.disconnect()
    pause(0.1)
  }
  /// The app starts anew, with what its database has.
  @discardableResult func back(into topic: String? = nil) throws -> Phone {
    let token = sdk.authToken!
    try launch()
    try get(sdk.loginToken(token: token, creds: nil))
    if let topic { try open(topic) }
    return try attach()
  }
  func chat(_ topic: String) -> ComTopic? { sdk.getTopic(topicName: topic) as? ComTopic }
  @discardableResult func open(_ topic: String, line: Int = #line) throws -> ComTopic {
    pause(0.15)  // the SDK may be attached for a moment, to fetch a message
    let t = chat(topic) ?? sdk.newTopic(for: topic) as! ComTopic
    if t.attached { return t }
    let query = t.metaGetBuilder().withDesc().withSub().withLaterData(limit: page).withDel().withAux()
    let answer = try get(
      t.subscribe(set: nil, get: (t.isOwner ? query.withTags() : query).build()), line: line)
    try settle(topic, after: t.isChannel ? nil : answer)
    return t
  }
  func create(_ title: String, channel: Bool = false, with members: [Phone] = []) throws -> ComTopic {
    let t = ComTopic(in: sdk, isChannel: channel)
    (t.pub, t.priv, t.tags) = (
      TheCard(fn: title), ["comment": .string("")], channel ? [title.lowercased()] : []
    )
    try get(t.subscribe())
    try settle(t.name, after: get(t.getMeta(query: t.metaGetBuilder().withDesc().withSub().build())))
    for p in members {
      try get(t.invite(user: p.id, in: nil))
      try eq(title, p.chat(t.name)?.pub?.fn)
    }
    return t
  }
  func find(_ query: String) throws -> [String] {
    let fnd = sdk.getOrCreateFndTopic()
    try get(fnd.subscribe(set: nil, get: nil))
    _ = fnd.setMeta(desc: MetaSetDesc(pub: query, priv: nil))
    try get(fnd.getMeta(query: .sub()))
    return fnd.getSubscriptions()?.compactMap(\.uniqueId) ?? []
  }
  /// As LargeFileHelper does.
  func upload(_ bytes: Data, _ file: String, _ type: String, _ topic: String) throws -> String {
    let part = "--*****1*****\r\nContent-Disposition: form-data; name="
    let head =
      "\(part)\"id\"\r\n\r\n1\r\n\(part)\"topic\"\r\n\r\n\(topic)\r\n\(part)\"file\"; filename=\"\(file)\"\r\nContent-Type: \(type)\r\nContent-Transfer-Encoding: binary\r\n\r\n"
    let headers = sdk.getRequestHeaders().merging([
      "Content-Type": "multipart/form-data; boundary=*****1*****"
    ]) { $1 }
    let answer = try http(
      "POST", "http://\(host)/v0/file/u/", headers,
      Data(head.utf8) + bytes + Data("\r\n--*****1*****--\r\n".utf8))
    return try some(
      try! Tinode.jsonDecoder.decode(ServerMessage.self, from: answer).ctrl?.getStringParam(for: "url"))
  }
  func download(_ url: String) throws -> Data {
    try http("GET", sdk.addAuthQueryParams(sdk.toAbsoluteURL(origUrl: url)!).absoluteString)
  }
  /// A request as another app would send it.
  func raw(_ frame: String) throws {
    sdk.connection!.send(payload: Data(frame.utf8))
    try settle("me")
  }
  func messages(_ topic: String) -> [Message] {
    chat(topic).flatMap { db.sqlStore!.getMessagePage(topic: $0, from: 0, limit: 999, forward: true) } ?? []
  }
  func texts(_ topic: String) -> [String] { messages(topic).map { $0.content?.txt ?? "" } }
  var list: [String] {
    sdk.getTopics()!.compactMap { $0 as? ComTopic }.filter { !$0.deleted }
      .map { "\($0.pub?.fn ?? $0.name) \($0.accessMode?.mode?.description ?? "") \($0.unread)" }.sorted()
  }
}
extension ComTopic {
  @discardableResult func say(_ text: String, _ head: [String: JSONValue]? = nil, line: Int = #line) throws
    -> Int
  {
    try get(publish(content: Drafty(content: text), withExtraHeaders: head), line: line)?.ctrl?.getIntParam(
      for: "seq") ?? 0
  }
}
