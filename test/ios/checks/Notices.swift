@testable import TinodeSDK

/// What Firebase is given for a phone that is away.
func notices() {
  check("a notice has what the app reads, and the app fetches its message") {
    try get(bob.sdk.setDeviceToken(token: "bob"))
    bob.away()
    defer { _ = try? bob.back() }
    for (topic, known) in [(bob.id, ann.id), (group, group)] {
      let seq = try ann.open(topic).say("wake up")
      let wanted = ["what": "msg", "topic": known, "xfrom": ann.id, "seq": "\(seq)"]
      try eq(
        wanted,
        notice("bob")?["data"]?.asDict()?.filter { wanted[$0.key] != nil }.compactMapValues { $0.asString() })
    }
    let token = bob.sdk.authToken!
    bob.sdk.setAutoLoginWithToken(token: token)
    try get(bob.sdk.connect(to: bob.host, useTLS: false, inBackground: true))
    let t = try some(bob.chat(group))
    try get(t.subscribe(set: nil, get: t.metaGetBuilder().withLaterData(limit: 10).withDel().build()))
    try eq("wake up", bob.texts(group).last)
    bob.away()
  }
  // The app's extension would hold it back for 30 s, since it names no sender.
  check("a notice of a channel does not wait in the extension") {
    bob.away()
    defer { _ = try? bob.back() }
    try ann.open("grp" + channel.dropFirst(3)).say("extra")
    try eq(channel, notice("bob")?["data"]?["topic"]?.asString())
    try eq(nil, notice("bob")?["apns"]?["payload"]?["aps"]?["mutable-content"], within: 0)
  }
}
