// Transactions and moves while the types of their replies and contents change.
import Foundation
import Testing
import TriremeShards

private protocol Release: Sendable {
    associatedtype Command: Sendable
    associatedtype Reply: Sendable
    associatedtype Contents
    static func account(of command: Command) -> Int
    static func reply(to command: Command) -> Reply
    static func contents(_ counts: [Int: Int]) -> Contents
    static func counts(in contents: Contents) -> [Int: Int]
}

private struct Visits<R: Release>: MovableService, Sendable {
    var counts: [Int: Int] = [:]

    static func key(of command: R.Command) -> ShardKey { ShardKey(R.account(of: command)) }
    static func key(ofQuery account: Int) -> ShardKey { ShardKey(account) }
    func prepare(_ command: R.Command, in context: borrowing Context) -> Vote { .yes(R.reply(to: command)) }
    mutating func commit(_ command: R.Command, replies: [R.Reply], in context: inout Context) {
        _ = execute(command, in: &context)
    }
    mutating func execute(_ command: R.Command, in context: inout Context) -> R.Reply {
        counts[R.account(of: command), default: 0] += 1
        return R.reply(to: command)
    }
    func answer(_ account: Int) -> Int { counts[account] ?? 0 }
    func contents(of ranges: KeyRanges, in context: borrowing Context) -> R.Contents {
        R.contents(counts.filter { ranges.contains(ShardKey($0.key)) })
    }
    mutating func remove(_ ranges: KeyRanges) { counts = counts.filter { !ranges.contains(ShardKey($0.key)) } }
    mutating func insert(_ contents: R.Contents) { counts.merge(R.counts(in: contents)) { $1 } }
}

private enum Old: Release {
    enum Command { case visit(Int) }
    enum Reply { case seen }
    struct Contents { var counts: [Int: Int] }
    static func account(of command: Command) -> Int {
        switch command {
        case .visit(let account): account
        }
    }
    static func reply(to command: Command) -> Reply { .seen }
    static func contents(_ counts: [Int: Int]) -> Contents { Contents(counts: counts) }
    static func counts(in contents: Contents) -> [Int: Int] { contents.counts }
}

private enum New: Release {
    enum Command {
        case visit(Int)
        case greet(Int)
    }
    enum Reply { case seen, greeted }
    struct Contents: Evolving {
        var counts: [Int: Int]
        var names: [Int: String]? = [:]
        static var edits: [TypeEdit] { [.addedAsZero("names")] }
    }
    static func account(of command: Command) -> Int {
        switch command {
        case .visit(let account), .greet(let account): account
        }
    }
    static func reply(to command: Command) -> Reply { if case .greet = command { .greeted } else { .seen } }
    static func contents(_ counts: [Int: Int]) -> Contents { Contents(counts: counts) }
    static func counts(in contents: Contents) -> [Int: Int] { contents.counts }
}

/// Has the new commands and contents, and the old replies.
private enum Curt: Release {
    static func account(of command: New.Command) -> Int { New.account(of: command) }
    static func reply(to command: New.Command) -> Old.Reply { .seen }
    static func contents(_ counts: [Int: Int]) -> New.Contents { New.contents(counts) }
    static func counts(in contents: New.Contents) -> [Int: Int] { contents.counts }
}

private enum Retiring: Release {
    enum Reply: Evolving {
        case seen, greeted
        static var edits: [TypeEdit] { [.retired("greeted")] }
    }
    static func account(of command: New.Command) -> Int { New.account(of: command) }
    static func reply(to command: New.Command) -> Reply { .seen }
    static func contents(_ counts: [Int: Int]) -> New.Contents { New.contents(counts) }
    static func counts(in contents: New.Contents) -> [Int: Int] { contents.counts }
}

