// Page-aligned buffers of a batch's size, which the log and the transport borrow. The reactor's thread.
import CTrireme
import TriremeCore

struct FramePool: ~Copyable {
    /// What follows a frame's header.
    static let payloadBytes: Int = Limits.batchBytesMaximum - Limits.headerBytes
    /// The transport also uses the page before each frame.
    private static let stride: Int = Limits.pageBytes + Limits.batchBytesMaximum

    private let memory: UnsafeMutableRawPointer
    private let count: Int
    private var free: [UInt32]

    init(count: Int) {
        memory = .allocate(byteCount: count * Self.stride, alignment: Limits.pageBytes)
        (self.count, free) = (count, Array(0..<UInt32(count)))
    }
    deinit { memory.deallocate() }

    var usedCount: Int { count - free.count }
    var isEmpty: Bool { free.isEmpty }
    subscript(number: UInt32) -> UnsafeMutableRawPointer { memory + Int(number) * Self.stride + Limits.pageBytes }
    func payload(_ number: UInt32) -> UnsafeMutableRawPointer { self[number] + Limits.headerBytes }

    mutating func take() -> UInt32? { free.popLast() }
    mutating func giveBack(_ number: UInt32) {
        precondition(free.count < count, "a frame came back twice")
        free.append(number)
    }

    /// The log and the transport carry opaque bytes as a batch of one command.
    func descriptor(_ number: UInt32, bytes: Int, lane: ReplicaID, _ generation: Generation, sequence: UInt64)
        -> BatchDescriptor
    {
        BatchDescriptor(
            lane: lane, generation: generation, sequence: sequence, payloadBytes: UInt32(bytes),
            payloadChecksum: trm_crc32c(0, payload(number), bytes), count: 1, stride: 0, digest: 0)
    }
}
