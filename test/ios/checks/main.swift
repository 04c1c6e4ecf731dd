// Does with the SDK and the database of Tinode's iOS app what the app does. One line for each check.
@testable import TinodeSDK

signal(SIGPIPE, SIG_IGN)
turns.lock()
WebSocket.listen()
var ann = try Phone("ann", 0)
var ann2 = try Phone("ann", 1)
var bob = try Phone("bob", 1)
var cat = try Phone("cat", 2)
var group = ""
var channel = ""

accounts()
chats()
chatSettings()
groups()
comingBack()
otherApps()
strangers()
notices()
endings()
print("\(passed) passed, \(failed) failed")
exit(failed == 0 ? 0 : 1)