/// Replies with the version in force.
private struct Deposits<Books: ShopBooks>: TransactionalService, MigratingService, Sendable {
    var books = Books()
    static var oldestVersion: Int { Books.versions.lowerBound }
    static var newestVersion: Int { Books.versions.upperBound }
    static var migrations: [Int: StateMigration] { newestVersion > 1 ? [2: { $0.books.migrate() }] : [:] }
    static func key(of euros: Int) -> ShardKey { ShardKey(euros) }
    static func key(ofQuery account: Int) -> ShardKey { ShardKey(account) }
    func prepare(_ euros: Int, in context: borrowing Context) -> Vote { .yes(euros) }
    mutating func commit(_ euros: Int, replies: [Int], in context: inout Context) { _ = execute(euros, in: &context) }
    mutating func execute(_ euros: Int, in context: inout Context) -> Int {
        books.add(euros, to: 7, version: context.version)
        return context.version
    }
    func answer(_: Int) -> Int { books.totalCents }
}

extension ShardHostTests {
    @Suite struct ChangedTypes {
        private let low = (0...).first { ShardKey($0).range < KeyRange.count / 2 }!
        private let high = (0...).first { ShardKey($0).range >= KeyRange.count / 2 }!

        /// Host 0 has the new program, and alone has shard 0. Host 1 keeps shard 1 at the old types.
        private func halfUpgraded() async throws -> (Hosts, ServiceHost<Visits<New>>) {
            let cluster = try Hosts(2, shards: [[0], [0, 1]], durability: .disk)
            for id in 0..<2 { _ = try await cluster.start(id, format: true, service: Visits<Old>()) }
            try await eventually { cluster.running[0]!.replicas.values.allSatisfy { $0.status.schemaEdition == 1 } }
            let host = try await cluster.start(0, service: Visits<New>())
            try await eventually { host.raw.replicas[0]?.status.schemaEdition == 2 }
            try await host.submit(.visit(high), timeout: .seconds(60))
            return (cluster, host)
        }

        @Test func aTransactionWaitsUntilAllItsShardsKnowItsCommands() async throws {
            let (cluster, host) = try await halfUpgraded()
            #expect(await thrown { try await host.transact([.greet(low), .visit(high)]) }?.code == .unsupportedVersion)
            #expect(try await host.transact([.visit(low), .visit(high)]) == .committed([.seen, .seen]))
            #expect(try await [host.query(low), host.query(high)] == [1, 2])
            withExtendedLifetime(cluster) {}
        }

        @Test func membersOfBothReleasesFreezeTheSameContents() async throws {
            let (cluster, host) = try await halfUpgraded()
            try await host.move(ranges: [ShardKey(high).range], to: 0)
            #expect(try await host.query(high) == 1)
            let (old, query) = (cluster.running[1]!.replicas[1]!, try Wire().encode(high))
            #expect(await thrown { try await old.read(query) }?.message.contains("moved") == true)
        }

        @Test func aVoteCommitsWithAReplyThatWasRetiredMeanwhile() async throws {
            let cluster = try Hosts(1, shards: [[0]])
            let shard = try await cluster.start(0, format: true, service: Visits<Retiring>()).replicas[0]!
            try await eventually { shard.raw.status.schemaEdition == 1 }
            let (steps, deadline) = (
                try ServiceWires<Visits<Retiring>>().steps, UInt64(Date().timeIntervalSince1970 + 14) * 1_000_000
            )
            let header = TransactionHeader(
                id: .random(), members: [0, 1].map { .init(shard: $0, deadline: deadline) }, commandCount: 2)
            let part = TransactionPart(index: 0, bytes: try Wire<New.Command>().encode(.visit(low)))
            _ = try await shard.raw.submit(steps.encode(.prepare(header, member: 0, commands: [part])))
            _ = try await shard.raw.submit(
                steps.encode(.commit(header.id, replies: [.seen, .greeted].map(Wire<New.Reply>().encode))))
            #expect(try await shard.query(low) == 1)
        }

