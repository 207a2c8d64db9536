// Takes the files of another member's snapshot, as ``SnapshotFetcher`` pulls their blocks (PROTOCOL §8, state files). The reactor's thread.
import TriremeCore
import TriremeStorage

/// The files that have come outlast a snapshot that the donor replaces, and a restart. So the next round pulls only what is new.
final class FileFetcher {
    /// Another donor has other files. So this replica asks only the former one for so long after its last block, in which that may restart.
    private static var patienceNanoseconds: UInt64 { 10_000_000_000 }

    private enum Step {
        /// Another thread finds out how many blocks of each file are here.
        case planning(FileJob<[Int]>)
        case pulling
        case flushing(FileJob<Void>)
    }

    private let files: SnapshotFiles
    /// Set from ``begin(_:from:)`` to the end of that round.
    private(set) var manifest: FileManifest?
    private var step: Step = .pulling
    /// The runs of blocks that are not here, the last one first.
    private var missing: [Range<UInt64>] = []
    private(set) var missingBytes: UInt64 = 0
    /// One is filled while the other is written.
    private let buffers: [BlockMemory]
    private var writes: [FileJob<Void>] = []
    private(set) var counts: (taken: UInt64, written: UInt64) = (0, 0)
    /// Writes up to this count are of earlier rounds. The plan of this one has seen what they left.
    private var formerWrites: UInt64 = 0
    private var patientUntil: UInt64?

    init(_ files: SnapshotFiles) {
        (self.files, buffers) = (files, (0..<2).map { _ in BlockMemory(bytes: files.blockBytes) })
    }

    var donor: ReplicaID? { files.donor }
    /// The only member that is asked for a snapshot at present.
    func keptDonor(now: UInt64) -> ReplicaID? {
        guard let donor else { return nil }
        patientUntil = patientUntil ?? now + Self.patienceNanoseconds
        return now < patientUntil ?? 0 ? donor : nil
    }
    /// The donor has just answered, or no snapshot is needed at present.
    func renewPatience() { patientUntil = nil }

    func begin(_ manifest: FileManifest, from donor: ReplicaID) {
        (self.manifest, missing, missingBytes, formerWrites) = (manifest, [], manifest.bytes, counts.taken)
        (files.donor, files.isHealing) = (donor, files.isDamaged)
        step = .planning(files.run { try $0.beginFetch(manifest, donor: donor.index) })
    }
    func end() { (manifest, missing, missingBytes) = (nil, [], 0) }
    /// The whole snapshot is here, with its files if it has any, and the superblock is about to name it.
    func finish() {
        if manifest == nil { files.isHealing = files.isDamaged }
        files.newest = manifest
        end()
    }

    /// The next blocks that are missing in a row. It is empty while no block can be taken.
    var wanted: Range<UInt64> { missing.last ?? 0..<0 }
    /// For the first of them; `nil` while it waits for the disk.
    var memory: UnsafeMutableRawBufferPointer? {
        wanted.isEmpty || writes.count == buffers.count ? nil : buffers[Int(counts.taken) % buffers.count].pages
    }

    /// Returns false if ``memory`` does not match the manifest.
    func takeBlock() -> Bool {
        let buffer = buffers[Int(counts.taken) % buffers.count]
        guard memory != nil, let block = manifest?.block(wanted.lowerBound), block.matches(buffer.start) else {
            return false
        }
        writes.append(files.run { try $0.write(block, buffer.first(block.bytes)) })
        let rest = missing.removeLast().dropFirst()
        if !rest.isEmpty { missing.append(rest) }
        (counts.taken, missingBytes, patientUntil) = (counts.taken + 1, missingBytes - UInt64(block.bytes), nil)
        return true
    }

    /// Takes what the other thread has done. Returns whether all files are durable.
    func isWhole() throws(StorageError) -> Bool {
        while let outcome = writes.first?.outcome {
            writes.removeFirst()
            counts.written += 1
            if counts.written > formerWrites { try Self.value(of: outcome) }
        }
        guard let manifest else { preconditionFailure("no files are being fetched") }
        guard !files.isDamaged || files.isHealing else {
            throw StorageError(.interrupted, "damage was found during the fetch")
        }
        switch step {
        case .planning(let job): if let outcome = job.outcome { plan(manifest, held: try Self.value(of: outcome)) }
        case .pulling: if missing.isEmpty, writes.isEmpty { step = .flushing(files.run { try $0.endFetch(manifest) }) }
        case .flushing(let job): return try job.outcome.map(Self.value) != nil
        }
        return false
    }

    private func plan(_ manifest: FileManifest, held: [Int]) {
        for (place, file) in manifest.files.enumerated().reversed() {
            let run = manifest.blocks(ofFile: place).dropFirst(held[place])
            missingBytes -= min(file.length, UInt64(held[place] * manifest.blockBytes))
            guard !run.isEmpty else { continue }
            missing.append(
                run.upperBound == missing.last?.lowerBound ? run.lowerBound..<missing.removeLast().upperBound : run)
        }
        step = .pulling
    }

    private static func value<Value>(of outcome: Result<Value, any Error>) throws(StorageError) -> Value {
        do { return try outcome.get() } catch { throw error as? StorageError ?? StorageError(.io, "\(error)") }
    }
}
