// Lets ranges follow their users. Each host reports its commands to their shards, and a sequencer's host moves what another site has won.
import Logging

struct Follower: Sendable {
    /// With so many in a window, one report more or less hardly changes a site's share.
    private static var reportsInWindow: Int { 12 }
    private static var timeout: Duration { .seconds(5) }

    private let window: Duration
    private let encoder: TransactionCoding.Encoder
    private let logger: Logger

    init(window: Duration, _ encoder: TransactionCoding.Encoder, logger: Logger) {
        (self.window, self.encoder, self.logger) = (window, encoder, logger)
    }

    /// Its tasks run until the host stops, or nobody refers to it.
    func start(_ links: HostLinks) {
        let pause = window / Self.reportsInWindow
        Task.detached { [weak links] in
            while (try? await Task.sleep(for: pause)) != nil, let links, links.isRunning { report(links) }
        }
        Task.detached { [weak links] in
            while (try? await Task.sleep(for: pause)) != nil, links?.isRunning == true {
                if await !grantWishes(links) { try? await Task.sleep(for: window) }
            }
        }
    }

    private func report(_ links: HostLinks) {
        // A host without a site counts against every site.
        let (site, rounds) = (
            links.configuration.member(links.id)?.site ?? "", TransactionRounds(links.router, encoder)
        )
        for (shard, used) in Dictionary(
            grouping: links.usage?.take() ?? [], by: { links.router.atlas.owner(ofRange: $0.range) })
        {
            for first in stride(from: 0, to: used.count, by: UsageReport.countsMaximum) {
                let counts = used[first...].prefix(UsageReport.countsMaximum).map {
                    UsageReport.Count(range: $0.range, commands: $0.commands)
                }
                let report = UsageReport(
                    site: site, windowMicroseconds: window.wholeNanoseconds / 1_000, counts: counts)
                Task { _ = try? await rounds.send(.move(.usage(report)), to: shard, timeout: Self.timeout) }
            }
        }
    }

    /// Returns false if a move has failed.
    private func grantWishes(_ links: HostLinks?) async -> Bool {
        guard let links else { return true }
        let (file, coordinator) = (links.configuration, Coordinator(links.router, encoder))
        var hasFailed = false
        for shard in file.shards.map(\.id) where (try? links.local.replica(of: shard))?.status.role == .sequencer {
            guard let answer = try? await coordinator.rounds.ask(.wishes, of: shard, .local, timeout: Self.timeout),
                let wishes = try? TransactionCoding.wishes.decode(answer)
            else { continue }
            for (site, ranges) in wishes where site != file.site(ofShard: shard) {
                let targets = file.shards.map(\.id).filter { file.site(ofShard: $0) == site }
                // Neighbours stay together, which keeps the map small.
                for (target, own) in Dictionary(
                    grouping: targets.isEmpty ? [] : ranges.all, by: { targets[$0 * targets.count / KeyRange.count] })
                {
                    if await !move(KeyRanges(own), from: shard, to: target, in: site, links) { hasFailed = true }
                }
            }
        }
        return !hasFailed
    }

    private func move(_ ranges: KeyRanges, from shard: Int, to target: Int, in site: String, _ links: HostLinks)
        async -> Bool
    {
        do {
            try await ShardHolds(links).copy(to: target)
            _ = try await Mover(Coordinator(links.router, encoder), from: shard, to: target).move(ranges, progress: nil)
            logger.notice(
                "ranges: \(ranges.brief) have moved from shard \(shard) to shard \(target), since \(site.printable) sends most of their commands"
            )
            return true
        } catch {
            if error.code != .stopped {
                logger.warning("ranges: \(ranges.brief) cannot follow their users to shard \(target) (\(error))")
            }
            return false
        }
    }
}
