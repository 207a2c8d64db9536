// Goes through all registers, a page at a time: for a sweep, a backup or a recovery (PROTOCOL §23). It has no I/O.
import TriremeConfiguration

/// The proposer's thread uses it, for one pass.
package final class RegisterScan {
    package typealias Done = (Result<RegisterContents, TriremeError>) -> Void
    private static let stepTimeout: UInt64 = 5_000_000

    private let proposer: RegisterProposer
    private var done: Done?
    private var contents: RegisterContents = RegisterContents()
    /// Reads or hosts that the pass waits for.
    private var pending: Int = 0
    private var newest: [RegisterName: RegisterPage.Entry] = [:]
    private var oldestEpoch: UInt64 = 0
    private var needsValues: Bool = true
    /// After a pass of ``read(isSweep:from:)``: a hash of the epoch and of all tokens, also of tombstones. Every change raises a token, and a sweep
    /// the epoch. So two passes with the same stamp have no change between them ◆. `nil` where a read has contradicted its listing.
    package private(set) var stamp: UInt64? = 0
    private var calls: KeeperCalls { proposer.calls }

    package init(_ proposer: RegisterProposer, done: @escaping Done) { (self.proposer, self.done) = (proposer, done) }

    /// Ends once a quorum of those keepers that this proposer reaches agrees on each register. Of its result, only ``stamp`` has a use.
    package func spread() {
        needsValues = false
        read(isSweep: false)
    }

    /// Reads each register that a majority of the present keepers lists. A sweep also has each decided in the present epoch.
    package func read(isSweep: Bool, from first: RegisterName = []) {
        let id = open(first)
        calls.begin(id) { [self] in
            let keepers = calls.keepers
            var pages: [Keeper: RegisterPage] = [:]
            calls.ask(.list(withValues: false), for: id) { [self] keeper, answer in
                guard case .page(let page) = answer, keepers.present.contains(keeper) else { return }
                pages[keeper] = page
                guard KeeperQuorum(majoritiesOf: [keepers.present]).isMet(by: pages.keys),
                    !calls.needsAll || pages.count == keepers.present.count
                else { return }
                calls.close(id)
                read(Array(pages.values), keepers, isSweep: isSweep)
            }
        }
    }

    private func read(_ pages: [RegisterPage], _ keepers: RegisterKeepers, isSweep: Bool) {
        let next = pages.compactMap(\.next).min { $0.lexicographicallyPrecedes($1) }
        let entries = pages.flatMap(\.entries).filter { next.map($0.name.lexicographicallyPrecedes) != false }
        contents.highestToken = entries.reduce(max(contents.highestToken, keepers.absentToken)) { max($0, $1.token) }
        let listed = Dictionary(grouping: entries, by: \.name)
        let highest = listed.compactMapValues { $0.max { $0.ballot < $1.ballot } }
        stamp = stamp.map { highest.values.reduce($0 &+ keepers.epoch) { $0 &+ Self.hash($1) } }
        // ◆ Only a tombstone that was decided before this epoch may be left behind. Else a vote that it has beaten could return.
        let names = listed.filter { _, votes in
            votes.count < pages.count || votes[0].value != nil && needsValues || !needsValues && !keepers.next.isEmpty
                || isSweep && votes[0].ballot.epoch == keepers.epoch || votes.contains { $0.ballot != votes[0].ballot }
        }.keys.sorted { $0.lexicographicallyPrecedes($1) }
        func step() {
            pending -= 1
            guard pending == 0, done != nil else { return }
            if let next { read(isSweep: isSweep, from: next) } else { done.take()?(.success(contents)) }
        }
        pending = names.count + 1
        for name in names {
            proposer.read(name, isOfSweep: isSweep, timeout: Self.stepTimeout) { [self] result in
                switch result {
                case .failure(let error): done.take()?(.failure(error))
                case .success(let outcome):
                    contents.values[name] = outcome.register?.value
                    let token = highest[name].flatMap { $0.value == nil ? nil : $0.token }
                    if outcome.register?.token != token { stamp = nil }
                    contents.highestToken = max(contents.highestToken, outcome.register?.token ?? 0)
                    step()
                }
            }
        }
        step()
    }

    private static func hash(_ entry: RegisterPage.Entry) -> UInt64 {
        (entry.name + [0]).reduce(entry.token) { ($0 ^ $0 >> 29 ^ UInt64($1)) &* 0x9E37_79B9_7F4A_7C15 }
    }

    /// Takes the newest vote on each register that any of these hosts has. All of them have to answer.
    package func gather(from hosts: [Int]) {
        precondition(!hosts.isEmpty, "a gathering asks its own host at least")
        (pending, contents.highestToken) = (hosts.count, calls.keepers.absentToken)
        for host in hosts { gather(from: [], at: host) }
    }

    private func gather(from first: RegisterName, at host: Int) {
        let id = open(
            first,
            failure: TriremeError(.unavailable, "host \(host) does not list its registers: check its disk, or stop it"))
        calls.begin(id) { [self] in
            calls.ask(.list(withValues: true), for: id, at: [host]) { [self] _, answer in
                let page: RegisterPage
                switch answer {
                case .page(let listed): page = listed
                case .sweptPage(let listed, let swept, let absentToken):
                    (page, oldestEpoch) = (listed, max(oldestEpoch, swept))
                    contents.highestToken = max(contents.highestToken, absentToken)
                default: return
                }
                calls.close(id)
                for entry in page.entries {
                    contents.highestToken = max(contents.highestToken, entry.token)
                    if newest[entry.name].map({ ($0.ballot, $0.token) < (entry.ballot, entry.token) }) != false {
                        newest[entry.name] = entry
                    }
                }
                if let next = page.next { return gather(from: next, at: host) }
                pending -= 1
                guard pending == 0 else { return }
                contents.values = newest.compactMapValues { $0.ballot.epoch >= oldestEpoch ? $0.value : nil }
                done.take()?(.success(contents))
            }
        }
    }

    private func open(_ first: RegisterName, failure: TriremeError? = nil) -> KeeperCalls.ID {
        calls.open(first, timeout: Self.stepTimeout) { [self] in
            done.take()?(.failure(failure ?? .noRegisterQuorum(calls.keepers, isInDoubt: false)))
        }
    }
}
