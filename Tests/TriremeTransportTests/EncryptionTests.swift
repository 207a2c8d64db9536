// What encrypted framing accepts and refuses, and which keys and nonces it uses.
#if Encryption
    import CAllocations
    import Testing
    import TriremeCore
    import TriremeEncryption
    import TriremeTransport

    @Suite struct EncryptionTests {
        let a = EncryptingMember(0)
        let b = EncryptingMember(1)
        let accepted = EncryptingMember.Result.control([1, 2, 3])

        @Test(arguments: Cipher.allCases, [576, 1_500, 65_535])
        func batchesArriveWholeAndShowNeitherPayloadNorChecksum(cipher: Cipher, mtuBytes: Int) {
            let pair = [0, 1].map { EncryptingMember($0, keyRing([secret(1, cipher: cipher)]), mtuBytes: mtuBytes) }
            meet(pair)
            for (sequence, bytes) in [64, 320, 384, 385, 1_344, 1_345, 2_560, 61_312].enumerated() {
                let batch = TestBatch(lane: 1, sequence: UInt64(sequence + 1), bytes: bytes)
                let datagrams = pair[1].datagrams(batch)
                #expect(datagrams.allSatisfy { $0.count <= mtuBytes - 28 })
                #expect(datagrams.map { pair[0].receive($0) }.last == .batch(batch.payload))
                #expect(Array(UnsafeRawBufferPointer(start: batch.pointer, count: bytes)) == batch.payload)
                let checksum = withUnsafeBytes(of: batch.descriptor.payloadChecksum) { Array($0) }
                #expect(!datagrams[0].prefix(256).contains(checksum) && !datagrams[0].contains(batch.payload[..<16]))
            }
        }

        @Test func everyChangedByteAndEveryCutIsRefusedAndLeavesTheOriginalItsPlace() {
            meet([a, b])
            let batches = [200, 1_400].map { b.datagrams(TestBatch(lane: 1, sequence: 1, bytes: $0)).last! }
            for original in [b.control(), b.greetings(now: 1 << 30)[0].datagram] + batches {
                for place in original.indices {
                    var changed = original
                    changed[place] ^= 1 << UInt8(place % 8)
                    for wrong in [changed] + (place == 0 ? [] : [Array(original[..<place])]) {
                        let result = a.receive(wrong, from: EncryptingMember.address(1))
                        if case .refused = result {} else { Issue.record("byte \(place): \(result)") }
                    }
                }
                if case .refused(let reason) = a.receive(original) { Issue.record("the original: \(reason)") }
                #expect(a.receive(original) == .refused(.replay))
            }
        }

        @Test func eachRefusalHasItsReason() {
            let early = b.control()
            #expect(a.receive(early) == .refused(.unknownStart))
            meet([a, b])
            #expect(a.receive(early) == .refused(.replay))
            #expect(a.receive(b.control(for: 0b100)) == .refused(.recipient))
            #expect(a.receive(EncryptingMember(1, keyRing([secret(2)])).control()) == .refused(.unknownKey))
            #expect(
                a.receive(EncryptingMember(1, keyRing([secret(1)], isRequired: false)).control())
                    == .refused(.plaintext))
            let wrong = EncryptingMember(1, keyRing([secret(1, fill: 9)]))
            #expect(a.receive(wrong.greetings(now: 1)[0].datagram) == .refused(.authentication) && a.answer == nil)
        }

        @Test func aRestartedReceiverRefusesAllThatWasRecorded() {
            let recorded = meet([a, b]) + [b.control()] + b.datagrams(TestBatch(lane: 1, sequence: 1, bytes: 64))
            let restarted = EncryptingMember(0)
            for round in 0..<2 {
                for datagram in recorded {
                    switch restarted.receive(datagram) {
                    case .refused, .greeting: break
                    case let result: Issue.record("round \(round): \(result)")
                    }
                }
                meet([restarted, b], milliseconds: 300)
            }
            #expect(restarted.receive(b.control()) == accepted)
        }

        @Test func twoStartsAreHeardSideBySideAndAForgottenOneCannotBeReplayedBackIn() {
            let recorded = meet([a, b]) + [b.control()]
            let later = (0..<4).map { _ in EncryptingMember(1) }
            for (index, start) in later.enumerated() { meet([a, start], milliseconds: UInt64(index + 1)) }
            for start in later { #expect(a.receive(start.control()) == accepted) }
            for datagram in recorded { #expect(a.receive(datagram) != accepted) }
        }

        @Test func aDatagramCountsOnlyFromTheAddressThatSentIt() {
            let copy = EncryptingMember(1, at: 99)
            meet([a, b])
            meet([a, copy], milliseconds: 300)
            let (message, other) = (b.control(), copy.control())
            #expect(a.receive(message, from: 99) == .refused(.address) && a.receive(message) == accepted)
            #expect(
                a.receive(other, from: EncryptingMember.address(1)) == .refused(.address)
                    && a.receive(other) == .unknownSender)
            // The member is greeted, though its copy was heard last.
            #expect(b.receive(a.greetings(now: 600_000_000)[0].datagram) == .greeting && b.answer == nil)
            // A second machine with this replica's name is noticed. Its own recorded probe is no such machine.
            #expect(a.receive(EncryptingMember(0, at: 99).control(kind: .probe)) == .unknownSender)
            #expect(a.receive(EncryptingMember(0).control(kind: .probe), from: 99) == .refused(.address))
        }

        @Test func aWholeIPv6AddressIsAuthenticated() {
            let (own, other) = (IPAddress(high: 1, middle: 0, low: 9), IPAddress(high: 2, middle: 0, low: 9))
            let greeting = EncryptingMember(1, at: own).greetings(now: 1)[0].datagram
            #expect(a.receive(greeting, from: other) == .refused(.authentication))
            #expect(a.receive(greeting, from: own) == .greeting)
        }

        @Test func aRecordedGreetingFromAnUnknownAddressIsAnsweredRarely() {
            let recorded = EncryptingMember(1, at: 99).greetings(now: 1)[0].datagram
            #expect((0..<100).count { _ in a.receive(recorded) == .greeting && a.answer != nil } == 1)
        }

        @Test func aCopyOfTheFirstMessageDoesNotDisplaceTheRestOfItsDatagram() {
            meet([a, b])
            let first = b.control()
            var datagram = first + b.control()
            a.receive(first)
            let used = datagram.withUnsafeMutableBytes {
                a.framing.receive($0, from: EncryptingMember.address(1), free: &a.free, counters: &a.counters).bytes
            }
            #expect(used == first.count)
        }

        /// Equal ciphertexts of equal bytes would mean that a key and a nonce were used twice.
        @Test func noKeyStreamRepeatsAcrossRestartsCopiesMembersGroupsAndClusters() {
            let fixed = KeyRing([secret(1)], isRequired: true) { Salt(low: 1, high: 2) }
            let other = DatagramCluster(low: Loopback.cluster.low, high: 1)
            let senders =
                (0..<20).map { _ in EncryptingMember(1) } + [EncryptingMember(0, fixed), EncryptingMember(1, fixed)]
                + [EncryptingMember(1, fixed, group: 8), EncryptingMember(1, fixed, cluster: other)]
            let zeros = [UInt8](repeating: 0, count: 16)
            var streams = senders.flatMap { sender in (0..<20).map { _ in sender.control(zeros).suffix(16) } }
            let ring = senders[0].ring
            // A secret that is removed and comes back.
            for (step, secrets) in [[secret(2)], [secret(1)]].enumerated() {
                #expect(ring.replace(by: secrets))
                _ = senders[0].greetings(now: UInt64(step + 1) << 30)
                streams += (0..<20).map { _ in senders[0].control(zeros).suffix(16) }
            }
            #expect(Set(streams).count == streams.count)
        }

        /// The expected bytes come from another library, so they also fix the format.
        @Test func aMessageHasTheDocumentedBytes() {
            let ring = KeyRing([secret(1)], isRequired: true) { Salt(low: 1, high: 2) }
            #expect(
                Hexadecimal.text(EncryptingMember(1, ring, firstCounter: 5 << 24 | 3).control())
                    == "54524d3114100101efcdab89674523011032547698badcfe0700010003000000ffff00000200000a0100000000000000"
                    + "02000000000000000300000500000000d478e5c48987b491c200ddc8bfd0674da22e63d99a7e9069d39eed")
        }

        @Test func messagesOvertakeEachOtherWhereAKeyIsUsedUp() {
            let sender = EncryptingMember(1, firstCounter: 1 << 24 - 10)
            meet([a, sender])
            let messages = (0..<20).map { _ in sender.control() }
            for index in [0, 19, 1, 18] + Array(2..<18) { #expect(a.receive(messages[index]) == accepted) }
            for message in messages { #expect(a.receive(message) == .refused(.replay)) }
        }

        @Test func theWindowAgreesWithASet() {
            var (random, window, seen, highest) = (
                CoreRandom(seed: 59), ReplayWindow(from: 100), Set<UInt64>(), UInt64(99)
            )
            for _ in 0..<20_000 {
                let span: UInt64 = [4, 70, 70, 300, 34_000][Int(random.below(5))]
                let counter =
                    (highest + random.below(span / 4 + 2) * (random.below(200) == 0 ? 9 : 1))
                    - min(highest, random.below(span))
                let isNew = counter >= 100 && !seen.contains(counter) && counter + ReplayWindow.reach > highest
                guard window.isNew(counter) == isNew else {
                    return #expect(Bool(false), "counter \(counter) below \(highest)")
                }
                guard isNew else { continue }
                window.accept(counter)
                seen.insert(counter)
                highest = max(highest, counter)
            }
            #expect(highest > 20 * ReplayWindow.reach)
        }

        @Test func aGoodOrForgedMessageAllocatesNothing() {
            meet([a, b])
            trm_count_allocations()
            let batch = TestBatch(lane: 1, sequence: 1, bytes: 1_000)
            let (header, payload, descriptor) = (b.memory + 4_096, batch.pointer, batch.descriptor)
            func pass(flipping bit: UInt8) -> UInt64 {
                let before = trm_thread_allocations()
                b.framing.write(descriptor, to: header)
                let frame = b.framing.encrypt(descriptor, header: header, payload: payload, for: .max, into: b.memory)
                frame.bytes[500] ^= bit
                _ = a.framing.receive(
                    frame.bytes, from: EncryptingMember.address(1), free: &a.free, counters: &a.counters)
                return trm_thread_allocations() &- before
            }
            _ = pass(flipping: 1) + pass(flipping: 0)
            // An unoptimized build allocates for its loops.
            #if !DEBUG
                #expect(pass(flipping: 0) == 0 && pass(flipping: 1) == 0)
            #endif
        }
    }

    @Suite struct KeyChangeTests {
        func members(_ secrets: [Secret], required: Set<Int> = [0, 1, 2]) -> [EncryptingMember] {
            (0..<3).map { EncryptingMember($0, keyRing(secrets, isRequired: required.contains($0))) }
        }
        func allHearEachOther(_ members: [EncryptingMember]) -> Bool {
            members.allSatisfy { to in
                members.allSatisfy { $0 === to || to.receive($0.control()) == .control([1, 2, 3]) }
            }
        }

        @Test func acceptEncryptsOnceAllHaveTheKeyOrOneRequiresIt() {
            let all = members([secret(1)], required: [])
            meet(Array(all[..<2]))
            #expect(all.map(\.inUse) == [0, 0, 0] && allHearEachOther(all))
            meet(all, milliseconds: 30)
            #expect(all.map(\.inUse) == [1, 1, 1] && allHearEachOther(all))
            let pair = Array(members([secret(1)], required: [0])[..<2])
            meet(pair)
            #expect(pair.map(\.inUse) == [1, 1] && allHearEachOther(pair))
        }

        @Test func nothingLowersRequire() {
            let all = members([secret(1)], required: [0])
            let plain = all[1].control()
            #expect(all[0].inUse == 1)
            meet(all)
            #expect(all[0].receive(plain) == .refused(.plaintext))
            meet([all[0]], milliseconds: 60_000)
            #expect(all[0].inUse == 1 && all[0].receive(plain) == .refused(.plaintext))
        }

        @Test func aRotationNeverPausesAndAnOldSecretEndsWithIt() {
            let all = members([secret(1)])
            meet(all)
            var time: UInt64 = 0
            for (secrets, expected) in [
                ([secret(1), secret(2, cipher: .chaCha)], [1, 1, 2]), ([secret(2, cipher: .chaCha)], [2, 2, 2]),
            ] {
                for member in all {
                    #expect(member.ring.replace(by: secrets))
                    for _ in 0..<2 {
                        time += 30
                        meet(all, milliseconds: time)
                        #expect(allHearEachOther(all))
                    }
                    #expect(all.map { Int($0.inUse) }.min() == expected[member.id])
                }
            }
            let removed = EncryptingMember(1)
            meet([all[0], removed], milliseconds: time + 30)
            #expect(all[0].receive(removed.control()) == .refused(.unknownKey))
        }

        @Test func aMemberThatIsDownHoldsNoRotationUpAndAWrongSecretIsNotUsed() {
            let all = members([secret(1)])
            meet(all)
            let up = Array(all[..<2])
            for member in up {
                #expect(member.ring.replace(by: [secret(1), secret(2), secret(3, fill: UInt8(member.id))]))
            }
            meet(up, milliseconds: 300)
            #expect(up.map(\.inUse) == [1, 1])
            meet(up, milliseconds: 3_200)
            #expect(up.map(\.inUse) == [2, 2] && allHearEachOther(up))
        }

        @Test func aMemberThatHasJustStoppedDoesNotAllowARemoval() {
            let all = members([secret(1), secret(2)])
            let behind = EncryptingMember(1)
            meet([all[0], behind, all[2]])
            for time in [700, 730] as [UInt64] { meet([all[0], behind], milliseconds: time) }
            #expect(!all[0].ring.replace(by: [secret(2)]))
            // Without any fresh confirmation the older ones still protect the replica.
            meet([all[0]], milliseconds: 2_000)
            #expect(!all[0].ring.replace(by: [secret(3)]))
        }

        @Test func theHolderOfTheOldSecretCannotBlockItsRemoval() {
            let all = members([secret(1), secret(2)])
            meet(all)
            meet([all[0], EncryptingMember(1), EncryptingMember(2)], milliseconds: 30)
            _ = all[0].greetings(now: 60_000_000)
            #expect(all[0].inUse == 1 && all[0].ring.replace(by: [secret(2)]))
        }

        @Test func aReplicaKeepsTheOnlySecretThatWorksAndTakesAnyWhileNoneDoes() {
            let all = members([secret(1)])
            let wrong = EncryptingMember(2, keyRing([secret(1, fill: 9)]))
            for time in [0, 30] as [UInt64] { meet([all[0], all[1], wrong], milliseconds: time) }
            #expect(!all[0].ring.replace(by: [secret(2)]) && !all[0].ring.replace(by: [secret(1, fill: 9)]))
            #expect(wrong.ring.replace(by: [secret(1)]))
            meet([all[0], all[1], wrong], milliseconds: 60)
            #expect(allHearEachOther([all[0], all[1], wrong]))
        }
    }

    @Suite struct EncryptedNetworkTests {
        @Test(arguments: [nil, 1_500], [false, true])
        func batchesAndControlMessagesCrossRealSockets(mtuBytes: Int?, unicastOnly: Bool) throws {
            let nodes = try Loopback.nodes(3) { options, _ in
                (options.keys, options.mtuBytes, options.unicastOnly) = (keyRing([secret(1)]), mtuBytes, unicastOnly)
            }
            try #require(
                turn(nodes, tick: true) {
                    nodes[1].network.probes.singly == 0 && nodes.allSatisfy { $0.network.counters.probeRepliesSent > 3 }
                })
            // More than there are buffers for encrypted copies.
            for sequence in 1...70 as ClosedRange<UInt32> {
                let batch = TestBatch(lane: 1, sequence: UInt64(sequence), bytes: sequence == 2 ? 61_312 : 64)
                for node in nodes { node.seen = [] }
                nodes[1].network.multicast(batch.descriptor, payload: batch.pointer, token: sequence)
                for body in [[7], [8]] as [[UInt8]] { body.withUnsafeBytes { nodes[1].network.multicast(.status, $0) } }
                try #require(
                    turn(nodes, tick: true) {
                        nodes[1].sentSeen.count == 1
                            && [0, 2].allSatisfy {
                                nodes[$0].batchesSeen.count == 1
                                    && nodes[$0].controlsSeen.contains(.control(.status, from: 1, body: [8]))
                            }
                    })
                guard case .batch(batch.descriptor, 1, _, batch.payload, true) = nodes[2].batchesSeen[0] else {
                    return #expect(Bool(false), "batch \(sequence) differs, or is not aligned")
                }
            }
            #expect(nodes.allSatisfy { $0.network.counters[.authentication] == 0 })
        }

        @Test func eachKindOfWrongKeyIsNamed() throws {
            let rings = [keyRing([secret(1)]), keyRing([secret(1, fill: 9)]), keyRing([secret(2)]), nil]
            let nodes = try Loopback.nodes(4) { options, me in options.keys = rings[me] }
            func troubles(_ node: Int) -> [KeyTrouble?] {
                (0..<4).map { nodes[node].network.keys(of: ReplicaID($0), isHeard: false).trouble }
            }
            let expected = [
                nil, KeyTrouble(.differs, secret: 1), KeyTrouble(.lacking, secret: 2),
                KeyTrouble(.plaintext, secret: 0),
            ]
            #expect(
                turn(nodes, tick: true) { troubles(0) == expected && troubles(3)[0] == KeyTrouble(.lacking, secret: 1) }
            )
        }
    }
#endif
