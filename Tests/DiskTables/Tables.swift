// A small database for the tests of state files: 256 counters in tables that never change, as in a log-structured store.
import Synchronization
import TriremeStateMachine
import TriremeStorage

/// A command is a key. It raises that counter, and its reply and its event are the new value. A query is a key too.
package final class Tables: PartitionedStateMachine, StateFiles, Sendable {
    package enum Mistake: Sendable {
        /// It links its list of tables, which changes.
        case linksTheList
        /// It fixes the snapshot's moment only when it saves.
        case savesLate
        case savesFolder
        /// It ends its replica where it cannot open, and does not call that damage.
        case failsToOpen
    }
    private struct State {
        var work: String = ""
        /// Oldest first. A free name is used again, as databases do.
        var tables: [UInt8] = []
        var frozen: [UInt8: UInt64] = [:]
        var recent: [UInt8: UInt64] = [:]
        var digest: UInt64 = 0
    }
    private static let valueBytes: Int = 256 * 8
    private static let tablesMaximum: Int = 4

    package let newestVersion: Int
    private let disk: any StateDisk
    private let paddingBytes: Int
    private let mistake: Mistake?
    private let state: Mutex<State> = Mutex(State())

    /// - Parameter paddingBytes: follow a table's values. Nothing here reads them.
    package init(
        on disk: any StateDisk = StateFolder(at: ""), paddingBytes: Int = 0, mistake: Mistake? = nil, version: Int = 1
    ) {
        (self.disk, self.paddingBytes, self.mistake, newestVersion) = (disk, paddingBytes, mistake, version)
    }

    package static func partition(of command: borrowing RawSpan) -> Int? { Int(command.load(UInt8.self, at: 0)) }
    package var stateFiles: (any StateFiles)? { self }
    package var digest: UInt64 { state.withLock { $0.digest } }
    /// Of its last snapshot.
    package var fileCount: Int { state.withLock { $0.tables.count + 1 } }
    package func value(of key: UInt8) throws -> UInt64 { try state.withLock { try value(of: key, in: $0) } }

    // MARK: Commands

    package func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        batch.forEach(replies: &replies) { command, reply in
            let key = command.load(UInt8.self, at: 0)
            let value = valueOrFail(of: key) + 1
            state.withLock { ($0.recent[key], $0.digest) = (value, $0.digest &+ (UInt64(key) + 1) &* value) }
            reply.append(value)
            reply.emit([key, UInt8(truncatingIfNeeded: value)])
        }
    }
    package func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        queries.forEach(replies: &replies) { query, reply in
            reply.append(valueOrFail(of: query.load(UInt8.self, at: 0)))
        }
    }
    private func valueOrFail(of key: UInt8) -> UInt64 {
        do { return try value(of: key) } catch {
            failReplica(because: "\(error)", isDamage: (error as? StorageError)?.code == .damaged)
            return 0
        }
    }
    private func value(of key: UInt8, in state: State) throws -> UInt64 {
        if let value = state.recent[key] ?? state.frozen[key] { return value }
        for table in state.tables.reversed() {
            if let value = try values(of: table, in: state.work)[key] { return value }
        }
        return 0
    }

    // MARK: Snapshots

    package func snapshot(to writer: inout SnapshotWriter) throws {
        if mistake != .savesLate { freeze() }
        try writer.write(digest)
    }
    private func freeze() { state.withLock { state in state.frozen.merge(exchange(&state.recent, with: [:])) { $1 } } }
    package func restore(from reader: inout SnapshotReader) throws {
        let digest = try reader.read(UInt64.self)
        state.withLock { $0.digest = digest }
    }

    package func open(work: String, saved: String?) throws {
        let tables = try saved.map { try read("\($0)/list", count: 4_096) } ?? []
        do { for table in tables { try disk.link("\(saved ?? "")/\(table)", as: "\(work)/\(table)") } } catch {
            if mistake == .failsToOpen { failReplica(because: "\(error)", isDamage: false) }
            throw error
        }
        state.withLock { $0 = State(work: work, tables: tables) }
    }

    package func save(to folder: String) throws {
        if mistake == .savesLate { freeze() }
        if mistake == .savesFolder { try disk.makeFolder("\(folder)/logs") }
        try state.withLock { state in
            if !state.frozen.isEmpty { state.tables.append(try add(state.frozen, to: state)) }
            state.frozen = [:]
            if state.tables.count > Self.tablesMaximum {
                // The oldest table stays, so that every snapshot shares a file with the first.
                let pair = state.tables[1...2]
                let merged = try pair.reduce(into: [:]) { $0.merge(try values(of: $1, in: state.work)) { $1 } }
                state.tables.replaceSubrange(1...2, with: [try add(merged, to: state)])
                for table in pair { try disk.remove("\(state.work)/\(table)") }
            }
            for table in state.tables { try disk.link("\(state.work)/\(table)", as: "\(folder)/\(table)") }
            try write(state.tables, to: "\(mistake == .linksTheList ? state.work : folder)/list")
            if mistake == .linksTheList { try disk.link("\(state.work)/list", as: "\(folder)/list") }
        }
    }

    // MARK: Tables

    /// It flushes nothing, since the replica does that.
    private func add(_ values: [UInt8: UInt64], to state: State) throws -> UInt8 {
        let name = (0 ... .max).first { !state.tables.contains($0) } ?? UInt8.max
        var words = [UInt64](repeating: 0, count: 257)
        for (key, value) in values { (words[Int(key)], words[256]) = (value, words[256] &+ value) }
        try disk.remove("\(state.work)/\(name)")
        try write(
            words.withUnsafeBytes(Array.init) + repeatElement(0x2E, count: paddingBytes), to: "\(state.work)/\(name)")
        return name
    }
    private func values(of table: UInt8, in work: String) throws -> [UInt8: UInt64] {
        let words = try read("\(work)/\(table)", count: Self.valueBytes + 8).withUnsafeBytes {
            Array($0.bindMemory(to: UInt64.self))
        }
        guard words.count == 257, words.dropLast().reduce(0, &+) == words[256] else {
            throw StorageError(.damaged, "table \(table) has a wrong sum")
        }
        return (0..<256).reduce(into: [:]) { if words[$1] > 0 { $0[UInt8($1)] = words[$1] } }
    }

    private func read(_ name: String, count: Int) throws -> [UInt8] {
        let memory = BlockMemory(bytes: 4_096)
        defer { extendLifetime(memory) }
        return Array(memory.first(min(count, try disk.read(name, at: 0, into: memory.pages, bypassesCache: false))))
    }
    private func write(_ bytes: [UInt8], to name: String) throws {
        try bytes.withUnsafeBytes { try disk.write(name, at: 0, $0) }
    }
}
