// Members with host names: looked up once, or refused in one sentence. No test asks the network: the names are of this machine, or the
// answers are given here.
import Testing
import Trireme

@Suite struct HostNameTests {
    private func cluster(_ addresses: String...) -> Configuration {
        let members = addresses.enumerated().map {
            Configuration.Member(id: $0.offset, address: $0.element, respPort: 6_379)
        }
        return Configuration(clusterID: .random(), members: members, interface: "eth1")
    }
    private static func lookUp(_ name: String) throws(HostName.Failure) -> [IPAddress] {
        switch name {
        case "a.example", "alias": [0x0A00_0001]
        case "b.example": [0x0A00_0002]
        case "two.example": [0x0A00_0003, 0x0A01_0003]
        case "only-ipv6.example": [IPAddress("fd00::1")!]
        case "here": [0x7F00_0101]
        case "group.example": [0xEF00_0001]
        default: throw HostName.Failure("Name or service not known")
        }
    }
    private func refusal(_ configuration: Configuration) -> String {
        do {
            _ = try configuration.resolved(Self.lookUp)
            return "accepted"
        } catch {
            return error.message
        }
    }

    @Test func namesBecomeAddresses() throws {
        var configuration = cluster("a.example", "b.example", "10.0.0.9")
        configuration.members[2].formerAddress = "a.example"
        configuration.members[0].formerAddress = "10.0.0.8"
        let resolved = try configuration.resolved(Self.lookUp)
        #expect(resolved.members.map(\.address) == ["10.0.0.1", "10.0.0.2", "10.0.0.9"])
        #expect(resolved.members.map(\.formerAddress) == ["10.0.0.8", nil, "10.0.0.1"])
    }

    @Test func onlyItsOwnNameKeepsAReplicaFromStarting() throws {
        let configuration = cluster("a.example", "gone.invalid", "10.0.0.9")
        let resolved = try configuration.resolved(for: 0, Self.lookUp)
        #expect(resolved.members.map(\.address) == ["10.0.0.1", "gone.invalid", "10.0.0.9"])
        #expect(throws: TriremeError.self) { try configuration.resolved(for: 1, Self.lookUp) }
        let mixed = try cluster("a.example", "only-ipv6.example", "b.example").resolved(for: 0, Self.lookUp)
        #expect(mixed.members.map(\.address) == ["10.0.0.1", "only-ipv6.example", "10.0.0.2"])
        #expect(Configuration.Member(id: 0, address: "FD00:0::09").address == "fd00::9")
    }

    @Test func aSilentMemberIsTriedByItsNameAndByACorrectedEntry() {
        var book = AddressBook(entries: ["db0", "db1"])
        #expect(book.text.isEmpty && book.places(of: 1) == ["db1"])
        book.note(seatAddress: 0x0A00_0009, of: 1, outdatesEntry: true)
        #expect(book.places(of: 1) == ["10.0.0.9"])
        book.note(hostName: "db9", of: 1)
        book.note(hostName: "no name\n", of: 1)
        #expect(AddressBook(entries: ["db0", "db1"], text: book.text).places(of: 1) == ["db9", "10.0.0.9"])
        let corrected = AddressBook(entries: ["db0", "10.0.0.7"], text: "nonsense\n7 1.1.1.1 a b\n" + book.text)
        #expect(corrected.places(of: 1) == ["10.0.0.7", "db9", "10.0.0.9"])
    }

    @Test func eachNameIsLookedUpOnce() throws {
        var configuration = cluster("a.example", "b.example", "10.0.0.9")
        configuration.members[2].formerAddress = "a.example"
        var asked: [String] = []
        _ = try configuration.resolved { name throws(HostName.Failure) in
            asked.append(name)
            return try Self.lookUp(name)
        }
        #expect(asked == ["a.example", "b.example"])
    }

    @Test func aNameThatLeadsNowhereIsRefused() {
        let cases: [(Configuration, [String])] = [
            (cluster("a.example", "gone.invalid", "10.0.0.9"), ["member 1 has address \"gone.invalid\"", "not known"]),
            (cluster("only-ipv6.example", "b.example", "10.0.0.9"), ["member 0", "it has only fd00::1"]),
            (cluster("a.example", "two.example", "10.0.0.9"), ["member 1", "10.0.0.3, 10.1.0.3"]),
            (cluster("here", "b.example", "10.0.0.9"), ["\"here\" is 127.0.1.1 on this machine"]),
            (cluster("a.example", "alias", "10.0.0.9"), ["0 and 1 both have respPort 6379 at 10.0.0.1"]),
            (cluster("a.example", "group.example", "10.0.0.9"), ["member 1 has address \"239.0.0.1\""]),
        ]
        for (configuration, parts) in cases {
            let sentence = refusal(configuration)
            for part in parts { #expect(sentence.contains(part), "\(sentence) should say \(part)") }
        }
    }

    @Test(arguments: [
        "::", "::1", "fd00::", "1:0:0:2::3", "1::2:0:0:3:4", "1:0:2:3:4:5:6:7", "ff15::ef4d:101", "10.0.0.1",
    ])
    func anAddressIsWrittenAsItWasRead(text: String) throws {
        let address = try #require(IPAddress(text))
        #expect("\(address)" == text && IPAddress(bytes: address.bytes) == address)
        #expect(HostPort("\(HostPort(address: address, port: 7))")?.address == address)
    }

    @Test func aMistypedAddressIsNoName() throws {
        try cluster("db-1", "node_2.rack.example", "3com").validate()
        for address in [
            "10.0.0", "10.0.0.256", "010.0.0.1", "10.0.0.1:6379", "::1", "10.0.0.1 ", "", "a..b", "-a", "host.", "é",
            String(repeating: "a", count: 64),
        ] {
            #expect(throws: TriremeError.self, "\(address)") { try cluster("10.0.0.8", address, "10.0.0.9").validate() }
        }
    }

    @Test func aReplicaStartsByTheNameOfThisMachine() async throws {
        let cluster = TestCluster(named: "localhost")
        for id in 0..<3 { try await cluster.start(id, format: true) }
        #expect(try await cluster.replicas[0]!.submit([UInt8](repeating: 0, count: 16)).count == 8)
    }
}
