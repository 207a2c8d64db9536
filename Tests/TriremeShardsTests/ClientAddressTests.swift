// The addresses that hosts name to their clients.
import Testing
import TriremeShards

@Suite struct ClientAddressTests {
    private func host(_ addresses: String...) -> Configuration.Member {
        var member = Configuration.Member(id: 0, address: "10.0.0.1")
        member.clientAddresses = addresses
        return member
    }

    @Test func aWildcardIsBoundAndNeverNamed() throws {
        let behindNAT = host("192.0.2.1", "0.0.0.0", "::", "FD00:0::1")
        #expect(behindNAT.advertisedAddresses == ["192.0.2.1", "192.0.2.1", "fd00::1", "fd00::1"])
        #expect(try behindNAT.listeningAddresses(and: ["10.0.0.1"]).map(\.description) == ["0.0.0.0", "::"])
        #expect(host("0.0.0.0").advertisedAddresses == ["10.0.0.1"] && host().advertisedAddresses == ["10.0.0.1"])
    }

    @Test func theDirectoryKeepsThemWhereEarlierReleasesDoNotLook() {
        let stored = Directory(of: Configuration(clusterID: .random(), members: [host("a.example", "fd00::1")]))
            .representation
        #expect(Directory(representation: stored)?.layout.members == [host("a.example", "fd00::1")])
        #expect(!"\(stored)".contains("\"clientAddresses"))
    }
}
