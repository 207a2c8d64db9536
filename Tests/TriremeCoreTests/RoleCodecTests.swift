// Members entries with roles, and messages with more lanes than founders: seeded values come back as they were, and garbage never traps.
import Testing
import TriremeCore

@testable import CoreCluster

extension CoreRandom {
    fileprivate mutating func within(_ range: ClosedRange<Int>) -> Int {
        range.lowerBound + Int(below(UInt64(range.count)))
    }
    fileprivate mutating func set(_ width: Int) -> MemberSet { MemberSet(bits: UInt16(below(1 << width))) }
    fileprivate mutating func generation() -> Generation { Generation(rawValue: next() | 1) }
    fileprivate mutating func position() -> Position { Position(generation(), next() | 1, digest: next()) }

    fileprivate mutating func rule(_ n: Int, depth: Int = 2) -> QuorumRule {
        switch below(depth == 0 ? 2 : 3) {
        case 0: .atLeast(within(0...n), of: set(n))
        case 1: .weight(within(0...300), of: (0..<n).map { _ in within(0...200) })
        default: .some(within(1...2), of: (0..<within(0...3)).map { _ in rule(n, depth: depth - 1) })
        }
    }
    /// It need not be safe.
    fileprivate mutating func plan(_ n: Int) -> QuorumPlan {
        guard below(4) > 0 else { return .sizes(phase1: within(0...n), classic: within(0...n), fast: within(0...n)) }
        return .rules(phase1: below(2) == 0 ? nil : rule(n), classic: rule(n), fast: below(2) == 0 ? nil : rule(n))
    }
    /// Any steps from three founders on.
    fileprivate mutating func members() -> Membership {
        var shape = Shape.three
        for _ in 0..<within(1...40) {
            let (member, role) = (within(0...14), SeatRole.allCases[within(0...3)])
            shape = (try? shape.adding(member, as: role)) ?? (try? shape.assigning(role, to: member)) ?? shape
        }
        if let code = try? QuorumCode(plan(shape.acceptors.count)) {
            shape = (try? shape.applying(.quorums(code, of: shape))) ?? shape
        }
        var members = shape.inEpoch(2)
        for member in set(within(1...15)) {
            members.seats[member.index] = Seat(
                since: generation(), address: IPAddress(v4: UInt32(truncatingIfNeeded: next())))
        }
        return members
    }
    /// Its last lane is not empty.
    fileprivate mutating func cut(_ width: Int) -> Cut {
        var cut = Cut(epoch: 1)
        cut.timestamp = next()
        for lane in 0..<width where lane == width - 1 || below(3) > 0 { cut[lane] = position() }
        return cut
    }
    fileprivate mutating func status(_ width: Int) -> StatusMessage {
        var status = StatusMessage()
        (status.number, status.width) = (StatusNumber(generation(), next() >> 1), width)
        status.knows = Versions(level: Versions.newestLevel, machine: 7, compresses: below(2) == 0)
        for lane in 0..<width {
            (status.received[lane], status.durable[lane]) = (position(), position())
            (status.released[lane], status.echoes[lane]) = (next(), StatusNumber(generation(), next()))
        }
        return status
    }
}

@Suite struct RoleCodecTests {
    private func bytes(_ fill: (inout WireWriter) -> Void) -> [UInt8] {
        Packet.bytes(fill)
    }
    private func entry(_ bytes: [UInt8], founders: Int) -> Entry? {
        bytes.withUnsafeBytes {
            var reader = WireReader($0)
            let entry = reader.takeEntry(members: founders)
            return reader.isComplete ? entry : nil
        }
    }

    @Test func entriesKeepWholeIPv6Addresses() throws {
        var random = CoreRandom(seed: 2)
        for _ in 0..<200 {
            var members = random.members()
            let seat = random.within(0...14)
            members.seats[seat].address = IPAddress(high: random.next(), middle: 0xFFFF, low: 1)
            let (sent, written) = (Entry(members), bytes { $0.put(Entry(members), members: 3) })
            #expect(entry(written, founders: 3)?.membership(at: members.slot) == members)
            #expect(written.count == WireWriter.bytes(of: sent, members: 3))
            members.seats[seat].address.high ^= 1 << random.below(64)
            #expect(Entry(members) != sent && Entry(members).hash62 != sent.hash62)
        }
    }

