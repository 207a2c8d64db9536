// A counters page on its way to `trireme status` on another host.
import FoundationEssentials
import Trireme
import TriremeCore
import TriremeRuntime

extension StatusPage {
    /// Other releases read it: add only optional fields.
    private struct Sent: Codable {
        struct Counter: Codable {
            let name: String
            let value: UInt64
        }
        /// A call's kind, slot, lane, generation, sequence and duration.
        let stuck: [UInt64]?
        let processID: Int32
        let startNanoseconds: UInt64
        let readNanoseconds: UInt64
        let isLive: Bool
        let isHung: Bool
        let counters: [Counter]
        let access: AccessNote?
        let store: StoreNote?
        let notes: [String]?
    }

    package var bytesToSend: [UInt8] {
        let sent = Sent(
            stuck: stuck.map {
                let call = $0.call
                return [
                    call.kind.rawValue, call.slot, call.lane, call.generation.rawValue,
                    call.read == nil ? call.sequence : 0, $0.nanoseconds,
                ]
            }, processID: processID, startNanoseconds: startNanoseconds, readNanoseconds: readNanoseconds,
            isLive: isLive, isHung: isHung, counters: entries.map { Sent.Counter(name: $0.name, value: $0.value) },
            access: access, store: store, notes: notes)
        return Array((try? JSONEncoder().encode(sent)) ?? Data())
    }

    /// `nil` unless the bytes are a page that a replica could have sent.
    package init?(received bytes: [UInt8]) {
        guard let sent = try? JSONDecoder().decode(Sent.self, from: Data(bytes)),
            sent.counters.allSatisfy({ $0.name.utf8.allSatisfy { (33..<127).contains($0) } })
        else { return nil }
        self.init(
            name: nil, processID: sent.processID, startNanoseconds: sent.startNanoseconds,
            readNanoseconds: sent.readNanoseconds, entries: sent.counters.map { ($0.name, $0.value) },
            isLive: sent.isLive, isHung: sent.isHung, stuck: sent.stuck.flatMap(Self.stuckCall), access: sent.access,
            store: sent.store, notes: sent.notes ?? [])
        guard report.map({ (1...Limits.members).contains($0.members.count) }) ?? true else { return nil }
    }

    private static func stuckCall(_ words: [UInt64]) -> StuckCall? {
        guard words.count == 6, let kind = MachineCall.Kind(rawValue: words[0]) else { return nil }
        var call = MachineCall(kind)
        (call.slot, call.lane, call.sequence) = (words[1], words[2], words[4])
        call.generation = Generation(rawValue: words[3])
        return StuckCall(call: call, nanoseconds: words[5])
    }
}
