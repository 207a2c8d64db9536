// Decodes a service's next commands, and shows them to it so that it can prefetch their entries. The thread that executes the partition.
import TriremeStateMachine
import TriremeWire

/// It also pays without a prefetch. A value that was just stored in small pieces is slow to load in large ones.
@usableFromInline final class Lookahead<Service: ReplicatedService> {
    /// The entries of so many commands stay in the first-level cache until those execute.
    @inlinable static var commands: Int { 16 }

    @usableFromInline let wire: Wire<Service.Command>
    @usableFromInline let memory: UnsafeMutableRawPointer
    /// One bit for each place of the memory that holds a command.
    @usableFromInline @exclusivity(unchecked) var held: UInt32 = 0
    @usableFromInline @exclusivity(unchecked) var queue: PrefetchQueue = PrefetchQueue()
    /// Takes the place of the service's hook, if that is the default one.
    @usableFromInline let predictor: KeyPredictor?

    init(_ wires: ServiceWires<Service>) {
        (wire, predictor) = (wires.command, KeyPredictor(wires.command, wires.state))
        memory = .allocate(byteCount: Self.commands * Wire<Service.Command>.roomBytes, alignment: 16)
    }
    deinit { memory.deallocate() }

    @inlinable @inline(__always) var pays: Bool {
        !queue.isDeclined || predictor != nil || _isPOD(Service.Command.self) && !wire.isBitwise
    }

    @inlinable @inline(__always) func room(_ place: Int) -> UnsafeMutablePointer<Service.Command> {
        (memory + place &* Wire<Service.Command>.roomBytes).assumingMemoryBound(to: Service.Command.self)
    }

    /// - Parameter count: the commands that are left by the batch's header. A malformed payload may have more, which nobody executes.
    @inlinable @inline(__always) func decode(_ next: CommandBatch.Commands, count: Int, allowedBy grammar: Grammar?) {
        assert(held == 0, "a decoded command was not executed")
        var ahead = next
        for place in 0..<min(count, Self.commands) {
            guard let bytes = ahead.next() else { return }
            if bytes.withUnsafeBytes({
                grammar?.allows($0) != false && !wire.isRefused(ordered: $0) && wire.initialize(room(place), from: $0)
            }) {
                held |= 1 &<< place
            }
        }
    }

    /// - Parameter service: it does not change. The compiler would copy a borrowed one for each call.
    @inlinable @inline(__always) func prefetch(for service: inout Service) {
        guard !queue.isDeclined else { return withUnsafeMutablePointer(to: &service) { predict(for: $0) } }
        withUnsafeMutablePointer(to: &queue) { queue in
            for place in 0..<Self.commands where held & 1 &<< place != 0 {
                service.prefetch(room(place).pointee, with: Prefetcher(queue))
            }
            queue.pointee.run()
        }
    }

    @inlinable @inline(__always) func predict(for service: UnsafeRawPointer) {
        guard let predictor, held != 0 else { return }
        if predictor.beginRound(for: service) {
            for place in 0..<Self.commands where held & 1 &<< place != 0 { predictor.watch(room(place), for: service) }
        }
        guard predictor.predicts else { return }
        for place in 0..<Self.commands where held & 1 &<< place != 0 {
            predictor.prefetch(room(place), for: service, in: &queue)
        }
        queue.run()
    }

    /// Returns whether the place has a command, which the caller then has to move out.
    @inlinable @inline(__always) func release(_ place: Int) -> Bool {
        defer { held &= ~(1 &<< place) }
        return held & 1 &<< place != 0
    }
}