        @Test func aMigrationWaitsForAnOpenVote() async throws {
            let cluster = TestCluster(members: 1)
            let old = try await cluster.found(Deposits<Shops.InEuros>())[0]
            let steps = try ServiceWires<Deposits<Shops.InEuros>>().steps
            let deadline = UInt64(Date().timeIntervalSince1970 + 14) * 1_000_000
            let header = TransactionHeader(
                id: .random(), members: [0, 1].map { .init(shard: $0, deadline: deadline) }, commandCount: 2)
            let part = TransactionPart(index: 0, bytes: try Wire().encode(5))
            _ = try await old.raw.submit(steps.encode(.prepare(header, member: 0, commands: [part])))
            var new = try await cluster.restart(0, as: Deposits<Shops.InBoth>())
            try await cluster.awaitEdition(2)
            try await new.raw.snapshot()
            #expect(
                await thrown { try await cluster.restart(0, as: Deposits<Shops.InCents>()) }?.message.contains(
                    "open transaction of version 1") == true)
            new = try await cluster.restart(0, as: Deposits<Shops.InBoth>())
            #expect(try await new.submit(1) == 1)
            _ = try await new.raw.submit(steps.encode(.commit(header.id, replies: [part.bytes, part.bytes])))
            #expect(try await new.submit(2) == 2)
            try await new.raw.snapshot()
            #expect(try await cluster.restart(0, as: Deposits<Shops.InCents>()).query(0) == 800)
        }

        @Test func aPrepareThatHasWaitedNeedsItsCaseToo() throws {
            let rules = SchemaRules(of: try ServiceSchema(Visits<Old>.self), under: try ServiceSchema(Visits<New>.self))
            let header = TransactionHeader(id: .random(), members: [.init(shard: 0, deadline: 1)], commandCount: 1)
            let part = TransactionPart(index: 0, bytes: try Wire<New.Command>().encode(.greet(1)))
            let step = try ServiceWires<Visits<New>>().steps.encode(.prepareInTurn(header, member: 0, commands: [part]))
            #expect(step.withUnsafeBytes(rules.obstacle) == "Command.greet")
        }

        @Test func aSnapshotWithAWaitingPrepareNeedsItsCase() throws {
            var machine = try ServiceMachine(Visits<New>())
            (machine.schemaLink as? any SchemaFollower)?.allow(queues: true)
            let steps = try [New.Command.visit(1), .greet(1)].map { command in
                let header = TransactionHeader(
                    id: .random(), members: [0, 1].map { .init(shard: $0, deadline: 10_000_000) }, commandCount: 2)
                let part = TransactionPart(index: 0, bytes: try Wire().encode(command))
                return try ServiceWires<Visits<New>>().steps.encode(.prepareInTurn(header, member: 0, commands: [part]))
            }
            var replies = ReplyWriter()
            machine.apply(CommandBatch(steps), replies: &replies)
            var writer = SnapshotWriter()
            try machine.snapshot(to: &writer)
            let bytes = writer.withBytes { Array($0) }
            let error = #expect(throws: TriremeError.self) {
                var older = try ServiceMachine(Visits<Old>())
                var reader = SnapshotReader(bytes)
                try older.restore(from: &reader)
            }
            #expect(error?.message.contains("with a case that this program lacks") == true)
        }

        @Test func aMemberNeedsEveryReplyThatACommitMayCarry() throws {
            let (new, curt) = (try ServiceSchema(Visits<New>.self), try ServiceSchema(Visits<Curt>.self))
            #expect(curt.misfit(in: new, version: 1, isLatest: true)?.contains("Reply.greeted is missing") == true)
            let commit = try ServiceWires<Visits<New>>().steps.encode(
                .commit(.random(), replies: [Wire<New.Reply>().encode(.greeted)]))
            #expect(commit.withUnsafeBytes(SchemaRules(of: curt, under: new).obstacle) == "Reply.greeted")
        }
    }
}
