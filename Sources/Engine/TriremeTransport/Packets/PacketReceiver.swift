// Remembers which packets have arrived, and writes the receipts. Pure: time is a value, in nanoseconds.
import TriremeCore

/// The latest packet numbers of one flow, as a bitmap.
private struct ArrivedNumbers {
    private var words: InlineArray<64, UInt64> = InlineArray(repeating: 0)
    /// 0 until a packet has come. The upper bits count how often the tag's number has wrapped.
    private var highest: UInt64 = 0
    /// The lowest number that was new for each of the last receipts, newest first. Four receipts report a packet, since they get lost too.
    private var lowestNew: InlineArray<4, UInt64> = InlineArray(repeating: .max)
    private var isReported: Bool = false

    /// Takes consecutive numbers. Returns how far the first is above the highest one so far: 1 for the next in order.
    mutating func note(_ low: UInt32, count: Int) -> Int {
        var ahead = Int(Int32(bitPattern: (low &- UInt32(truncatingIfNeeded: highest)) << 5) >> 5)
        if highest == 0 || abs(ahead) > 64 * (words.count - 1) {
            // The sender has restarted, or this replica has missed more than a window.
            self = ArrivedNumbers()
            (highest, ahead) = (1 << 32 + UInt64(low) - 1, 1)
        }
        let number = highest &+ UInt64(truncatingIfNeeded: ahead)
        let last = number + UInt64(count - 1)
        for word in highest / 64..<max(highest, last) / 64 { words[Int((word + 1) % 64)] = 0 }
        highest = max(highest, last)
        for word in number / 64...last / 64 {
            let (from, through) = (max(number, 64 * word) % 64, min(last, 64 * word + 63) % 64)
            words[Int(word % 64)] |= UInt64.max << from & UInt64.max >> (63 - through)
        }
        if isReported { (lowestNew, isReported) = ([.max, lowestNew[0], lowestNew[1], lowestNew[2]], false) }
        lowestNew[0] = min(lowestNew[0], number)
        return ahead
    }

    /// Appends the bitmap to a receipt of `count` bytes.
    mutating func write(_ flow: Flow, to bytes: UnsafeMutableRawPointer, count: inout Int) {
        let lowest = min(lowestNew[0], lowestNew[1], lowestNew[2], lowestNew[3])
        let used = highest == 0 ? 0 : min(Int(highest / 64 - lowest / 64) + 1, Receipt.wordsMaximum)
        let low = UInt32(truncatingIfNeeded: highest) & PacketTag.numberMask
        Receipt.describe(flow, highest: low, words: used, in: bytes)
        for index in 0..<used { bytes.store(words[(Int(highest / 64) - index) % 64], at: count + 8 * index) }
        count += 8 * used
        isReported = true
    }
}

struct PacketReceiver {
    /// The senders that get a receipt in this turn, and those whose receipt waits for a control message.
    private(set) var urgent: MemberSet = MemberSet()
    private(set) var waiting: MemberSet = MemberSet()
    /// By sender, then by flow.
    private var numbers: [ArrivedNumbers] = Array(repeating: ArrivedNumbers(), count: 2 * Limits.members)
    private var latest: InlineArray<16, Receipt.Latest> = InlineArray(repeating: Receipt.Latest())
    private var inflow: UInt32 = 0
    /// For each flow, the arrival time of the last packet that this turn has read, or `.max`. The flows may come through different sockets,
    /// and a replica that is late reads one of them ahead of the other.
    private var readThrough: InlineArray<2, UInt64> = InlineArray(repeating: .max)

    mutating func beginTurn() { readThrough = InlineArray(repeating: .max) }

    /// Takes consecutive packets, of which the first has this tag.
    mutating func note(
        _ tag: PacketTag, packets: Int, bytes: Int, request: PacketTag.Request, from sender: ReplicaID,
        arrivedAt: UInt64
    ) {
        inflow &+= UInt32(truncatingIfNeeded: bytes)
        readThrough[tag.flow.rawValue] = arrivedAt
        let ahead = numbers[2 * sender.index + tag.flow.rawValue].note(tag.number, count: packets)
        if ahead + packets > 1 { latest[sender.index] = Receipt.Latest(flow: tag.flow, arrivedAt: arrivedAt) }
        if ahead != 1 || request == .atOnce {
            urgent.insert(sender)
        } else if request == .withStatus {
            waiting.insert(sender)
        }
    }

    /// Returns the receipt's length.
    ///
    /// - Parameter clock: the present by the clock of the arrival times.
    mutating func writeReceipt(for sender: ReplicaID, clock: UInt64, to bytes: UnsafeMutableRawPointer) -> Int {
        urgent.remove(sender)
        waiting.remove(sender)
        let latest = latest[sender.index]
        Receipt.Header(
            addressee: sender, latest: latest, heldNanoseconds: UInt32(clamping: clock - min(clock, latest.arrivedAt)),
            inflow: inflow, coversBothFlows: readThrough[latest.flow.other.rawValue] >= latest.arrivedAt
        ).write(to: bytes)
        var count = Receipt.headerBytes
        numbers[2 * sender.index].write(.group, to: bytes, count: &count)
        numbers[2 * sender.index + 1].write(.direct, to: bytes, count: &count)
        return count
    }
}
