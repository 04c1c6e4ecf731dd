@testable import TinodeSDK

/// Groups and channels.
func groups() {
  check("make a group and invite") {
    group = try ann.create("Lunch", with: [bob, cat]).name
    try eq(true, ann2.chat(group)?.isOwner)
    try eq(3, bob.open(group).getSubscriptions()?.count)
  }
  check("history comes in pages; a gap is filled by ranges") {
    let t = try ann.open(group)
    ann2.away()
    try t.say("m1")
    try eq(["m1"], cat.texts(group))
    cat.away()
    for i in 2...60 { try t.say("m\(i)") }
    let first = try cat.back().open(group)
    let second = try ann2.back().open(group)
    try eq(page + 1, cat.texts(group).count)
    for _ in 1...2 {
      try get(
        first.getMeta(
          query: first.metaGetBuilder().withData(
            ranges: first.missingMessageRanges(startFrom: 60, pageSize: 99, newer: false)!, limit: page
          ).build()))
      try get(second.getMeta(query: second.metaGetBuilder().withEarlierData(limit: page).build()))
    }
    for p in [cat, ann2] { try eq(ann.texts(group), p.texts(group)) }
  }
  check("deletions, in any order, reach those who are there and those who come back") {
    cat.away()
    for ids in [[60], [3, 4, 5, 9], [30], [2]] { try get(ann.open(group).delMessages(ids: ids, hard: true)) }
    try cat.back().open(group)
    for p in [ann2, bob, cat] { try eq(ann.texts(group), p.texts(group)) }
  }
  check("pin and unpin") {
    for (seq, pin, pinned) in [(10, true, [10]), (11, true, [10, 11]), (10, false, [11]), (11, false, [])] {
      try get(ann.open(group).pinMessage(seq: seq, pin: pin))
      try eq(pinned, bob.chat(group)?.pinned)
    }
  }
  check("rights are taken and given; remove a member, invite again, ban") {
    let t = try ann.open(group)
    for change in ["-W", "+W"] {
      try get(t.updateMode(uid: bob.id, update: change))
      try eq(change == "+W", bob.chat(group)?.isWriter)
    }
    try get(t.eject(user: cat.id, ban: false))
    try eq(true, cat.chat(group)?.deleted ?? true)
    try get(cat.chat(group)?.delete(hard: true) ?? Reply(value: nil))
    try get(t.invite(user: cat.id, in: nil))
    try eq(true, cat.chat(group)?.isJoiner)
    try cat.open(group)
    try get(t.eject(user: cat.id, ban: true))
    try eq(true, cat.chat(group)?.isBlocked)
  }
  check("a channel is found, read, edited and left") {
    let t = try ann.create("News", channel: true)
    try t.say("first")
    channel = "chn" + t.name.dropFirst(3)
    try eq([channel], bob.find("alias:news,news"))
    try bob.open(channel)
    try t.say("second")
    try t.say("2nd", ["replace": .string(":2")])
    try eq(["first", "2nd"], bob.texts(channel))
    bob.chat(channel)?.noteRead()
    try get(bob.chat(channel)?.leave())
    try get(cat.open(channel).delete(hard: true))
  }
  check("a post in a channel counts as unread") {
    try ann.open("grp" + channel.dropFirst(3)).say("third")
    try eq("third", bob.texts(channel).last)
    try eq(1, bob.chat(channel)?.unread)
    try bob.open(channel).noteRead()
    try get(bob.chat(channel)?.leave())
  }
}

/// What a phone knows after a time away.
func comingBack() {
  check("a phone that comes back has the list of a new phone") {
    let gone = try ann.create("Gone", with: [bob])
    let quiet = try ann.create("Quiet", with: [bob])
    bob.away()
    try get(gone.delete(hard: true))
    try get(quiet.setMeta(pub: TheCard(fn: "Loud"), priv: nil))
    try ann.open(bob.id).say("there?")
    try get(cat.me.setMeta(pub: TheCard(fn: "Cat C"), priv: nil))
    try get(ann.create("Fresh").invite(user: bob.id, in: nil))
    let fresh = try Phone("bob", 0).logIn()
    defer { fresh.away() }
    try bob.back()
    try eq(fresh.list, bob.list)
  }
  // SharedUtils.fetchData gets the new chat with its description, and does not attach to `me`.
  check("so has one that somebody new has woken with a call") {
    let fay = try Phone("fay", 0).signUp()
    let gus = try Phone("gus", 2).signUp()
    try ann.open(fay.id).say("one")
    try eq(["one"], fay.texts(ann.id))
    fay.away()
    try ann.open(fay.id).say("two")
    try get(ann.create("Trip").invite(user: fay.id, in: nil))
    try get(
      gus.open(fay.id).publish(content: Drafty.videoCall(), withExtraHeaders: ["webrtc": .string("started")]))
    let fresh = try Phone("fay", 1).logIn()
    defer { [fay, gus, fresh].forEach { $0.away() } }
    try fay.back(into: gus.id)
    try eq(fresh.list, fay.list)
  }
  // The app does not store the `seq` of a message that comes live (TopicDb.msgReceived), so it needs it again.
  check("what is unread stays so when the app starts anew") {
    let hal = try Phone("hal", 0).signUp()
    defer { hal.away() }
    for texts in [["one"], ["one", "two"], ["one", "two", "three"]] {
      try ann.open(hal.id).say(texts.last!)
      try eq(texts, hal.texts(ann.id))
    }
    _ = try ann.create("Later", with: [hal])
    try eq(3, hal.chat(ann.id)?.unread)
    hal.away()
    try hal.back()
    try eq(3, hal.chat(ann.id)?.unread)
  }
  check("whoever left meanwhile is gone from the members") {
    let dan = try Phone("dan", 2).signUp()
    try bob.open(group)
    try dan.open(group).say("hi")
    try eq(true, bob.chat(group)?.getSubscription(for: dan.id) != nil)
    bob.away()
    try get(dan.open(group).delete(hard: true))
    dan.away()
    try eq(true, bob.back().open(group).getSubscription(for: dan.id) == nil)
  }
}
