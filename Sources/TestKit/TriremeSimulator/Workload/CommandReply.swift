// What the simulated state machine answers to a command, and how that is encoded for the way through the gateway.

struct CommandReply {
    var output: UInt64
    var slot: UInt64
    /// The command's place among all executed commands.
    var number: Int
    /// Its batch's place in the ``Ledger``.
    var item: Int
}

extension CommandReply {
    private static let bytes = 32
    /// With the length before it.
    static let footprint = 4 + bytes

    init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count == Self.bytes else { return nil }
        output = bytes.loadUnaligned(as: UInt64.self)
        slot = bytes.loadUnaligned(fromByteOffset: 8, as: UInt64.self)
        number = bytes.loadUnaligned(fromByteOffset: 16, as: Int.self)
        item = bytes.loadUnaligned(fromByteOffset: 24, as: Int.self)
    }
    /// Writes ``footprint`` bytes, as a `ReplySink` takes them.
    func write(to memory: UnsafeMutableRawPointer) {
        memory.storeBytes(of: UInt32(Self.bytes).littleEndian, as: UInt32.self)
        memory.storeBytes(of: output, toByteOffset: 4, as: UInt64.self)
        memory.storeBytes(of: slot, toByteOffset: 12, as: UInt64.self)
        memory.storeBytes(of: number, toByteOffset: 20, as: Int.self)
        memory.storeBytes(of: item, toByteOffset: 28, as: Int.self)
    }
}
