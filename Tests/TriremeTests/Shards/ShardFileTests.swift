// Keys, ranges, and the cluster file with shards.
import Testing
import Trireme
import TriremeText

@Suite struct ShardFileTests {
    private static let halves =
        #"{"id": 0, "members": [0, 1, 2], "ranges": [0, 8191]}, {"id": 1, "members": [7, 2, 1], "ranges": [8192, 16383]}"#
    private func file(_ shards: String = halves, host: String = "", top: String = "") throws(TriremeError)
        -> Configuration
    {
        let hosts = [0, 1, 2, 7].map {
            #"{"id": \#($0), "address": "10.0.0.\#($0 + 1)", "respPort": 6379, "clientPort": 7000\#($0 == 0 ? host : "")}"#
        }
        return try ClusterFile.parse(
            """
            {"clusterID": "5f0d7c3e9a1b4d2f8c6e0a9b7d5f3e11", "interface": "eth0", \(top)
             "members": [\(hosts.joined(separator: ", "))], "shards": [\(shards)]}
            """.utf8)
    }

    /// 0x31C3 is the check value of CRC-16/XMODEM.
    @Test func aKeyHasItsRedisSlot() {
        #expect(KeyRange.of("123456789") == 0x31C3)
        #expect([KeyRange.of("foo"), KeyRange.of(""), KeyRange.of("somekey")] == [12_182, 0, 11_058])
        #expect(ShardKey(123_456_789) == "123456789")
        for (key, hashed) in [("a{foo}b", "foo"), ("x{{foo}}", "{foo"), ("x{foo}{bar}", "foo"), ("}{foo}", "foo")] {
            #expect(KeyRange.of(key) == KeyRange.of(hashed))
        }
        for key in ["x{}{foo}", "foo{", "{}"] { #expect(![12_182, 0].contains(KeyRange.of(key))) }
    }

    @Test func aShardIsAClusterOfItsOwn() throws {
        let whole = try file()
        let shard = try whole.ofShard(1)
        #expect(shard.members.map(\.id) == [0, 1, 2])
        #expect(shard.members.map(\.address) == ["10.0.0.8", "10.0.0.3", "10.0.0.2"])
        #expect(shard.members[0].respPort == 6_380)
        #expect(shard.group == .init(address: "239.77.1.33", port: 7_432))
        let map = try whole.shardMap
        #expect(map[1]?.addresses.first == "10.0.0.8:7002")
        #expect([map.shard(ofRange: 8_191), map.shard(ofRange: 8_192), map.shard(of: "foo")] == [0, 1, 1])
        #expect(throws: TriremeError.self) { try whole.validatedQuorums() }
    }

    @Test func aShardsIDFollowsFromItsNumberAndItsRanges() throws {
        func id(_ number: Int, _ ranges: [ClosedRange<Int>]) -> ClusterID {
            Configuration.Shard(id: number, hosts: [], ranges: ranges).clusterID(in: ClusterID(high: 1, low: 2))
        }
        // Data directories have these.
        #expect("\(id(0, [0...8_191]))" == "00000000000000019e67b7121f83585e")
        #expect("\(id(1, [8_192...16_383]))" == "000000000000000153db015d8a66df2f")
        #expect(id(0, [0...16_383]) == ClusterID(high: 1, low: 2))
        #expect(id(0, [100...8_191, 0...99]) == id(0, [0...8_191]))
        let others = [
            id(0, [0...8_191]), id(0, [0...8_190]), id(1, [0...8_191]), id(1, [0...16_383]), id(1, []), id(2, []),
        ]
        #expect(Set(others + [id(0, [0...16_383])]).count == 7)
    }

    @Test func aFileIsReadBackAsItWasWritten() throws {
        let whole = try file(
            """
            {"id": 0, "members": [0, 1, 2], "ranges": [[0, 9], [20, 16383]], "quorums": {"weights": [1, 1, 1], "phase1": 2, "classic": 2}},
            {"id": 3, "members": [{"host": 7, "id": 1, "address": "10.1.0.8"}, {"host": 0, "id": 2, "logDevice": "/dev/x"},
              {"host": 1, "id": 4, "role": "learner"}], "ranges": [10, 19], "disk": 0, "interface": "eth1", "ordering": "fast",
              "sequencer": "follow", "epoch": 4, "founded": {"members": 3, "quorums": [2, 2, 3]}},
            {"id": 4, "members": [0, 1, 2]}
            """, host: #", "disks": ["/a", "/b"]"#)
        #expect(try ClusterFile.parse(ClusterFileText.json(whole).text.utf8) == whole)
        #expect(try whole.ofShard(3).member(1)?.address == "10.1.0.8")
        #expect(whole.members[0].disks == ["/a", "/b"])
    }

    @Test(arguments: [
        ("[0, 8191]", "[0, 8192]", "range 8192 is given twice"),
        ("[0, 8191]", "[0, 8000]", "no shard has the ranges 8001 to 8191"),
        ("16383]", "16384]", "ranges go from 0 to 16383"),
        ("[0, 8191]", "[8191, 0]", "shards.0.ranges must be [first, last]"),
        ("[0, 8191]", #""0-8191""#, "shards.0.ranges must be [first, last]"),
        ("[0, 8191]", "[0, 4000000000]", "ranges go from 0 to 16383"),
        (#""id": 1"#, #""id": 0"#, "ids rise in the order of the list"),
        (#""id": 1"#, #""id": 1024"#, "from 0 to 1023"),
        (#""id": 1,"#, "", "shards.1.id is missing"),
        ("[7, 2, 1]", "[7, 2, 5]", "shard 1 has the member 5"),
        ("[7, 2, 1]", "[7, 2, 2]", "the member 2 twice"),
        ("[7, 2, 1]", "[]", "shards.1.members is missing or empty"),
        ("[7, 2, 1]", #"["a"]"#, #"shards.1.members has "a""#),
        ("[7, 2, 1]", "[7]", "shard 1: "),
        ("[7, 2, 1]", #"[7, 2, 1], "disk": 1"#, "shard 1 has disk 1"),
        ("[7, 2, 1]", #"[7, 2, 1], "quorums": [1, 1, 3]"#, "shard 1: "),
        (#""ranges": [0"#, #""range": [0"#, #"the nearest is "shards[…].ranges""#),
        (#""id": 1"#, #""id": 621"#, "both need TCP port 7000"),
    ])
    func aMistakeInAShardGetsASentence(right: String, wrong: String, sentence: String) {
        let error = #expect(throws: TriremeError.self) { try file(Self.halves.replacing(right, with: wrong)) }
        #expect(error?.message.contains(sentence) == true, "\(error?.message ?? "")")
    }

    @Test(arguments: [
        (#", "disks": "/a""#, "", "must be a list of one string or more"),
        (#", "disks": ["a"]"#, "", "the absolute path of a directory is needed"),
        (#", "disks": ["/a", "/a/"]"#, "", "both need /a"),
        (#", "logDevice": "/dev/x""#, "", "move it into the shard's members"),
        ("", #""quorums": [2, 3, 4],"#, "quorums is set beside shards"),
        ("", #""group": {"port": 65510},"#, "beyond 65535"),
    ])
    func aMistakeBesideTheShardsGetsASentence(host: String, top: String, sentence: String) {
        let error = #expect(throws: TriremeError.self) { try file(host: host, top: top) }
        #expect(error?.message.contains(sentence) == true, "\(error?.message ?? "")")
    }

    @Test func hostsAreManyAndEachHasFewShards() throws {
        func cluster(hosts: Int, shards: Int) -> Configuration {
            var whole = Configuration(
                clusterID: .random(),
                members: (0..<hosts).map { .init(id: $0, address: "10.0.\($0 / 250).\($0 % 250 + 1)") },
                interface: "eth0")
            whole.shards = Configuration.Shard.evenly(shards, over: Array(0..<hosts))
            return whole
        }
        try cluster(hosts: 100, shards: 100).validate()
        try cluster(hosts: 3, shards: 64).validate()
        let error = #expect(throws: TriremeError.self) { try cluster(hosts: 3, shards: 65).validate() }
        #expect(error?.message.contains("member 0 has 65 shards") == true)
    }
}
