// Compiled into the SDK, in place of what only Apple's systems have.
@_exported import Foundation
@_exported import FoundationNetworking

/// One thread at a time runs the SDK: it notes a promise only after it has sent the request, and here answers are fast.
public let turns = NSRecursiveLock()
func turn(_ work: () -> Void) {
  turns.lock()
  work()
  turns.unlock()
}
func arc4random() -> UInt32 { .random(in: 0 ... .max) }
func arc4random_uniform(_ n: UInt32) -> UInt32 { .random(in: 0..<n) }
public class UIImage {
  let size = CGSize.zero
  init?(data: Data) { nil }
  func pngData() -> Data? { nil }
}
public enum CloseCode: Int { case invalid }

/// The SDK swallows what it cannot decode and only logs it, so the scenarios read its errors.
public class Log {
  public static let `default` = Log(subsystem: "")
  static var errors: [String] = []
  public init(subsystem: String) {}
  public func debug(_ text: String, _ args: Any...) {}
  public func info(_ text: String, _ args: Any...) {}
  public func error(_ text: String, _ args: Any...) { Log.errors.append("\(text) \(args)") }
  public func fault(_ text: String, _ args: Any...) { Log.errors.append("\(text) \(args)") }
}

protocol WebSocketConnectionDelegate {
  func onConnected(connection: WebSocket)
  func onDisconnected(connection: WebSocket, isServerOriginated: Bool, closeCode: CloseCode, reason: String)
  func onMessage(connection: WebSocket, text: String)
}

/// Speaks through the relay (cluster.mjs): a line for each frame, on descriptor 3.
class WebSocket {
  enum State { case connecting, open, closed }
  static var all: [WebSocket] = []
  static let relay = FileHandle(fileDescriptor: 3)
  static func listen() {
    Thread.detachNewThread {
      while let line = readLine() {
        let part = line.split(separator: " ", maxSplits: 2).map(String.init)
        turn {
          let s = all[Int(part[0])!]
          if part[1] == "text" { return s.delegate.onMessage(connection: s, text: part[2]) }
          s.state = part[1] == "open" ? .open : .closed
          if s.state == .open { return s.delegate.onConnected(connection: s) }
          s.delegate.onDisconnected(connection: s, isServerOriginated: true, closeCode: .invalid, reason: "")
        }
      }
    }
  }
  let id = all.count, delegate: WebSocketConnectionDelegate
  var state = State.closed
  init(timeout: TimeInterval, delegate: WebSocketConnectionDelegate) {
    self.delegate = delegate
    Self.all.append(self)
  }
  func tell(_ text: String) { turn { Self.relay.write(Data("\(id) \(text)\n".utf8)) } }
  func connect(req: URLRequest) {
    state = .connecting
    tell("open \(req.url!) \(req.value(forHTTPHeaderField: "X-Tinode-APIKey")!)")
  }
  func close() {
    state = .closed
    tell("close ")
  }
  func send(data: Data) { tell("send " + String(decoding: data, as: UTF8.self)) }
}
