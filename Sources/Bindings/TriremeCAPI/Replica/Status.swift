// What a replica tells of itself and of its members. Any thread.
import CTriremeAPI
import Trireme
import TriremeCore

extension MemberRole {
    /// In the order of their numbers in trireme.h.
    static let numbered: [MemberRole] = [.voter, .learner, .witness]
}

private func flag(_ value: Bool) -> UInt32 { value ? 1 : 0 }

extension Replica {
    fileprivate var statusForC: trireme_status {
        let report = host.board.report
        let status = ReplicaStatus(report)
        var result = trireme_status()
        (result.is_ready, result.has_ended) = (flag(status.isReady), flag(hasEnded))
        result.has_diverged = flag(status.divergence != nil)
        (result.sequencer, result.members) = (Int32(status.sequencer ?? -1), UInt32(status.members.count))
        (result.cluster_version, result.version) = (UInt32(status.level), UInt32(clamping: status.stateMachineVersion))
        (result.decided_slot, result.executed_slot) = (status.decidedSlot, status.executedSlot)
        (result.time_us, result.cluster) = (agreedTime ?? 0, trireme_cluster(host.cluster))
        let reason: Sentence = host.failure ?? (status.isReady ? "" : report.reason)
        withUnsafeMutableBytes(of: &result.reason) { store(reason.worded(.c).text, in: $0) }
        return result
    }
}

extension trireme_status {
    fileprivate func isNews(after known: trireme_status) -> Bool {
        has_ended != 0
            || (is_ready, has_diverged, sequencer, members) != (
                known.is_ready, known.has_diverged, known.sequencer, known.members
            )
    }
}

/// `trireme_get_status`.
@_cdecl("trireme_get_status")
public func getStatus(_ pointer: UnsafeRawPointer?, _ target: UnsafeMutableRawPointer?, _ error: ErrorPointer) -> Int32
{
    reporting(to: error) { () throws(TriremeError) in
        try ReplicaHandle.withoutWaiting(at: pointer).replica.statusForC.store(in: target, "status")
    }
}

/// `trireme_await_status`.
@_cdecl("trireme_await_status")
public func awaitStatus(
    _ pointer: UnsafeRawPointer?, _ target: UnsafeMutableRawPointer?, _ timeout: Int32, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let (replica, known) = (try ReplicaHandle.at(pointer).replica, try trireme_status(from: target, "status"))
        blocking(cancellingAfter: duration(milliseconds: timeout)) {
            for await _ in replica.statusChanges where replica.statusForC.isNews(after: known) { return }
            // The changes end a moment before the replica.
            while !replica.hasEnded, (try? await Task.sleep(for: .milliseconds(1))) != nil {}
        }
        try replica.statusForC.store(in: target, "status")
    }
}

@_cdecl("trireme_get_members")
public func getMembers(
    _ pointer: UnsafeRawPointer?, _ target: UnsafeMutableRawPointer?, _ capacity: Int,
    _ count: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let members = try ReplicaHandle.withoutWaiting(at: pointer).replica.members.map { member in
            trireme_member(
                size: 0, id: UInt32(member.id), role: UInt32(MemberRole.numbered.firstIndex(of: member.role) ?? 0),
                is_joining: flag(member.isJoining), is_heard: flag(member.isHeard), is_voting: flag(member.isVoting),
                has_diverged: flag(member.divergence != nil),
                newest_version: UInt32(clamping: member.stateMachineVersion),
                slots_behind: UInt64(clamping: member.slotsBehind),
                round_trip_ns: UInt64(max(0, member.roundTrip / .nanoseconds(1))))
        }
        let array = try SizedArray<trireme_member>(target, count: capacity, "members")
        try required(count, "count").pointee = members.count
        array.fill(with: members)
    }
}

@_cdecl("trireme_get_configuration")
public func getConfiguration(
    _ pointer: UnsafeRawPointer?, _ target: UnsafeMutableRawPointer?, _ capacity: Int,
    _ length: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let inForce = try ReplicaHandle.withoutWaiting(at: pointer).replica.configurationInForce
        let json = ClusterFileText.sent(inForce, isEmbedded: true).text
        try store(whole: json, at: target, capacity: capacity, length: length)
    }
}

@_cdecl("trireme_get_metrics")
public func getMetrics(
    _ pointer: UnsafeRawPointer?, _ target: UnsafeMutableRawPointer?, _ capacity: Int,
    _ length: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let replica = try ReplicaHandle.withoutWaiting(at: pointer).replica
        let status = replica.status
        let identity = MetricFamily.identity(
            cluster: replica.host.cluster, replica: replica.host.board.report.me, isReady: status.isReady)
        try store(whole: MetricFamily.text(identity + replica.metrics), at: target, capacity: capacity, length: length)
    }
}
