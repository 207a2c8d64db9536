// How far a start has got. It reads the log first and then the state, which takes minutes where that is large and the disk busy.

public struct StartProgress: Sendable, Equatable {
    /// Bytes of the log, or of the snapshot once ``snapshotBytes`` says how long that is.
    public var readBytes: UInt64
    public var snapshotBytes: UInt64

    public init(readBytes: UInt64, snapshotBytes: UInt64) {
        self.readBytes = readBytes
        self.snapshotBytes = snapshotBytes
    }
}
