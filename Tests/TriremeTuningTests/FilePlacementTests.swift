// A cluster file has the settings that a program in C cannot make in code.
import Testing
import TriremeConfiguration

@Suite struct FilePlacementTests {
    private func file(_ more: String) throws -> Configuration {
        try ClusterFile.parse(
            #"{"clusterID": "0123456789abcdef0123456789abcdef", "allowSingleCopy": true, "members": [{"id": 0, "address": "127.0.0.1"}], \#(more)}"#
                .utf8)
    }

    @Test func itPinsThreadsOrLeavesThem() throws {
        #expect(try file(#""pinnedCPUs": [3, 4, 5]"#).placement == .pinned(reactor: 3, execution: [4, 5]))
        #expect(try file(#""pinThreads": false"#).placement == .unpinned)
        for wrong in [#""pinnedCPUs": []"#, #""pinnedCPUs": [-1]"#, #""pinnedCPUs": [1], "pinThreads": false"#] {
            let error = #expect(throws: TriremeError.self) { try file(wrong) }
            #expect(error?.message.hasPrefix("pinnedCPUs") == true)
        }
    }
}
