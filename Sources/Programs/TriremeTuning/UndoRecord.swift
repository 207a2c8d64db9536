// The values that `trireme tune apply` has replaced, for `trireme tune undo`.
import Glibc
import TriremeConfiguration

/// It is in /run, so it goes when the machine restarts, as the changes do.
package struct UndoRecord {
    private let file: SmallFile
    /// In the order in which they were made.
    package private(set) var changes: [Change]

    package init(of host: HostSettings) throws(TriremeError) {
        mkdir(host.root + "/run", 0o755)
        file = SmallFile(path: host.root + "/run/trireme-tune")
        changes = (try file.readText() ?? "").split(separator: "\n").compactMap { line in
            let words = line.split(separator: "\t").map(String.init)
            guard words.count == 4 else { return nil }
            return Change(
                Catalogue.named(words[0]) ?? Catalogue.interrupts, path: words[1], old: words[2], new: words[3])
        }
    }

    /// Call it before the change. Of several changes of one file, the value before the first is kept.
    package mutating func add(_ change: Change) throws(TuningError) {
        if !changes.contains(where: { $0.path == change.path }) { try store(changes + [change]) }
    }
    package mutating func remove(_ change: Change) throws(TuningError) { try store(changes.filter { $0 != change }) }

    private mutating func store(_ all: [Change]) throws(TuningError) {
        guard file.write(Array(all.map { "\($0.setting.name)\t\($0.path)\t\($0.old)\t\($0.new)\n" }.joined().utf8))
        else {
            throw TuningError("\(file.path) cannot be written, and it keeps the former values: make /run writable")
        }
        changes = all
    }
}
