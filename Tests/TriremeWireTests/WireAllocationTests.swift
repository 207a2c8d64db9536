import CAllocations
import Testing
import TriremeWire

#if !DEBUG  // Loops allocate in a debug build.
    struct WireAllocationTests {
        private enum Command {
            case place(id: UInt64, side: Side, isHidden: Bool)
            case limit(Int32?)
            case name(String)
        }

        /// The least of several runs: a first use allocates, and threads may share a counter.
        private func allocations(_ body: () throws -> Void) rethrows -> UInt64? {
            trm_count_allocations()
            return try (0..<100).map { _ in
                let before = trm_thread_allocations()
                try body()
                return trm_thread_allocations() - before
            }.min()
        }

        @Test func aCommandOfPlainFieldsAllocatesNothing() throws {
            var buffer = WireBuffer()
            for command in [Command.place(id: 1, side: .sell, isHidden: true), .limit(3), .name("short")] {
                let count = try allocations {
                    let wire = try Wire<Command>()
                    wire.encode(command, into: &buffer)
                    _ = wire.value(from: buffer.bytes)
                }
                #expect(count == 0, "\(command)")
            }
        }

        @Test func aDigestAllocatesNothing() throws {
            let state = ["a key that is stored on the heap": [Command.limit(1), .name("b")], "c": []]
            #expect(try allocations { _ = try digest(state) } == 0)
        }
    }
#endif
