// What the admin address and `trireme status --at` take from the network, for the fuzzer.
import TriremeAdmin

enum AdminHarness {
    static let examples: [[UInt8]] = [
        Array("Basic cm9vdDpzZWNyZXQ=".utf8),
        Array(
            """
            {"processID": 1, "startNanoseconds": 2, "readNanoseconds": 3, "isLive": true, "isHung": true, "stuck": [1, 2, 3, 4, 5, 6],
             "counters": [\(["readiness", "member0SilentNanoseconds", "member1SilentNanoseconds", "sequencer", "strangerAddress"]
                .map { #"{"name": "\#($0)", "value": 1}"# }.joined(separator: ","))]}
            """.utf8),
    ]

    static func take(_ bytes: [UInt8]) {
        if let credentials = BasicCredentials(header: String(decoding: bytes, as: UTF8.self)) {
            precondition(BasicCredentials(header: credentials.header) == credentials)
        }
        guard let page = StatusPage(received: bytes) else { return }
        precondition(StatusPage(received: page.bytesToSend)?.json == page.json)
        _ = (page.warnings, page.report.map { ReportText.lines(page.subject, $0) })
    }
}
