// What the admin server hands to its site, and what it gets back.
import NIOHTTP1

package struct AdminRequest: Sendable {
    /// A longer body is refused.
    static let bodyBytesMaximum: Int = 1_024

    /// The N of a path below /shards/N.
    let shard: Int?
    /// Without its query, and without /shards/N.
    package let path: String
    package let headers: HTTPHeaders
    package let body: [UInt8]
    /// `nil` for an unknown caller, who reaches the health checks alone.
    package let caller: AdminCaller?
    /// The caller's IP address.
    let peer: String
}

package struct AdminAnswer: Sendable {
    /// Writes a long body to a descriptor, and may block. Returns why it has ended early.
    package typealias Stream = @Sendable (Int32) -> String?

    package var status = 200
    package var type: String
    package var body: [UInt8]
    /// Takes the body's place.
    package var stream: Stream?
    var headers: HTTPHeaders = [:]

    package init(status: Int = 200, type: String, body: [UInt8]) {
        self.status = status
        self.type = type
        self.body = body
    }
    package static func text(_ text: String, status: Int = 200) -> AdminAnswer {
        AdminAnswer(status: status, type: "text/plain; charset=utf-8", body: Array(text.utf8))
    }
    package static func json(_ text: String) -> AdminAnswer {
        AdminAnswer(type: "application/json", body: Array(text.utf8))
    }
    package static func stream(_ stream: @escaping Stream) -> AdminAnswer {
        var answer = AdminAnswer(type: "application/octet-stream", body: [])
        answer.stream = stream
        return answer
    }

    func with(_ header: String, _ value: String) -> AdminAnswer {
        var answer = self
        answer.headers.add(name: header, value: value)
        return answer
    }
}

/// What the server and the commands agree on.
package enum AdminProtocol {
    /// A POST with one request of the control socket as its body.
    package static let controlPath: String = "/control"
    /// The counters page, for `trireme status`.
    package static let countersPath: String = "/counters"
    /// The cluster file in force, for `trireme serve --join`.
    package static let clusterFilePath: String = "/cluster.json"
    /// Every control request has it, since no page of another site can make a browser send it. Its value is ``anyProcess``, or that
    /// of an earlier answer.
    package static let controlHeader: String = "Trireme-Control"
    package static let anyProcess: String = "any"
    /// What the paths of a shard begin with.
    package static func prefix(ofShard shard: Int?) -> String { shard.map { "/shards/\($0)" } ?? "" }
    /// Takes that prefix off a path.
    static func split(_ path: String) -> (shard: Int?, path: String) {
        let parts = path.split(separator: "/", maxSplits: 3, omittingEmptySubsequences: false)
        guard parts.count >= 3, parts[0].isEmpty, parts[1] == "shards", let shard = UInt16(parts[2]) else {
            return (nil, path)
        }
        return (Int(shard), "/" + (parts.count == 4 ? parts[3] : ""))
    }
    /// A trailer that says why a stream has ended early.
    static let failureTrailer: String = "Trireme-Failure"
}
