// Generated commands or queries that wait for a client to take them. The thread of that client.
import Trireme

/// What the load needs of a client: in a thread, in the reactor, or remote.
protocol CommandSink: ~Copyable {
    mutating func submit(_ commands: UnsafeRawBufferPointer, each length: Int, tag: UInt64) throws(TriremeError) -> Int
    mutating func submit(_ command: UnsafeRawBufferPointer, tag: UInt64) throws(TriremeError)
}

extension Client: CommandSink {}
extension AgentClient: CommandSink {
    mutating func submit(_ command: UnsafeRawBufferPointer, tag: UInt64) throws(TriremeError) {
        try submit(command, id: nil, tag: tag)
    }
}

/// A source writes each command once, so those that a client refuses stay here.
struct StagedCommands: ~Copyable {
    private static var bytes: Int { 65_536 }

    private let source: any LoadSource
    private let together: Int
    private let memory: UnsafeMutableRawPointer = .allocate(byteCount: bytes, alignment: 64)
    private var offset: Int = 0
    private var left: Int = 0

    init(_ source: any LoadSource, together: Int) { (self.source, self.together) = (source, together) }
    deinit { memory.deallocate() }

    /// Returns how many are ready.
    mutating func prepare() -> Int {
        guard left == 0 else { return left }
        (offset, left) = (0, min(together, source.count(fitting: Self.bytes)))
        _ = source.fill(memory, count: left)
        return left
    }

    /// Returns how many the client took. It throws only if that is none.
    mutating func submit(_ count: Int, to client: inout some CommandSink & ~Copyable, tag: UInt64) throws(TriremeError)
        -> Int
    {
        try offer(count) { (commands, length) throws(TriremeError) in
            try client.submit(commands, each: length, tag: tag)
        } singly: { (command, place) throws(TriremeError) in
            try client.submit(command, tag: tag + place)
        }
    }

    /// The same for queries, which have headers and one length.
    mutating func submitReads(_ count: Int, to client: inout AgentClient) throws(TriremeError) -> Int {
        let length = Int(memory.loadUnaligned(fromByteOffset: offset, as: UInt32.self).littleEndian)
        let (stride, header) = (CommandLayout.footprint(length), CommandLayout.headerBytes)
        let queries = UnsafeRawBufferPointer(start: memory + offset + header, count: count * stride - header)
        let taken = try client.submitReads(queries, each: length, stride: stride, tag: 0)
        (offset, left) = (offset + taken * stride, left - taken)
        return taken
    }

    /// The same for other ways to submit: `evenly` gets commands of one length, and `singly` those with headers.
    @inline(__always) mutating func offer(
        _ count: Int, evenly: (UnsafeRawBufferPointer, _ length: Int) throws(TriremeError) -> Int,
        singly: (UnsafeRawBufferPointer, _ place: UInt64) throws(TriremeError) -> Void
    ) throws(TriremeError) -> Int {
        assert(count <= left, "more commands than were prepared")
        guard case let stride = source.stride, stride > 0 else { return try offer(count, singly: singly) }
        let taken = try evenly(UnsafeRawBufferPointer(start: memory + offset, count: count * stride), stride)
        (offset, left) = (offset + taken * stride, left - taken)
        return taken
    }

    @inline(__always) mutating func offer(
        _ count: Int, singly: (UnsafeRawBufferPointer, _ place: UInt64) throws(TriremeError) -> Void
    ) throws(TriremeError) -> Int {
        for place in 0..<count {
            let length = Int(memory.loadUnaligned(fromByteOffset: offset, as: UInt32.self).littleEndian)
            do {
                try singly(
                    UnsafeRawBufferPointer(start: memory + offset + CommandLayout.headerBytes, count: length),
                    UInt64(place))
            } catch {
                guard place > 0 else { throw error }
                return place
            }
            (offset, left) = (offset + CommandLayout.footprint(length), left - 1)
        }
        return count
    }
}
