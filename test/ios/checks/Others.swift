@testable import TinodeSDK

/// What other apps and programs bring.
func otherApps() {
  check("accounts, groups and messages of the API: imported, scheduled, with reactions") {
    try api("POST", "users", #"{"externalId":"shop:bot","public":{"fn":"Shop"}}"#)
    let name = try api("POST", "groups", #"{"owner":"shop:bot","public":{"fn":"Orders"},"members":["bob"]}"#)[
      "topic"]!.asString()!
    try eq("Orders", bob.chat(name)?.pub?.fn)
    try api(
      "POST", "topics/\(name)/messages", #"{"from":"shop:bot","content":"old","ts":"2019-03-01T10:00:00Z"}"#)
    try bob.open(name)
    try api("POST", "topics/\(name)/messages/1/reactions", #"{"reactions":[{"user":"bob","reaction":"👍"}]}"#)
    try api(
      "POST", "topics/\(name)/messages",
      #"{"from":"shop:bot","content":"later","sendAt":"\#(Formatter.rfc3339.string(from: Date() + 1))"}"#)
    try eq(["old", "later"], bob.texts(name))
    try api("PUT", "groups/\(name)/owner/bob", "{}")
    try eq(true, bob.chat(name)?.isOwner)
    try bob.raw(#"{"set":{"topic":"\#(name)","aux":{"keep":86400}}}"#)
  }
  check("an avatar as the web app sets it") {
    let url = try cat.upload(Data([1]), "a.png", "image/png", "me")
    try cat.raw(
      #"{"set":{"topic":"me","desc":{"public":{"fn":"Cat W","photo":{"type":"png","data":"␡","ref":"\#(url)"}}}},"extra":{"attachments":["\#(url)"]}}"#
    )
    try eq(url, bob.chat(cat.id)?.pub?.photo?.ref)
    try cat.raw(#"{"set":{"topic":"me","desc":{"public":{"fn":"Cat X","photo":"␡"}}}}"#)
    try eq("Cat X", bob.chat(cat.id)?.pub?.fn)
  }
}

/// No card of a stranger may cost a phone its lists.
func strangers() {
  let cards = [
    #""Eve""#,
    #"{"fn":"Eve","org":"ACME","photo":"https://example.org/e.png"}"#,
    #"{"fn":12345678901234567890,"tel":["1",{"uri":1}],"bday":{"y":40000,"m":1.5},"photo":{"data":"A"}}"#,
    #"{"fn":"\ud800","note":"\u0000","\udc00":1e999}"#,
  ]
  for (i, card) in cards.enumerated() {
    check("chats, members and a search survive a stranger whose public is \(card)") {
      let victim = try Phone("victim\(i)", 0).signUp()
      let eve = try Phone("eve\(i)", 1).signUp()
      let club = try victim.create("Club")
      victim.away()
      try eve.open(victim.id).say("hi")
      try eve.open(club.name)
      try eve.raw(#"{"set":{"topic":"me","desc":{"public":\#(card)}}}"#)
      eve.away()
      let fresh = try Phone("victim\(i)", 2).logIn()
      defer { fresh.away() }
      try eq([2, 2], [fresh.list.count, fresh.open(club.name).getSubscriptions()?.count ?? 0], within: 1)
      try eq([eve.id], fresh.find("eve\(i)"))
    }
  }
  check("a list of chats that is larger than 1 MiB") {
    let victim = try Phone("popular", 0).signUp()
    let eve = try Phone("large", 1).signUp()
    victim.away()
    for _ in 1...20 {
      let t = try eve.create("Large")
      try get(
        t.setMeta(pub: TheCard(fn: "Large", avatar: Photo(data: Data(count: 45_000), ref: nil)), priv: nil))
      try get(t.invite(user: victim.id, in: nil))
    }
    eve.away()
    defer { victim.away() }
    try victim.back()
    try eq(20, victim.list.count)
  }
  check("the connection survives a stranger whose public is as large as it may be") {
    let victim = try Phone("target", 0).signUp()
    let eve = try Phone("huge", 1).signUp()
    victim.away()
    try eve.open(victim.id).say("hi")
    eve.sdk.stopTrackingTopic(topicName: "me")  // or it would fetch its own card
    for i in 1...10 {
      let more: PrivateType = ["x\(i)": .string(String(repeating: "語", count: 40_000))]
      let meta = MsgSetMeta<PrivateType, Int>(desc: MetaSetDesc(pub: more, priv: nil))
      _ = try? get(eve.sdk.setMeta(for: "me", meta: meta))
    }
    Log.errors.removeAll { $0.contains("too large (413)") }
    eve.away()
    defer { victim.away() }
    try victim.back()
    try eq(1, victim.list.count)
  }
}
