// Shows a service its next commands, so that it can prefetch their entries. The thread that executes the partition.
import TriremeStateMachine
import TriremeWire

@usableFromInline final class Lookahead<Service: ReplicatedService> {
    /// The entries of so many commands stay in the first-level cache until those execute.
    @inlinable static var commands: Int { 8 }

    @usableFromInline let wire: Wire<Service.Command>
    /// Holds the decoded commands between the two passes.
    @usableFromInline let memory: UnsafeMutableRawPointer
    /// False once the service's `prefetch` has turned out to be the default.
    @usableFromInline @exclusivity(unchecked) var isWanted: Bool = true

    init(_ wire: Wire<Service.Command>) {
        self.wire = wire
        memory = .allocate(byteCount: Self.commands * Wire<Service.Command>.roomBytes, alignment: 16)
    }
    deinit { memory.deallocate() }

    /// - Parameter service: it does not change. The compiler would copy a borrowed one for each call, and each retain waits for the loads.
    @inlinable @inline(__always) func prefetch(_ next: CommandBatch.Commands, for service: inout Service) {
        let (wire, memory, room) = (wire, memory, Wire<Service.Command>.roomBytes)
        var ahead = next
        var (count, isWanted) = (0, true)
        for _ in 0..<Self.commands {
            guard let bytes = ahead.next() else { break }
            if bytes.withUnsafeBytes({ wire.initialize(memory + count * room, from: $0) }) { count += 1 }
        }
        withUnsafeMutablePointer(to: &isWanted) { isWanted in
            for pass in 0..<2 {
                for index in 0..<count {
                    let command = (memory + index * room).assumingMemoryBound(to: Service.Command.self)
                    service.prefetch(command.pointee, with: Prefetcher(wantsEntries: pass == 1, isWanted: isWanted))
                    if pass == 1 { command.deinitialize(count: 1) }
                }
            }
        }
        self.isWanted = isWanted
    }
}
