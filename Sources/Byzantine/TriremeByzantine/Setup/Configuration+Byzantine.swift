// Which configurations a ByzantineReplica takes (docs/coding/byzantine.md#settings).
import TriremeEncryption

extension Configuration {
    /// Each pair of members has its own ports, from the group's port on.
    static let portsOfPair: Int = 4

    /// Checks what a backup's reader needs too.
    func publicKeys() throws(TriremeError) -> [MemberPublicKey] {
        guard members.count == 4 || members.count == 7, members.map(\.id) == Array(members.indices) else {
            throw Self.refusal(
                "members has \(members.count) entries; a ByzantineReplica needs four or seven, with ids from 0 on, "
                    + "of which one or two may lie")
        }
        var keys: [MemberPublicKey] = []
        for member in members {
            guard let key = member.publicKey.flatMap(MemberPublicKey.init) else {
                throw Self.refusal(
                    "members: the publicKey of member \(member.id) is \(member.publicKey == nil ? "missing" : "not 128 hexadecimal digits"): "
                        + "give the line that trireme keygen --member has printed at that member")
            }
            if let other = keys.firstIndex(where: { $0.bytes.prefix(32) == key.bytes.prefix(32) }) {
                throw Self.refusal(
                    "members \(other) and \(member.id) have the same publicKey, so one could speak for both: "
                        + "let each make its own with trireme keygen --member")
            }
            keys.append(key)
        }
        return keys
    }

    /// Refuses the first setting that this kind of replica would ignore. A new setting is refused until it is listed here.
    func refuseOtherSettings() throws(TriremeError) {
        var taken = Configuration(clusterID: clusterID, members: members, interface: interface, group: group)
        (taken.keyFile, taken.mtu, taken.io, taken.timeouts.electionMaxMilliseconds) = (
            keyFile, mtu, io, timeouts.electionMaxMilliseconds
        )
        (taken.segmentMebibytes, taken.segments, taken.batchBytes) = (segmentMebibytes, segments, batchBytes)
        (taken.allowMemoryFileSystem, taken.feeds.eventBytes) = (allowMemoryFileSystem, feeds.eventBytes)
        taken.timeouts.suspicionMinMilliseconds = timeouts.suspicionMinMilliseconds
        (taken.refuseAfterMilliseconds, taken.acceptsLossyRestore) = (refuseAfterMilliseconds, acceptsLossyRestore)
        (taken.dscp, taken.acceptsReplayThroughSlot) = (dscp, acceptsReplayThroughSlot)
        // These say what it does anyway.
        (taken.dissemination, taken.encryption) = (dissemination, encryption == .require ? .require : nil)
        var name = Self.firstDifference(self, taken)
        for member in members where name == nil {
            var plain = Member(id: member.id, address: member.address, site: member.site)
            (plain.publicKey, plain.bindAddress) = (member.publicKey, member.bindAddress)
            name = Self.firstDifference(member, plain).map { "\($0) of member \(member.id)" }
        }
        guard let name else { return }
        throw Self.refusal("the setting \(name) is not offered where members need not trust each other: take it out")
    }

    /// The name of a property, as the cluster file has it where that differs.
    private static func firstDifference(_ one: Any, _ other: Any) -> String? {
        let names = [
            "usesRing": "dissemination ring", "rotatesProposers": "ordering", "isOperable": "operable",
            "waitsForSlowMembers": "waitForSlowMembers", "gathersVotes": "gatherVotes", "readmission": "readmit",
            "placement": "pinThreads or pinnedCPUs", "pollsLogDevice": "pollLogDevice",
        ]
        for (mine, theirs) in zip(Mirror(reflecting: one).children, Mirror(reflecting: other).children) {
            guard let label = mine.label, String(reflecting: mine.value) != String(reflecting: theirs.value) else {
                continue
            }
            let isGroup = Mirror(reflecting: mine.value).displayStyle == .struct && label != "placement"
            let inner = isGroup ? firstDifference(mine.value, theirs.value) : nil
            return (names[label] ?? label) + (inner.map { "." + $0 } ?? "")
        }
        return nil
    }

    static func refusal(_ message: String) -> TriremeError { TriremeError(.invalidConfiguration, message) }
}
