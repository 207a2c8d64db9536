// Looks the names of silent members up again, so that a member can move. The reactor's thread, and one task for each lookup.
import Dispatch
import Synchronization

final class NameWatch: Sendable {
    private static let everyNanoseconds: UInt64 = 1_000_000_000

    private struct Name {
        let text: String
        /// `nil` during a lookup, which may take seconds.
        var dueAt: UInt64? = 0
        var found: IPAddress?
    }

    private let configuration: Configuration
    private let names: Mutex<[Int: Name]>

    init(_ setup: MemberSetup) {
        configuration = setup.configuration
        names = Mutex(setup.hostNames.mapValues { Name(text: $0) })
    }

    /// Returns what the last lookup has found, and begins the next one when that is due.
    func address(ofSilent member: Int, now: UInt64) -> IPAddress? {
        names.withLock { all in
            guard let name = all[member], let dueAt = name.dueAt else { return nil }
            all[member]?.found = nil
            guard now >= dueAt else { return name.found }
            all[member]?.dueAt = nil
            DispatchQueue.global().async { [self] in
                let found = configuration.address(of: name.text)
                names.withLock { $0[member] = Name(text: name.text, dueAt: now + Self.everyNanoseconds, found: found) }
            }
            return name.found
        }
    }
}
