// Reads long runs of fragments straight into their frames, so that a batch is not copied a second time. The reactor's thread.
import CTrireme
import Glibc
import TriremeCore

/// The ring fills buffers before anybody knows what they hold. This looks at the first header of the datagrams that the kernel has joined (GRO), and
/// then has the kernel put each slice into its place. That takes two system calls, so it replaces the ring only while the runs are long.
struct DirectReceiver: ~Copyable {
    /// The two system calls take about as long as a copy of so many bytes.
    private static var costBytes: Int { 8_192 }
    /// It takes over once it would have saved so much, and hands back once it has lost as much.
    private static var creditMaximum: Int { 64 * costBytes }
    /// Reads before the rest of the turn goes on: as many as the ring has buffers.
    private static var readsPerTurn: Int { 32 }
    private static var headerBytes: Int { WireFormat.fragmentHeaderBytes }
    private static var scratchBytes: Int { 65_536 }

    private let ring: OpaquePointer
    private let role: Sockets.Role
    private let descriptor: Int32
    private let file: UInt32
    /// Holds the datagrams as they came. A run that is placed leaves only its headers here.
    private let scratch: UnsafeMutableRawPointer = .allocate(byteCount: scratchBytes, alignment: Limits.pageBytes)
    private let pieces: UnsafeMutablePointer<iovec> = .allocate(capacity: 2 * FragmentPlan.segmentsMaximum)
    private var credit: Int = 0
    private var readsLeft: Int = readsPerTurn
    /// The ring will tell when the socket has a datagram.
    private var isWaiting: Bool = false

    init(_ role: Sockets.Role, of sockets: borrowing Sockets, ring: OpaquePointer, firstFile: UInt32) {
        (self.ring, self.role, descriptor, file) = (ring, role, sockets[role], firstFile + UInt32(role.rawValue))
    }
    deinit {
        scratch.deallocate()
        pieces.deallocate()
    }

    /// Whether the last read has used up this turn's share, so datagrams may come faster than they are taken.
    var isBacklogged: Bool { readsLeft == 0 && !isWaiting }

    /// Takes note of what the ring has received, and stops the ring once reading directly pays.
    mutating func note(_ open: OpenBuffer, of receiver: inout ReceiveRing) {
        let isRun = open.rest > open.segmentBytes && FragmentHeader.isPlain(UnsafeRawBufferPointer(open.datagram).bytes)
        account(savedBytes: isRun ? open.rest : 0, &receiver)
    }
    private mutating func account(savedBytes: Int, _ receiver: inout ReceiveRing) {
        credit = max(0, min(credit + savedBytes - Self.costBytes, Self.creditMaximum))
        if credit == Self.creditMaximum { receiver.stop() }
        if credit == 0, receiver.isStopping { handBack(to: &receiver) }
    }
    private mutating func handBack(to receiver: inout ReceiveRing) {
        (credit, readsLeft) = (0, Self.readsPerTurn)
        receiver.resume()
    }

    mutating func completed(_ completion: trm_completion) {
        (isWaiting, readsLeft) = (false, Self.readsPerTurn)
        // An error that persists would keep the reactor spinning, so the ring takes over.
        if completion.result < 0 { credit = 0 }
    }