    @Test(arguments: [IPAddress.loopback(v6: true), IPAddress(high: .max, middle: 7, low: 9), 0x0A00_0001])
    func requestsKeepTheirAddress(address: IPAddress) {
        let member = ReplicaID(14)
        for request in [
            MemberRequest.seat(SeatChange(member, address: address)),
            .shape(.add(member, as: .voter, at: address, to: .three)),
        ] {
            let written = bytes { request.encode(epoch: 3, into: &$0) }
            #expect(written.withUnsafeBytes { MemberRequest.decode($0, epoch: 3) } == request)
        }
    }

    /// Runs a check with every number of founders and every width.
    private func forEachWidth(_ check: (_ founders: Int, _ width: Int, inout CoreRandom) throws -> Void) rethrows {
        var random = CoreRandom(seed: 1)
        for founders in 1...Limits.members {
            for width in founders...Limits.members { try check(founders, width, &random) }
        }
    }
    /// Fifteen members, and rules that take all the room.
    private func largestMembers() throws -> Membership {
        let weights = QuorumRule.weight(Limits.quorumWeight, of: Array(repeating: Limits.quorumWeight, count: 15))
        let rest = QuorumRule.weight(1, of: Array(repeating: 1, count: 16))
        let code = try QuorumCode(.rules(phase1: weights, classic: weights, fast: rest))
        let shape = try Shape.three.with(.learner, 14)
        let members = try shape.applying(.quorums(code, of: shape)).inEpoch(9)
        #expect(WireWriter.bytes(of: members, members: 3) == 6 + 12 * 15 + 12 + QuorumCode.capacity)
        return members
    }

    // MARK: Quorums

