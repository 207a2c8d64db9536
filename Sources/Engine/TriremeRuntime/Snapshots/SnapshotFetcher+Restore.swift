// A fetched snapshot goes from the file into the state machine (PROTOCOL §8).
import TriremeCore
import TriremeStorage

extension SnapshotFetcher {
    /// Bytes that the state machine takes in one turn.
    private static var restoredBytesPerTurn: Int { 128 << 10 }

    /// Each turn in which ``phase`` is `restoring`: one read, or one piece. Returns a warning for the log, if there is one.
    mutating func restore<Device: StorageDevice & ~Copyable>(
        into application: any Application, log: inout Log<Device>
    ) throws(EngineFailure) -> String? {
        guard !isReading else { return nil }
        guard !isChecking else { return try check(application) }
        guard isLoaded else {
            guard restored < file.blocks else {
                return try feed(UnsafeRawBufferPointer(start: nil, count: 0), isLast: true, application)
            }
            read(restored, into: memory, &log)
            return nil
        }
        let content = file.contentBytes(restored)
        let bytes = min(Self.restoredBytesPerTurn, content - restoredBytes)
        let piece = UnsafeRawBufferPointer(start: memory + SnapshotBlock.headerBytes + restoredBytes, count: bytes)
        restoredBytes += bytes
        doneBytes += UInt64(bytes)
        let isWhole = restoredBytes == content
        if isWhole {
            isLoaded = false
            restoredBytes = 0
            restored += 1
        }
        return try feed(piece, isLast: isWhole && restored == file.blocks, application)
    }
    private mutating func feed(
        _ piece: UnsafeRawBufferPointer, isLast: Bool, _ application: any Application
    ) throws(EngineFailure) -> String? {
        try taking { try application.restore(piece, isLast: isLast) }
        return isLast ? try check(application) : nil
    }
    private mutating func check(_ application: any Application) throws(EngineFailure) -> String? {
        var warning: String?
        if let written = file.digest, !(application is NoState) {
            isChecking = true
            guard let restored = application.restoredDigest() else { return nil }
            warning = try RestoreCheck(acceptsLoss: settings.acceptsLossyRestore).check(
                restored: restored, written: written, slot: file.name.slot)
        }
        endRestore()
        return warning
    }
    /// Calls the state machine; what it throws ends the replica.
    func taking(_ body: () throws -> Void) throws(EngineFailure) {
        do {
            try body()
        } catch {
            throw EngineFailure("the state machine could not restore the snapshot of slot \(file.name.slot): \(error)")
        }
    }

    /// A block was read for the state machine.
    mutating func loaded<Device: StorageDevice & ~Copyable>(ok: Bool, _ log: borrowing Log<Device>)
        throws(EngineFailure)
    {
        guard ok, log.content(ofBlock: restored, of: file, in: memory) != nil else {
            throw EngineFailure(
                "the snapshot of slot \(file.name.slot), which was just fetched, can no longer be read whole; the "
                    + "disk is losing data: check it (dmesg, smartctl) before you start this replica again")
        }
        isLoaded = true
    }
}
