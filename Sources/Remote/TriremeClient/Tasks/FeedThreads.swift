// Gives each subscription of a task's client a connection that has room for it. Any thread.
import Synchronization
import TriremeClientProtocol

/// A connection has a limited number of subscriptions, so further ones open further connections.
final class FeedThreads: Sendable {
    private let settings: RemoteSettings
    /// The first one is the client's own. `nil` once the client is closed.
    private let threads: Mutex<[(thread: ClientThread, subscriptions: Int)]?>
    private let first: ClientThread

    init(_ first: ClientThread, _ settings: RemoteSettings) {
        (self.first, self.settings) = (first, settings)
        threads = Mutex([(first, 0)])
    }

    /// Where no thread can be had, the client's own one says why.
    func take() -> ClientThread {
        threads.withLock { threads in
            guard var all = threads.take() else { return first }
            defer { threads = all }
            var place = all.firstIndex { $0.subscriptions < ClientProtocol.subscriptionsMaximum }
            if place == nil {
                var settings = settings
                settings.cluster = first.facts.cluster
                // The addresses that the client began with may be gone.
                settings.addresses =
                    first.facts.replica.map { [$0.description] + settings.addresses.prefix(255) } ?? settings.addresses
                if let thread = try? ClientThread(unconnected: settings) {
                    (all, place) = (all + [(thread, 0)], all.count)
                }
            }
            all[place ?? 0].subscriptions += 1
            return all[place ?? 0].thread
        }
    }

    func giveBack(_ thread: ClientThread) {
        threads.withLock { threads in
            guard let place = threads?.firstIndex(where: { $0.thread === thread }) else { return }
            threads?[place].subscriptions -= 1
            if place > 0, threads?[place].subscriptions == 0 {
                threads?.remove(at: place).thread.post(.close(.zero, nil))
            }
        }
    }

    /// Closes all but the client's own.
    func close() {
        for (thread, _) in threads.withLock({ $0.take() })?.dropFirst() ?? [] { thread.post(.close(.zero, nil)) }
    }
}
