// What a listener does with the key that a client in C or Python names for a service with shares.
import Testing
import TriremeClientProtocol
import TriremeShards

/// Odd numbers commute, or read the share.
private struct Odd: CommutingService {
    static func key(of command: Int) -> ShardKey { ShardKey(command) }
    static func key(ofQuery query: Int) -> ShardKey { ShardKey(query) }
    static func commutes(_ command: Int) -> Bool { command % 2 == 1 }
    static func readsShare(_ query: Int) -> Bool { query % 2 == 1 }
    mutating func execute(_ command: Int, in context: inout Context) -> Int { 0 }
    func answer(_ query: Int) -> Int { 0 }
}

@Suite struct ShareClaimTests {
    private func refusal(of number: Int, isQuery: Bool, claiming range: Int?) throws -> String? {
        let (types, item) = (
            try ServiceCoder<Odd>().wires.types, ClaimedRange.append(range, to: try Wire<Int>().encode(number))
        )
        do { _ = try item.withUnsafeBytes { try ClaimedRange.check($0) { types.range($0, isQuery) } } } catch {
            return "\(error)"
        }
        return nil
    }

    @Test func anyKeyServesACommutingCommandAndNoneAQueryOfTheShare() throws {
        #expect(try refusal(of: 1, isQuery: false, claiming: 7) == nil)
        #expect(try refusal(of: 2, isQuery: false, claiming: 7) != nil)
        #expect(try refusal(of: 1, isQuery: true, claiming: ShardKey(1).range)?.contains("reads a share") == true)
        #expect(try refusal(of: 1, isQuery: true, claiming: nil) == nil)
    }

    @Test func onlyAQueryOfTheShareMayGoToAnyShard() throws {
        #expect(try refusal(of: 1, isQuery: true, claiming: ClaimedRange.share) == nil)
        #expect(try refusal(of: 2, isQuery: true, claiming: ClaimedRange.share)?.contains("name the key") == true)
    }
}
