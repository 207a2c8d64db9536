// A program whose `Contents` would not decode the moves in a log does not start.
import Foundation
import Logging
import Testing
import TriremeShards

private struct Empty<Item>: MovableService {
    static func key(of command: Int) -> ShardKey { ShardKey(command) }
    mutating func execute(_ command: Int, in context: inout Context) -> Int { command }
    func prepare(_ command: Int, in context: borrowing Context) -> Vote { .yes(command) }
    mutating func commit(_ command: Int, replies: [Int], in context: inout Context) {}
    func contents(of ranges: KeyRanges, in context: borrowing Context) -> [Item] { [] }
    mutating func remove(_ ranges: KeyRanges) {}
    mutating func insert(_ contents: [Item]) {}
}

@Suite struct ContentsHistoryTests {
    private enum First { case one(Int) }
    private enum Grown {
        case one(Int)
        case two(Int, Int)
    }
    private enum Changed { case one(Int, Int) }

    @Test func contentsMayOnlyGainCases() throws {
        let directory = NSTemporaryDirectory() + "trireme-test-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        func start<Item>(_: Item.Type) throws {
            let logger = Logger(label: "test")
            try ServiceHistory(
                directory: directory, ServiceWires<Empty<Item>>(), initialDigest: 0, role: nil, logger: logger
            )
            .noteStart(logger: logger)
        }
        try start(First.self)
        let error = #expect(throws: TriremeError.self) { try start(Changed.self) }
        #expect(error?.message.contains("Contents does not fit") == true)
        try start(Grown.self)
        #expect(throws: TriremeError.self) { try start(Changed.self) }
        unlink(directory + "/contents")
        try start(Changed.self)
    }
}