    /// The next datagrams, if the ring has stopped and all that it has received is done. They are valid until the next call.
    mutating func read(
        after receiver: inout ReceiveRing, framing: inout Framing, free: inout BufferStack,
        counters: inout TransportCounters
    ) -> OpenBuffer? {
        guard receiver.isStopped, !isWaiting else { return nil }
        var next = trm_received()
        pieces[0] = iovec(iov_base: scratch, iov_len: Self.headerBytes)
        var result = readsLeft > 0 ? receive(pieces: 1, peeks: true, &next, &counters) : -EAGAIN
        if result == 0 {
            readsLeft -= 1
            let peeked = OpenBuffer(next, at: scratch, role: role, number: -1)
            let place = place(for: peeked, framing: &framing, free: &free, counters: &counters)
            result = receive(pieces: describe(peeked, slicesAt: place), peeks: false, &next, &counters)
            if result == 0 {
                var open = OpenBuffer(next, at: scratch, role: role, number: -1)
                if next.truncated || open.rest == 0
                    || (open.rest, open.segmentBytes) != (peeked.rest, peeked.segmentBytes)
                {
                    counters[.length] &+= 1
                    open.rest = 0
                } else if let place {
                    open.isPlaced = continues(open)
                    if !open.isPlaced { restore(open, from: place) }
                }
                account(savedBytes: open.isPlaced ? open.rest : 0, &receiver)
                return open
            }
        }
        if result != -EAGAIN { counters.receiveErrors &+= 1 }
        let token = TransportToken.make(.readable, role.rawValue, file: file)
        isWaiting = result == -EAGAIN && credit > 0 && trm_ring_await_datagram(ring, file, token) == 0
        if !isWaiting { handBack(to: &receiver) }
        return nil
    }

    private func receive(
        pieces count: Int, peeks: Bool, _ next: inout trm_received, _ counters: inout TransportCounters
    ) -> Int32 {
        counters.directReceives &+= 1
        return trm_receive_now(descriptor, pieces, UInt32(count), peeks, &next)
    }

    private func place(
        for run: OpenBuffer, framing: inout Framing, free: inout BufferStack, counters: inout TransportCounters
    ) -> UnsafeMutableRawPointer? {
        let count = (run.rest + run.segmentBytes - 1) / run.segmentBytes
        guard run.rest <= Self.scratchBytes, count <= FragmentPlan.segmentsMaximum,
            run.rest - (count - 1) * run.segmentBytes > Self.headerBytes
        else { return nil }
        return framing.place(
            forRun: run.datagram, bytes: run.rest - count * Self.headerBytes, from: run.source, free: &free,
            counters: &counters)
    }

    /// Calls `body` with each datagram of a run, and the offset of its slice from the first one.
    private func forEachDatagram(of run: OpenBuffer, _ body: (UnsafeMutableRawBufferPointer, _ offset: Int) -> Void) {
        var (rest, offset) = (run, 0)
        while rest.rest > 0 {
            let datagram = rest.datagram
            body(datagram, offset)
            offset += datagram.count - Self.headerBytes
            rest.pass(datagram.count)
        }
    }

    /// Fills ``pieces``, and returns how many they are.
    private func describe(_ run: OpenBuffer, slicesAt place: UnsafeMutableRawPointer?) -> Int {
        guard let place else {
            pieces[0] = iovec(iov_base: scratch, iov_len: Self.scratchBytes)
            return 1
        }
        var count = 0
        forEachDatagram(of: run) { datagram, offset in
            pieces[count] = iovec(iov_base: datagram.baseAddress, iov_len: Self.headerBytes)
            pieces[count + 1] = iovec(iov_base: place + offset, iov_len: datagram.count - Self.headerBytes)
            count += 2
        }
        return count
    }

    /// Whether each datagram continues the one before. The kernel also joins datagrams across a loss, and those of two frames.
    private func continues(_ run: OpenBuffer) -> Bool {
        let first = FragmentHeader(reading: UnsafeRawBufferPointer(run.datagram).bytes)
        var isUnbroken = true
        forEachDatagram(of: run) { datagram, offset in
            let bytes = UnsafeRawBufferPointer(datagram)
            var expected = first
            (expected.offset, expected.sliceBytes) = (first.offset + offset, bytes.count - Self.headerBytes)
            let found = FragmentHeader(reading: bytes.bytes)
            expected.tag = found.tag
            if !FragmentHeader.isPlain(bytes.bytes) || found != expected {
                isUnbroken = false
            }
        }
        return isUnbroken
    }

    /// Copies the slices back after their headers.
    private func restore(_ run: OpenBuffer, from place: UnsafeRawPointer) {
        forEachDatagram(of: run) { datagram, offset in
            (datagram.baseAddress! + Self.headerBytes).copyMemory(
                from: place + offset, byteCount: datagram.count - Self.headerBytes)
        }
    }
}
