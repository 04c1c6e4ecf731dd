// How a check waits, fails and is counted, and its requests by HTTP.
@testable import TinodeSDK

let args = CommandLine.arguments
let port = Int(args[1])!
let control = args[2]
let password = "correct horse"
let code = "123456"
let page = 24
typealias Reply = PromisedReply<ServerMessage>
struct Wrong: Error, CustomStringConvertible { let description: String }
var passed = 0
var failed = 0

func pause(_ seconds: Double) {
  turns.unlock()
  Thread.sleep(forTimeInterval: seconds)
  turns.lock()
}
/// Waits until it is so.
func eq<T: Equatable>(
  _ wanted: T?, _ got: @autoclosure () throws -> T?, within seconds: Double = 4, line: Int = #line
) throws {
  let end = Date() + seconds
  while true {
    let value = try got()
    if value == wanted { return }
    if Date() > end {
      throw Wrong(
        description:
          "line \(line): wanted \(wanted.map { "\($0)" } ?? "nil"), got \(value.map { "\($0)" } ?? "nil")")
    }
    pause(0.01)
  }
}
@discardableResult func get<T>(_ promise: PromisedReply<T>?, line: Int = #line) throws -> T? {
  try eq(true, promise?.isDone, within: 12, line: line)
  do { return try promise!.getResult() } catch { throw Wrong(description: "line \(line): \(error)") }
}
func some<T>(_ value: @autoclosure () -> T?, line: Int = #line) throws -> T {
  try eq(true, value() != nil, line: line)
  return value()!
}
func refusal(_ promise: Reply) throws -> Int {
  var status: Int?
  promise.thenCatch {
    if case TinodeError.serverResponseError(let code, _, _) = $0 { status = code }
    return nil
  }
  return try some(status)
}
/// What the SDK logs with any server: news that it has no use for, a message that it has stored already, rows of a deleted account.
let harmless = [
  "unknown what", "topic not found", "Invalid access mode update", "UNIQUE constraint",
  "msgReceived operation failed", "release savepoint", "Failed to clear users",
]
func check(_ name: String, _ step: () throws -> Void) {
  WebSocket.relay.write(Data("# check \(name)\n".utf8))
  var errors: [String] { Log.errors.filter { text in !harmless.contains { text.contains($0) } } }
  do {
    try step()
    try eq([], errors, within: 0)
    passed += 1
    print("ok    \(name)")
  } catch {
    failed += 1
    print("FAIL  \(name): \(error) \(errors.prefix(2))")
  }
  fflush(stdout)
  Log.errors = []
}

@discardableResult func http(
  _ method: String, _ url: String, _ headers: [String: String] = [:], _ body: Data? = nil
) throws -> Data {
  var request = URLRequest(url: URL(string: url)!)
  var answer: (Data, Int)?
  (request.httpMethod, request.allHTTPHeaderFields, request.httpBody) = (method, headers, body)
  URLSession.shared.dataTask(with: request) { data, r, _ in
    turn { answer = (data ?? Data(), (r as? HTTPURLResponse)?.statusCode ?? 0) }
  }.resume()
  try eq(true, answer != nil, within: 12)
  if answer!.1 / 100 != 2 {
    throw Wrong(description: "\(url): \(answer!.1) \(String(decoding: answer!.0, as: UTF8.self))")
  }
  return answer!.0
}
func json(_ data: Data) throws -> JSONValue { try JSONDecoder().decode(JSONValue.self, from: data) }
extension JSONValue { subscript(key: String) -> JSONValue? { asDict()?[key] } }
@discardableResult func api(_ method: String, _ path: String, _ body: String) throws -> JSONValue {
  try json(
    http(
      method, "http://\(args[3])/v1/\(path)",
      ["Authorization": "Bearer \(args[4])", "Content-Type": "application/json"], Data(body.utf8)))
}
func notice(_ token: String) throws -> JSONValue? { try json(http("GET", "\(control)/notices"))[token] }
