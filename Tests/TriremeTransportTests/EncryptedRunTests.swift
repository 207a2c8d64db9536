// Encrypted fragments that arrive joined: they are decrypted straight into their frame, under the same rules as one by one.
#if Encryption
    import Testing
    import TriremeCore
    import TriremeEncryption
    import TriremeTransport

    @Suite struct EncryptedRunTests {
        private struct Outcome: Equatable {
            var payloads: [[UInt8]] = []
            var accepted: Int = 0
            var calls: Int = 0
        }
        private let a = EncryptingMember(0)
        private let b = EncryptingMember(1)

        /// Hands the datagrams over in one buffer. Only the last one may be short.
        private func receive(_ datagrams: some Collection<[UInt8]>, at member: EncryptingMember) -> Outcome {
            var (all, outcome, size) = (Array(datagrams.joined()), Outcome(), datagrams.first!.count)
            all.withUnsafeMutableBytes { all in
                var offset = 0
                while offset < all.count {
                    let first = UnsafeMutableRawBufferPointer(rebasing: all[offset...].prefix(size))
                    let (message, bytes) = member.framing.receive(
                        first, joinedBytes: all.count - offset - first.count, from: EncryptingMember.address(1),
                        free: &member.free, counters: &member.counters)
                    (offset, outcome.calls) = (offset + bytes, outcome.calls + 1)
                    guard case .fragment(_, let whole, let run) = message else { continue }
                    outcome.accepted += run.packets
                    guard let (batch, buffer) = whole else { continue }
                    outcome.payloads.append(
                        Array(
                            UnsafeRawBufferPointer(start: buffer.address, count: batch.frameBytes)[
                                Limits.headerBytes...]))
                    member.free.push(buffer)
                }
            }
            return outcome
        }

        @Test(arguments: Cipher.allCases, [576, 1_500, 9_000]) func oneCallTakesAWholeBatch(
            cipher: Cipher, mtuBytes: Int
        ) {
            let pair = [0, 1].map { EncryptingMember($0, keyRing([secret(1, cipher: cipher)]), mtuBytes: mtuBytes) }
            meet(pair)
            for (sequence, bytes) in [20_000, 26_752, 61_312].enumerated() {
                let batch = TestBatch(lane: 1, sequence: UInt64(sequence + 1), bytes: bytes)
                let datagrams = pair[1].datagrams(batch)
                #expect(
                    receive(datagrams, at: pair[0])
                        == Outcome(payloads: [batch.payload], accepted: datagrams.count, calls: 1))
            }
        }

        @Test func aRunSpendsItsCountersAndTakesNoneThatIsSpent() {
            meet([a, b])
            let datagrams = b.datagrams(TestBatch(lane: 1, sequence: 1))
            #expect(receive(datagrams[3..<6], at: a).accepted == 3)
            #expect(datagrams[3..<6].allSatisfy { a.receive($0) == .refused(.replay) })
            // The only buffer goes to another batch, so the frame has room for those slices again.
            _ = receive(b.datagrams(TestBatch(lane: 1, sequence: 2))[..<2], at: a)
            #expect(receive(datagrams[..<8], at: a).accepted == 5)
        }

        @Test func aChangedByteCostsOnlyItsFragmentAndLeavesTheOriginalItsPlace() {
            meet([a, b])
            for (sequence, place) in (Array(0..<130) + [700, 1_471]).enumerated() {
                let batch = TestBatch(lane: 1, sequence: UInt64(sequence + 1), bytes: 6_000)
                var datagrams = b.datagrams(batch)
                let original = datagrams[2]
                datagrams[2][place] ^= 1 << UInt8(place % 8)
                let outcome = receive(datagrams, at: a)
                #expect(outcome.accepted == datagrams.count - 1 && outcome.payloads.isEmpty, "byte \(place)")
                #expect(a.receive(original) == .batch(batch.payload), "byte \(place)")
            }
        }

        /// Its counter follows, so only its decrypted header shows that it belongs elsewhere.
        @Test func theNextFrameIsNotTakenForTheRestOfThisOne() throws {
            meet([a, b])
            let transport = PacketTransport(me: ReplicaID(1), others: MemberSet([0]), seed: 1)
            let (large, small) = (
                TestBatch(lane: 1, sequence: 1), TestBatch(lane: 1, sequence: 2, bytes: 3 * 1_344 - 128)
            )
            var counted = TransportCounters()
            transport.add(large.descriptor, payload: large.pointer, token: 0, to: .group, counters: &counted)
            // The first window takes only the head of the large batch.
            let run = try #require(transport.nextRun(b.framing.slicing, isTurnOver: false, now: 1))
            var headers = [UInt8](repeating: 0, count: Framing.runHeaderBytes)
            let bytes = Array(b.framing.encrypt(run, headers: &headers, into: b.memory).bytes)
            let head = stride(from: 0, to: bytes.count, by: 1_472).map { Array(bytes[$0...].prefix(1_472)) }
            #expect(
                receive(head + b.datagrams(small), at: a)
                    == Outcome(payloads: [small.payload], accepted: run.packets + 3, calls: 2))
        }

        @Test func aRunGoesOnUnderTheNextKey() {
            let sender = EncryptingMember(1, firstCounter: 1 << 24 - 20)
            meet([a, sender])
            let batch = TestBatch(lane: 1, sequence: 1)
            #expect(
                receive(sender.datagrams(batch), at: a) == Outcome(payloads: [batch.payload], accepted: 46, calls: 2))
        }

        @Test func slicesInAnyRunsMakeTheSameFrame() {
            meet([a, b])
            var random = CoreRandom(seed: 1)
            for sequence in 1...40 as ClosedRange<UInt64> {
                let batch = TestBatch(lane: 1, sequence: sequence, bytes: 20 * 1_344 - 128)
                let (datagrams, repeated) = (b.datagrams(batch), b.datagrams(batch))
                let isLost = datagrams.map { _ in random.below(5) == 0 }
                let start = Int(random.below(20))
                let order = (Array(start..<20) + Array(0..<start)).filter { !isLost[$0] }
                var payloads = receive(order.map { datagrams[$0] }, at: a).payloads
                if payloads.isEmpty { payloads = receive(repeated, at: a).payloads }
                #expect(payloads == [batch.payload])
            }
        }
    }
#endif
