// A folder of feed files in memory, which knows what a crash may leave of it.
import Trireme
import TriremeExecution
import TriremeRuntime
import TriremeStorage

final class SimulatedFeedDisk: FeedDisk, @unchecked Sendable {
    struct State {
        typealias NameChange = (old: String?, new: String?, file: Int)

        var contents: [[UInt8]] = []
        var flushedBytes: [Int] = []
        var names: [String: Int] = [:]
        var flushedNames: [String: Int] = [:]
        var changes: [NameChange] = []

        /// Changes of names survive in any first part, alone, or all but one. Unflushed bytes are kept, cut off or wrong.
        var afterCrashes: [State] {
            var choices = (0...changes.count).map { Array(changes[..<$0]) }
            for one in changes.indices where changes.count > 1 {
                choices += [[changes[one]], Array(changes[..<one] + changes[(one + 1)...])]
            }
            let isFlushed = contents.map(\.count) == flushedBytes
            return choices.flatMap { kept in (0..<(isFlushed ? 1 : 3)).map { after(kept, fate: $0) } }
        }

        private func after(_ kept: [NameChange], fate: Int) -> State {
            var state = self
            state.names = flushedNames
            for (_, new, file) in kept {
                state.names = state.names.filter { $0.value != file }
                if let new { state.names[new] = file }
            }
            for file in contents.indices where fate > 0 && contents[file].count > flushedBytes[file] {
                let wrong = fate == 1 ? [] : [UInt8](repeating: 0x55, count: contents[file].count - flushedBytes[file])
                state.contents[file].replaceSubrange(flushedBytes[file]..., with: wrong)
            }
            (state.flushedBytes, state.flushedNames, state.changes) = (state.contents.map(\.count), state.names, [])
            return state
        }
    }

    var state: State { didSet { afterChange(state) } }
    var afterChange: (State) -> Void = { _ in }
    var isFull = false
    var capacity = 1 << 40
    var freeBytes: Int { isFull ? 0 : capacity - bytes }
    /// Jobs wait here while it is not `nil`.
    var jobs: [FeedArchive.Job]?
    var lines: [String] = []

    init(_ state: State = State()) { self.state = state }

    var bytes: Int { state.names.values.reduce(0) { $0 + state.contents[$1].count } }
    func runJobs() { for job in jobs.take() ?? [] { job() } }

    /// For a replica that starts on this disk.
    func settings(events: Int = 1, memoryBytes: Int = 8_000) -> FeedSettings {
        var settings = FeedSettings(events: events)
        let archive = FeedArchive(
            on: self, memoryBytes: memoryBytes, post: { [self] in if jobs?.append($0) == nil { $0() } }, wake: {},
            tell: { [self] in lines.append($0.text) })
        settings.board = FeedBoard(cluster: settings.cluster, archive: archive)
        return settings
    }

    private func file(_ name: String) throws(StorageError) -> Int {
        guard let file = state.names[name] else { throw StorageError(.damaged, "\(name) is absent") }
        return file
    }
    private func change(_ old: String?, to new: String?, _ file: Int) {
        var next = state
        if let old { next.names[old] = nil }
        if let new { next.names[new] = file }
        if file == next.contents.count {
            next.contents.append([])
            next.flushedBytes.append(0)
        }
        next.changes.append((old, new, file))
        state = next
    }

    func path(of name: String) -> String { name }
    func names() -> [String] { Array(state.names.keys) }
    func write(_ name: String, at offset: Int, _ bytes: UnsafeRawBufferPointer) throws(StorageError) {
        if offset == 0 { change(nil, to: name, state.contents.count) }
        guard bytes.count <= freeBytes else { throw StorageError(.full, "\(name) has no room") }
        let file = try file(name)
        precondition(offset == state.contents[file].count, "files are only appended to")
        state.contents[file] += bytes
    }
    func read(_ name: String, at offset: Int, count: Int) throws(StorageError) -> [UInt8] {
        let all = state.contents[try file(name)]
        guard offset + count <= all.count else { throw StorageError(.damaged, "\(name) ends early") }
        return Array(all[offset..<offset + count])
    }
    func sync(_ name: String) throws(StorageError) {
        let file = try file(name)
        state.flushedBytes[file] = state.contents[file].count
    }
    func rename(_ name: String, to new: String) throws(StorageError) { change(name, to: new, try file(name)) }
    func remove(_ name: String) { state.names[name].map { change(name, to: nil, $0) } }
    func syncNames() {
        var next = state
        (next.flushedNames, next.changes) = (next.names, [])
        state = next
    }
}