    @Test func aPlanThatFitsComesBack() {
        var random = CoreRandom(seed: 1)
        let plans = (0..<500).map { _ in random.plan(random.within(1...15)) }
        let fitting = plans.compactMap { plan in (try? QuorumCode(plan)).map { (plan, $0) } }
        #expect(fitting.count > 300 && fitting.count < plans.count)
        for (plan, code) in fitting { #expect(code.plan == plan && code != .founding) }
        #expect(QuorumCode.founding.plan == nil)
    }
    // ◆
    @Test func placedQuorumsCountTheirOwnMembersByRank() throws {
        var random = CoreRandom(seed: 1)
        let weights = QuorumRule.weight(4, of: [3, 2, 1, 1, 0])
        let systems: [Quorums] = [
            try .standard(members: 5), try .grid(rows: 2, columns: 3),
            try Quorums(members: 5, phase1: nil, classic: weights),
        ]
        for quorums in systems {
            for _ in 0..<100 {
                var seats = MemberSet()
                while seats.count < quorums.members { seats.insert(ReplicaID(random.within(0...14))) }
                let (placed, ranks) = (quorums.placed(on: seats), random.set(quorums.members))
                let set = MemberSet(ranks.members.map { seats.members[$0] }).union(random.set(15).subtracting(seats))
                #expect(placed.isPhase1(set) == quorums.isPhase1(ranks))
                #expect(placed.isClassic(set) == quorums.isClassic(ranks))
                #expect(placed.isFast(set) == quorums.isFast(ranks))
                #expect(placed.classicFamily == quorums.classicFamily)
            }
        }
    }

    // MARK: Entries

    @Test func membersComeBackFromTheWireTheLogAndTheHistory() {
        var random = CoreRandom(seed: 1)
        let all = (0..<100).map { _ in random.members() }
        let single = Single()
        for (slot, members) in zip(UInt64(1)..., all) {
            let written = bytes { $0.put(Entry(members), members: 3) }
            #expect(written.count == WireWriter.bytes(of: Entry(members), members: 3))
            #expect(entry(written, founders: 3)?.membership(at: members.slot) == members)
            single.entries(from: slot, [Entry(members)])
        }
        #expect((1...100).map { single.core.decidedEntry($0) } == all.map(Entry.init))
        #expect(Set(all.map { Entry($0).hash62 }).count == all.count)
    }
    @Test func theHistoryKeepsItsEntriesWhileItWidensAndWraps() {
        var random = CoreRandom(seed: 1)
        let single = Single(members: 2)
        var entries: [Entry] = []
        for slot: UInt64 in 1...1_200 {
            var (members, cut) = (Membership(epoch: 9), random.cut(2 + Int(slot / 90)))
            (members.shape, members.seats[5].address, cut[0]) = (.three, IPAddress(v4: UInt32(slot)), .empty)
            for lane in 0..<Limits.members where !cut[lane].isEmpty { cut[lane].generation = g1 }
            entries.append(random.below(4) == 0 ? Entry(members) : Entry(cut))
            single.entries(from: slot, entries.suffix(1))
            single.execute()
            guard slot % 64 == 0 else { continue }
            single.core.step(.snapshotDurable(slot: slot, cut: Cut(epoch: 1)), into: &single.effects)
            single.turn()
        }
        #expect((201...1_200).map { single.core.decidedEntry($0) } == Array(entries[200...]))
    }
    // ◆ Missing lanes are empty, and their number enters no hash or equality.
    @Test func aCutIsTheSameWithAnyNumberOfFounders() {
        forEachWidth { founders, width, random in
            let cut = Entry(random.cut(width))
            for stated in [founders, Limits.members] {
                let back = entry(bytes { $0.put(cut, members: stated) }, founders: stated)
                #expect(back == cut && back?.hash62 == cut.hash62)
            }
        }
    }

    // MARK: Messages

    // ◆ The core reads every status into the same memory, so a narrow one follows a wide one here.
    @Test func aStatusHasItsOwnLanesAndNoOthers() {
        var back = StatusMessage()
        forEachWidth { founders, width, random in
            let status = random.status(width)
            let written = bytes { status.encode(into: &$0, members: founders) }
            #expect(written.withUnsafeBytes { StatusMessage.decode($0, members: founders, into: &back) })
            #expect(back.width == width && back.knows == status.knows)
            #expect(
                (0..<Limits.members).allSatisfy {
                    back.received[$0] == status.received[$0] && back.durable[$0] == status.durable[$0]
                        && back.released[$0] == status.released[$0] && back.echoes[$0] == status.echoes[$0]
                })
        }
    }
    @Test func theWidestStatusFitsADatagram() {
        forEachWidth { founders, width, random in
            var status = random.status(width)
            for ballot in [\StatusMessage.promise, \.votes.ballot, \.suspected, \.sequencing, \.marks.ballot] {
                status[keyPath: ballot] = b(1, 0, of: 0)
            }
            status.marks.count = VoteMarks.capacity(members: width)
            #expect(bytes { status.encode(into: &$0, members: founders) }.count <= Limits.controlBodyBytes)
        }
    }
    @Test func answersAndMeasurementsKeepTheirFurtherLanes() throws {
        try forEachWidth { founders, width, random in
            var (memory, measured) = (Memory(), Measurements())
            let question = Readmit(.tell, generation: g1, epoch: 2, attempt: 0)
            var answer = ReadmitAnswer(
                asker: ReplicaID(width - 1), asked: question, generation: g2, promise: .none, slot: 1)
            memory.durable = random.cut(random.within(1...width)).positions
            for member in random.set(width) {
                memory.starts[member.index] = random.generation()
                measured.roundTripMicroseconds[member.index] = UInt32(random.within(1...9_999))
            }
            answer.starts = memory.starts
            let remembered = try #require(
                bytes { memory.encode(into: &$0, members: founders) }
                    .withUnsafeBytes { Memory.decode($0, members: founders) })
            let answered = try #require(
                bytes { answer.encode(into: &$0, members: founders) }
                    .withUnsafeBytes { ReadmitAnswer.decode($0, members: founders) })
            let told = try #require(
                bytes { measured.encode(into: &$0, members: founders) }
                    .withUnsafeBytes { Measurements.decode($0, members: founders) })
            #expect(
                (0..<Limits.members).allSatisfy {
                    remembered.durable[$0] == memory.durable[$0] && remembered.starts[$0] == memory.starts[$0]
                        && answered.starts[$0] == memory.starts[$0]
                        && told.roundTripMicroseconds[$0] == measured.roundTripMicroseconds[$0]
                })
        }
    }
    // ◆ Its parts follow from the votes alone.
    @Test func aPromiseOfTheLargestEntriesFitsItsDatagrams() throws {
        var random = CoreRandom(seed: 1)
        for entry in [Entry(try largestMembers()), Entry(random.cut(Limits.members))] {
            let single = Single { log in
                for slot: UInt64 in 1...20 {
                    log(.item(.vote(slot: slot, ballot: b(1, 1), half: .classic, entry: entry)))
                }
            }
            single.prepare(b(2, 1))
            single.durable()
            let parts = single.promise(b(2, 1))
            #expect(parts.flatMap(\.1).map(\.entry) == Array(repeating: entry, count: 20))
            for part in parts.indices {
                let written = bytes {
                    single.core.encodePromise(ballot: b(2, 1), from: 1, part: part, parts: parts.count, into: &$0)
                }
                #expect(written.count <= Limits.controlBodyBytes)
            }
        }
    }
    @Test func theLargestEntriesAreGivenInDatagramsThatHoldThem() throws {
        let (giver, taker, entry) = (Single(), Single(), Entry(try largestMembers()))
        giver.entries(from: 1, Array(repeating: entry, count: 20))
        giver.send(.entryRequest, from: 1, bytes { EntryRequest(first: 1, last: 20).encode(into: &$0) })
        for case .immediate(let message, let to) in giver.take() where message.kind == .entries {
            let written = bytes { message.encode(from: giver.core, to: to, into: &$0) }
            #expect(written.count <= Limits.controlBodyBytes)
            taker.send(.entries, from: 1, written)
        }
        #expect(taker.core.decidedEntry(20) == entry)
    }

    // MARK: Garbage

    @Test func corruptMembersAndLanesNeverTrap() throws {
        var random = CoreRandom(seed: 1)
        var read = 0
        for _ in 0..<150 {
            let (members, cut, status) = (random.members(), random.cut(9), random.status(9))
            func entries(_ entry: Entry) -> [UInt8] {
                bytes {
                    EntriesHeader(first: 1, count: 1).encode(into: &$0)
                    $0.put(entry, members: 3)
                }
            }
            let told = bytes {
                $0.put(members.slot)
                $0.put(members, members: 3)
            }
            let bodies: [(DatagramKind, [UInt8])] = [
                (.entries, entries(random.below(4) == 0 ? Entry(cut) : Entry(members))), (.members, told),
                (.status, bytes { status.encode(into: &$0, members: 3) }),
            ]
            let single = Single()
            for (kind, body) in bodies {
                var changed = Array(body.dropLast(random.below(8) == 0 ? random.within(1...9) : 0))
                for _ in 0..<random.within(0...3) {
                    changed[random.within(0...changed.count - 1)] = UInt8(truncatingIfNeeded: random.next())
                }
                single.send(kind, from: 1, changed)
            }
            single.catchUp()
            single.turn(milliseconds: 300)
            _ = bytes { single.core.writeStatus(isForAll: true, into: &$0) }
            read += Int(single.core.learner.commitIndex)
        }
        #expect(read > 40 && read < 150)
    }

    // MARK: Before the first change

    /// The layouts of release 0.9.0, field by field.
    @Test func aClusterWhoseRolesNeverChangedWritesWhatItDidBefore() {
        func expect(_ write: (inout WireWriter) -> Void, as fields: (inout WireWriter) -> Void) {
            #expect(Packet.bytes(write) == Packet.bytes(fields))
        }
        func zeros(_ count: Int, _ w: inout WireWriter) { for _ in 0..<count { w.put(UInt8(0)) } }
        let position = batch(2, 4).position
        expect {
            $0.put(cut(batch(2, 4), timestamp: 77), members: 3)
        } as: {
            $0.put(UInt8(1))
            $0.put(UInt64(77))
            $0.put(UInt32(1))
            for lane in [.empty, .empty, position] { $0.put(lane) }
        }
        var members = Membership(epoch: 2)
        members.seats[2] = Seat(since: g2, address: 9)
        expect {
            $0.put(Entry(members), members: 3)
        } as: {
            for byte: UInt8 in [3, 2, 0, 0, 0, 3, 0] { $0.put(byte) }
            zeros(2 * 12, &$0)
            $0.put(g2.rawValue)
            $0.put(UInt32(9))
        }
        var (status, memory) = (StatusMessage(), Memory())
        (status.width, status.durable[2], memory.durable[2], memory.starts[2]) = (3, position, position, g2)
        expect {
            status.encode(into: &$0, members: 3)
        } as: {
            zeros(21 + 2 * 10, &$0)
            $0.put(UInt64(1))
            zeros(52 + 2 * 10 + 32 + 2 * 72 + 24, &$0)
            $0.put(position)
            zeros(24 + 1, &$0)
            $0.put(UInt16(1))
            zeros(13, &$0)
        }
        expect {
            memory.encode(into: &$0, members: 3)
        } as: {
            zeros(21 + 2 * 10, &$0)
            $0.put(UInt64(1))
            zeros(8 + 10 + 1 + 2 * 24, &$0)
            $0.put(position)
            zeros(1 + 2 * 8, &$0)
            $0.put(g2.rawValue)
        }
        expect {
            Measurements().encode(into: &$0, members: 3)
        } as: {
            zeros(2 + 3 * 4, &$0)
        }

        let founder = Single()
        let sent = bytes { founder.core.writeStatus(isForAll: true, into: &$0) }
        #expect(sent.count == bytes { status.encode(into: &$0, members: 3) }.count)
    }
}
