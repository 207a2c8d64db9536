// The state of plain values: what names things, and what messages carry.

extension StateWalk {
    mutating func visit(_ value: inout ReplicaID) {
        var raw = value.rawValue
        visit(&raw)
        value = ReplicaID(raw)
    }
    public mutating func visit(_ value: inout Generation) {
        var raw = value.rawValue
        visit(&raw)
        value = Generation(rawValue: raw)
    }
    public mutating func visit(_ value: inout Ballot) {
        visit(&value.epoch)
        visit(&value.round)
        visit(&value.owner)
        visit(&value.kind)
        visit(&value.announced)
    }
    mutating func visit(_ value: inout Position) {
        visit(&value.generation)
        visit(&value.sequence)
        visit(&value.digest)
    }
    mutating func visit(_ value: inout Mark) {
        var raw = value.rawValue
        visit(&raw)
        value = Mark(rawValue: raw)
    }
    mutating func visit(_ value: inout MemberSet) { visit(&value.bits) }
    mutating func visit(_ value: inout Cut) {
        visit(&value.timestamp)
        visit(&value.epoch)
        visit(&value.versions)
        visit(&value.positions)
    }
    /// One byte for the first versions.
    mutating func visit(_ value: inout Versions) {
        var above = UInt32(value.machine - 1) << 8 | UInt32(value.levelByte - 1)
        visit(&above)
        value = Versions(levelByte: UInt8(above & 255) + 1, machine: UInt16(above >> 8) + 1)
    }
    mutating func visit(_ value: inout InlineArray<16, Position>) { for lane in 0..<members { visit(&value[lane]) } }
    mutating func visit(_ value: inout Entry) { value.walk(&self) }
    mutating func visit(_ value: inout StatusNumber) {
        visit(&value.generation)
        visit(&value.counter)
    }
    mutating func visit(_ value: inout VoteRun) {
        visit(&value.ballot)
        visit(&value.first)
        visit(&value.last)
    }
    mutating func visit(_ value: inout PassedVotes) {
        visit(&value.voters)
        visit(&value.slots)
        visit(&value.starts)
    }
}

extension StatusMessage {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&number)
        w.visit(&epoch)
        w.leaveOut(&width, as: w.members)
        w.visit(&flags)
        w.visit(&knows)
        w.visit(&promise)
        w.visit(&votes)
        w.visit(&highestVoted)
        w.visit(&commitIndex)
        w.visit(&executedSlot)
        w.visit(&oldestEntry)
        w.visit(&sentSequence)
        w.visit(&usesRing)
        w.leaveOut(&isLast, as: false)
        w.leaveOut(&isIdle, as: false)
        w.leaveOut(&writesLargeSnapshot, as: false)
        w.leaveOut(&copiesFeeds, as: false)
        w.leaveOut(&hasSnapshot, as: false)
        w.leaveOut(&skipsNewBatches, as: false)
        w.leaveOut(&isLogFull, as: false)
        w.leaveOut(&wantsVotes, as: false)
        w.visit(&passedVotes)
        w.visit(&waitedForData)
        w.visit(&suspected)
        w.visit(&sequencing)
        w.visit(&firstProposed)
        w.visit(&lastProposed)
        w.visit(&anyFrom)
        w.leaveOut(&decideMicroseconds, as: 0)
        w.leaveOut(&decideSamples, as: 0)
        marks.walk(&w)
        w.visit(&received)
        w.visit(&durable)
        for member in 0..<w.members {
            w.visit(&released[member])
            w.visit(&echoes[member])
        }
    }
}

extension VoteMarks {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&ballot)
        w.visit(&first)
        w.visit(&count)
        for i in 0..<count { w.visit(&values[i]) }
    }
}

extension Memory {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&asker)
        w.visit(&asked)
        w.visit(&epoch)
        w.visit(&generation)
        w.visit(&promise)
        w.visit(&votes)
        marks.walk(&w)
        w.visit(&durable)
        w.visit(&sendersPromise)
        w.visit(&hasForgotten)
        // Only an answer has them.
        w.leaveOut(&starts, as: LatestStarts())
    }
}

extension StateWalk {
    /// An IPv4 address takes one number.
    mutating func visit(_ value: inout IPAddress) {
        var first: UInt64 = UInt64(value.low) | (value.isV6 ? 1 << 32 : 0)
        visit(&first)
        if first >> 32 == 0 {
            value = IPAddress(v4: UInt32(first))
            return
        }
        value.low = UInt32(truncatingIfNeeded: first)
        visit(&value.middle)
        visit(&value.high)
    }
}
