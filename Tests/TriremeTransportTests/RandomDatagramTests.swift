// Datagrams with a right prefix and right checksums, and anything behind it: nothing traps, and what is taken lies within the
// bounds that whoever reads it counts on.
import CTrireme
import Testing
import TriremeCore
import TriremeTransport

@Suite struct RandomDatagramTests {
    /// Numbers near the ends of ranges, since most others are refused at once.
    struct Numbers {
        var state: UInt64
        mutating func next() -> UInt64 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return state >> 33
        }
        mutating func word() -> UInt32 {
            switch next() % 6 {
            case 0: 0
            case 1: .max &- UInt32(next() % 3)
            case 2: UInt32(truncatingIfNeeded: next() << 8)
            case 3: 1 << UInt32(next() % 32)
            default: UInt32(next() % 20) * 16
            }
        }
    }

    /// The seed is the argument: a run that ends here names it.
    @Test(arguments: 1...8 as ClosedRange<UInt64>) func whatIsTakenIsWithinItsBounds(seed: UInt64) {
        var numbers = Numbers(state: seed)
        var parts = Workshop(buffers: 8)
        var probes = ProbeState(me: ReplicaID(0), members: 0b111, boot: 0, now: 0)
        var taken = (batches: 0, fragments: 0, answers: 0)
        for step in 1...20_000 as ClosedRange<UInt64> {
            let kind = UInt8([1, 1, 2, 2, 3, 4, 5, 16][Int(numbers.next() % 8)])
            let header = kind == 1 ? 128 : kind == 2 ? 64 : 40
            let body = [0, 16, 24, 32, 64, 120, 192][Int(numbers.next() % 7)]
            var bytes = HeaderTests.control([UInt8](repeating: 0, count: header - 40 + body))
            let count = bytes.count
            bytes[5] = kind
            bytes[7] = [0, 1, 2, 3, 5, 14, 15, 16][Int(numbers.next() % 8)]
            bytes.withUnsafeMutableBytes { bytes in
                for offset in stride(from: 40, to: count, by: 4) {
                    bytes.storeBytes(of: numbers.word(), toByteOffset: offset, as: UInt32.self)
                }
                let base = bytes.baseAddress!
                base.store(UInt32(body), at: 28)
                base.store(UInt32(0), at: 32)
                if kind == 1 { base.store(trm_crc32c(0, base + 128, body), at: 36) }
                DatagramHeader.seal(base, count: DatagramHeader.checkedBytes(of: kind, in: count))
                switch HeaderTests.verifier.verify(base, count: count) {
                case .refused: break
                case .batch(let batch, _):
                    taken.batches += 1
                    #expect(batch.lane.index < 3 || batch.lane.index == Limits.snapshotLane)
                    let packed = batch.commandStride * Int(batch.count)
                    if batch.isCompressed {
                        // Its count is checked when it is expanded.
                        #expect(body > BatchForm.compressedHeaderBytes)
                    } else {
                        #expect(batch.form == .plain ? batch.stride == 0 || packed == body : packed < body)
                    }
                case .fragment(let fragment, _):
                    taken.fragments += 1
                    #expect(fragment.lane.index < 3 || fragment.lane.index == Limits.snapshotLane)
                    #expect(fragment.offset + fragment.sliceBytes <= fragment.frameBytes)
                    let whole = parts.assembler.accept(
                        fragment, slice: base + 64, free: &parts.free, counters: &parts.counters)
                    if let whole { parts.free.push(whole.buffer) }
                case .control(_, let from, let length):
                    let body = UnsafeRawBufferPointer(start: base + 40, count: length)
                    if let probe = Probe(reading: body.bytes) { probes.received(probe, from: from, now: step) }
                    if let reply = ProbeReply(reading: body.bytes) { probes.received(reply, from: from, now: step) }
                    taken.answers += 1
                }
            }
        }
        #expect(taken.batches > 100 && taken.fragments > 100 && taken.answers > 100, "\(taken)")
    }
}
