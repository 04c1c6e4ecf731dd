@testable import TinodeSDK

/// Signing up, logging in, finding people.
func accounts() {
  check("sign up with an avatar and an address; prove it") {
    let avatar = try ann.upload(Data([1, 2, 3]), "avatar-1.png", "png", "newacc")
    _ = try (ann.signUp(TheCard(fn: "ann", avatar: Photo(ref: avatar))), bob.signUp(), cat.signUp())
    try eq(3, bob.download(avatar).count)
    try eq(true, ann.me.creds?.first?.isDone)
  }
  check("a wrong password is refused; log in by password and by token") {
    try eq(401, refusal(ann2.sdk.loginBasic(uname: "ann", password: "wrong horse")), within: 0)
    try ann2.logIn().away()
    try eq(ann.id, ann2.back().id)
    try eq(true, ann2.sdk.authTokenExpires.map { $0 > Date() })
  }
  check("add, prove and delete a phone number") {
    try get(cat.me.setMeta(cred: Credential(meth: "tel", val: "+493012345678")))
    try get(cat.me.confirmCred(meth: "tel", response: code))
    try get(cat.me.getMeta(query: cat.me.metaGetBuilder().withCred().build()))
    try eq(2, cat.me.creds?.filter(\.isDone).count)
    try get(cat.me.delCredential(meth: "tel", val: "+493012345678"))
  }
  check("an alias is set, seen as taken, kept and found; so is an address") {
    try get(ann.me.setMeta(tags: Tinode.setUniqueTag(tags: ann.me.tags, uniqueTag: "alias:annie")!))
    try eq("annie", ann2.me.alias)
    for p in [ann, bob] {
      try eq(p === ann, get(p.sdk.getOrCreateFndTopic().checkTagUniqueness(tag: "alias:annie", caller: p.id)))
    }
    try eq([ann.id], bob.find("alias:annie,annie"))
    try eq([cat.id], bob.find("email:cat@example.org"))
    try eq([], bob.find(Tinode.kNullValue))
  }
  check("the sync of the address book finds people") {
    try get(
      bob.sdk.setMeta(
        for: "fnd",
        meta: MsgSetMeta<Int, String>(
          desc: MetaSetDesc(pub: nil, priv: "email:cat@example.org,tel:+4930111111"))))
    try eq(
      [cat.id],
      get(bob.sdk.getMeta(topic: "fnd", query: MsgGetMeta(sub: MetaGetSub())))?.meta?.sub?.compactMap(\.user))
  }
}

/// A node dies, a password changes, an account goes.
func endings() {
  check("kill -9 of its node: the phone logs in again by itself, sends what waited and misses nothing") {
    let t = try bob.open(group)
    try http("POST", "\(control)/kill")
    try eq(false, bob.sdk.isConnectionAuthenticated)
    _ = t.publish(content: Drafty(content: "waited"))
    try ann.open(group).say("while away")
    try http("POST", "\(control)/start")
    try eq(true, bob.sdk.isConnectionAuthenticated, within: 40)
    try get(bob.attach().open(group).syncAll())
    for p in [ann, bob] { try eq(["while away", "waited"], p.texts(group).suffix(2)) }
  }
  check("change the password; reset it by a code") {
    try get(cat.sdk.updateAccountBasic(uid: nil, username: "cat", password: "another horse"))
    cat.away()
    cat = try Phone("cat", 0)
    try get(cat.sdk.requestResetPassword(method: "email", newValue: "cat@example.org"))
    try get(
      cat.sdk.updateAccountBasic(
        usingAuthScheme: .codeInstance(code: code, method: "email", value: "cat@example.org"), username: "",
        password: password))
    _ = try cat.logIn()
  }
  check("delete the account; log out") {
    let id = cat.id
    try get(cat.sdk.delCurrentUser(hard: true))
    try eq(true, bob.chat(id)?.deleted ?? true)
    bob.sdk.logout()
    try eq(false, bob.sdk.isConnected)
  }
}
