@testable import TinodeSDK

/// Chats of two.
func chats() {
  check("add by id; a first message brings the chat to the other phones") {
    try ann.settle(bob.id)
    try ann.open(bob.id).say("hello *bob*")
    try eq("ann", bob.chat(ann.id)?.pub?.fn)
    try eq("bob", ann2.chat(bob.id)?.pub?.fn)
    try eq(1, bob.chat(ann.id)?.unread)
    try bob.open(ann.id)
    try eq(["hello bob"], bob.texts(ann.id))
  }
  check("accept the chat; online, typing and read") {
    let t = try bob.open(ann.id)
    let mode = t.accessMode?.givenString
    try get(t.setMeta(sub: MetaSetSub(mode: mode)))
    try get(t.setMeta(sub: MetaSetSub(user: ann.id, mode: mode)))
    t.noteRead()
    t.noteKeyPress()
    try eq(1, ann.chat(bob.id)?.msgReadCount(seq: 1))
    try eq(true, ann.infos.contains { $0.what == "kp" } && ann.chat(bob.id)!.online)
  }
  check("reply, edit, forward; delete the edited message") {
    let t = try ann.open(bob.id)
    try t.say("re", ["reply": .string("1")])
    try t.say("edited", ["replace": .string(":2")])
    try t.say("fwd", ["forwarded": .string("\(bob.id):1")])
    try eq(["hello bob", "edited", "fwd"], bob.texts(ann.id))
    try get(t.delMessages(ids: [3, 2], hard: true))
    try eq(["hello bob", "fwd"], bob.texts(ann.id))
  }
  check("a file with a name that is not ASCII") {
    let bytes = Data(repeating: 7, count: 400_000)
    let url = try ann.upload(bytes, "Grüße 1.pdf", "application/pdf", bob.id)
    try get(
      ann.open(bob.id).publish(
        content: Drafty().attachFile(
          mime: "application/pdf", fname: "Grüße 1.pdf", refurl: URL(string: url)!, size: bytes.count)))
    try eq(bytes, bob.download(some(bob.messages(ann.id).last?.content?.entReferences?.first)))
  }
  check("a call rings on a phone that shows its list, is taken and ended") {
    try eq(
      true, ann.sdk.getServerParam(for: "iceServers")?.asArray()?.first?["urls"]?.asArray()?.isEmpty == false)
    let t = try bob.open(ann.id)
    let head: [String: JSONValue] = ["webrtc": .string("started"), "aonly": .bool(true)]
    let seq = try get(t.publish(content: Drafty.videoCall(), withExtraHeaders: head))!.ctrl!.getIntParam(
      for: "seq")!
    func state(_ p: Phone, _ topic: String) -> String? {
      p.chat(topic)?.getMessage(byEffectiveSeq: seq)?.head?["webrtc"]?.asString()
    }
    try eq("started", state(ann2, bob.id))
    ann2.sdk.videoCall(topic: bob.id, seq: seq, event: "ringing")
    try eq(true, bob.infos.contains { $0.event == "ringing" })
    try ann2.open(bob.id).videoCall(event: "accept", seq: seq)
    try eq(true, bob.infos.contains { $0.event == "accept" })
    try eq("accepted", state(ann, bob.id))
    t.videoCall(event: "offer", seq: seq, payload: .dict(["sdp": .string("v=0")]))
    try eq(true, ann2.infos.contains { $0.payload?["sdp"] != nil })
    t.videoCall(event: "hang-up", seq: seq)
    for (p, topic) in [(ann2, bob.id), (bob, ann.id)] { try eq("finished", state(p, topic)) }
    try get(ann2.chat(bob.id)?.leave())
  }
}

/// What people set about their chats.
func chatSettings() {
  check("mute, archive and a new name reach the second phone") {
    for on in [true, false] {
      try get(ann.open(bob.id).updateMuted(muted: on))
      try eq(on, ann2.chat(bob.id)?.isMuted)
      try get(ann.open(bob.id).updateArchived(archived: on))
      try eq(on, ann2.chat(bob.id)?.isArchived)
    }
    try get(ann.me.setMeta(pub: TheCard(fn: "Ann B"), priv: nil))
    try eq("Ann B", ann2.me.pub?.fn)
    try eq("Ann B", bob.chat(ann.id)?.pub?.fn)
  }
  check("incognito on and off") {
    for on in [true, false] {
      try get(bob.me.updateMode(update: on ? "-P" : "+P"))
      try eq(!on, ann.chat(bob.id)?.online)
    }
  }
  check("saved messages") {
    try ann.open("slf").say("note")
    try ann2.open("slf")
    try eq(["note"], ann2.texts("slf"))
  }
  check("clear a chat, empty or not; report, block, unblock; delete it and begin again") {
    let t = try cat.open(bob.id)
    for text in ["one", "two"] {
      try get(t.delMessages(hard: false))
      try t.say(text)
      try get(t.syncAll())
    }
    try eq(["two"], cat.texts(bob.id))
    let other = try bob.open(cat.id)
    try get(
      bob.sdk.publish(
        topic: "sys", head: ["mime": .string(Drafty.kJSONMimeType)],
        content: Drafty().attachJSON(["action": .string("report")]), attachments: nil))
    try get(other.updateMode(update: "-JP"))
    try eq(false, other.isJoiner || other.attached)
    try get(other.updateMode(update: "+JP"))
    try get(bob.open(cat.id).delete(hard: true))
    try bob.open(cat.id).say("again")
    try eq(["two", "again"], cat.texts(bob.id))
  }
}
