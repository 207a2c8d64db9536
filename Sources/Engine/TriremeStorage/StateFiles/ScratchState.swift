// Where `recover` lets a state machine with files work, so that the data directory stays as it is.
import Glibc
import TriremeCore

/// A folder beside the output. It is removed when this ends.
package final class ScratchState {
    package let store: FileStore

    /// Links the files of the directory's snapshot, or copies them to another file system. It checks each one.
    package init(beside output: String, from directory: inout StoppedDirectory) throws(StorageError) {
        let (source, target) = (StateFolder(in: directory.path), StateFolder(at: output + ".trireme-work"))
        var reader = ManifestReader(level: directory.snapshot?.description.cut.versions.level ?? 0)
        try directory.readSnapshot { (piece, isLast) throws(StorageError) in _ = try reader.take(piece, isLast: isLast)
        }
        // A file may have been damaged before it got its checksums.
        try source.checkIsUnmarked()
        try target.remove("")
        store = FileStore(on: target, blockBytes: LogOptions().snapshotBlockBytes)
        _ = try store.start()
        guard let manifest = reader.manifest else { return }
        let memory = BlockMemory(bytes: manifest.blockBytes)
        for file in manifest.files {
            let name = source.name(of: file)
            let isLinked = link(source.path(of: name), target.path(of: name)) == 0
            if !isLinked { try target.write(name, at: 0, memory.first(0)) }
            for index in file.checksums.indices {
                let block = manifest.block(index, of: file)
                try source.read(block, into: memory.start)
                if !isLinked { try target.write(name, at: block.offset, memory.first(block.bytes)) }
            }
        }
        store.keep([(0, manifest)])
    }
    deinit { try? store.disk.remove("") }
}
