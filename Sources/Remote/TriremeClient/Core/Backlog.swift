// The unanswered requests of one queue, kept so that another replica can get them. Pure.
import DequeModule
import TriremeClientProtocol

/// What the requests of one message share.
package struct RequestTerms: Equatable {
    /// What a request does when a transaction or a move has locked its key.
    enum AtLock: Equatable {
        case fails, waits
        case hasWaited(since: UInt64)
    }

    /// As `Deadline.word`; 0: none.
    let deadline: UInt64
    /// Of reads.
    var strength: ReadStrength?
    var atLock: AtLock
    /// A read that has crashed a replica. It is never sent again, and keeps its place for the order of the outcomes.
    var isFatal: Bool = false

    /// - Parameter waitsForLock: later requests may pass this one meanwhile.
    package init(deadline: Deadline?, waitsForLock: Bool = false) {
        (self.deadline, strength, atLock) = (deadline?.word ?? 0, nil, waitsForLock ? .waits : .fails)
    }
    package init(strength: ReadStrength, waitsForLock: Bool = false) {
        (deadline, self.strength, atLock) = (0, strength, waitsForLock ? .waits : .fails)
    }

    var queue: RequestQueue { strength.map(RequestQueue.init) ?? .commands }
}

/// A request that a shard has refused, since its key is now in the shard of `run`.
package struct MovedRequest {
    package let tag: UInt64
    let bytes: [UInt8]
    /// Where it has to go; `nil` where its shard was removed.
    package let run: RangePlaces.Run?
    /// Of its key, if the caller has named that.
    package let range: Int?
    let terms: RequestTerms
}

/// Outcomes come in the order of the requests, so this is a queue. Requests have numbers that count up from 0.
final class Backlog {
    /// The requests of one message.
    private struct Run {
        let terms: RequestTerms
        /// As `Items.each`.
        let each: Int
        var count: Int = 0
        var byteCount: Int = 0
    }

    private static let runBytes: Int = 65_536
    /// After a shorter run of one length, a run of mixed lengths begins.
    private static let evenRunMinimum: Int = 8

    private let bytes: StreamBuffer = StreamBuffer()
    private let tags: StreamBuffer = StreamBuffer()
    @exclusivity(unchecked) private var runs: Deque<Run> = Deque()
    @exclusivity(unchecked) private var ranges: KeptRanges = KeptRanges()
    /// The run that takes more requests. It follows `runs`.
    @exclusivity(unchecked) private var open: Run?
    /// The number of the oldest request without an outcome.
    @exclusivity(unchecked) private(set) var oldest: UInt64 = 0
    /// The number of the first request in `runs`. It may have its outcome.
    @exclusivity(unchecked) private var firstInRuns: UInt64 = 0
    /// What the present connection has got.
    @exclusivity(unchecked) private var sent: (runs: Int, bytes: Int, until: UInt64) = (0, 0, 0)
    /// Requests below this number went to a connection that has ended.
    private var doubtUntil: UInt64 = 0
    /// Outcomes that the present connection still sends for requests which no longer wait for them.
    @exclusivity(unchecked) var unwanted: Int = 0

    /// The tags of the reads that nobody waits for. Each maps to the first request number that it does not cover, since a later read may use the tag again.
    private var abandoned: [UInt64: UInt64] = [:]
    var isOldestAbandoned: Bool { oldest < abandoned[tag(at: 0), default: 0] }
    private func tag(at place: Int) -> UInt64 { tags.bytes.loadUnaligned(fromByteOffset: 8 * place, as: UInt64.self) }
    var hasAbandoned: Bool { !abandoned.isEmpty }

    var count: Int { tags.count / 8 }
    var byteCount: Int { bytes.count }
    /// Requests that the present connection has to answer.
    var inFlight: Int { Int(sent.until - oldest) }
    var hasUnsent: Bool { inFlight < count }
    /// The requests that have met a lock before.
    var repeatedCount: Int {
        func count(_ run: Run) -> Int { if case .hasWaited = run.terms.atLock { run.count } else { 0 } }
        return (0..<runs.count).reduce(open.map(count) ?? 0) {
            $0 + max(0, count(runs[$1]) - ($1 == 0 ? Int(oldest - firstInRuns) : 0))
        }
    }
    /// Whether an earlier copy of the oldest request may have been executed.
    var isOldestInDoubt: Bool { oldest < doubtUntil }

    // MARK: Requests

    /// Adds requests of one length. Their tags count up.
    ///
    /// - Parameter range: that of the first one's key.
    func append(_ items: UnsafeRawBufferPointer, count: Int, _ terms: RequestTerms, tag: UInt64, range: Int?) {
        if let range { ranges.keep(range, of: oldest + UInt64(self.count)) }
        let length = items.count / count
        var (rest, left) = (items, count)
        while left > 0 {
            let room = room(length: length, count: left, terms)
            let taken = open?.each == 0 ? 1 : min(left, room)
            let (part, before) = (UnsafeRawBufferPointer(rebasing: rest.prefix(taken * length)), bytes.count)
            if open?.each == 0 { bytes.append(sized: part) } else { bytes.append(part) }
            open?.count += taken
            open?.byteCount += bytes.count - before
            (rest, left) = (UnsafeRawBufferPointer(rebasing: rest[part.count...]), left - taken)
        }
        let place = tags.reserve(8 * count)
        for number in 0..<count {
            place.storeBytes(of: tag &+ UInt64(number), toByteOffset: 8 &* number, as: UInt64.self)
        }
        tags.commit(8 * count)
    }

    /// Opens a run for such requests if there is none, and returns how many it takes.
    private func room(length: Int, count: Int, _ terms: RequestTerms) -> Int {
        func room(in run: Run) -> Int {
            min(ClientProtocol.itemsMaximum - run.count, (Self.runBytes - run.byteCount) / max(length, 1))
        }
        var each = length
        if let run = open, run.terms == terms {
            let isEven = count >= Self.evenRunMinimum && length > 0
            if run.each == length || (run.each == 0 && !isEven), case let room = room(in: run), room > 0 { return room }
            if !isEven, run.each != length, run.count < Self.evenRunMinimum { each = 0 }
        }
        closeRun()
        let run = Run(terms: terms, each: each)
        open = run
        return max(1, room(in: run))
    }

    private func closeRun() { if let run = open.take() { runs.append(run) } }

    /// Gives the next message for the present connection.
    func nextUnsent() -> (terms: RequestTerms, number: UInt64, items: Items)? {
        if sent.runs == runs.count { closeRun() }
        guard sent.runs < runs.count, !runs[sent.runs].terms.isFatal else { return nil }
        let (run, number) = (runs[sent.runs], sent.until)
        var items = Items(
            count: run.count, each: run.each,
            bytes: UnsafeRawBufferPointer(rebasing: bytes.bytes[sent.bytes...].prefix(run.byteCount)))
        // An earlier connection may have answered a part of the first run.
        if sent.runs == 0 { items.removeFirst(Int(oldest - firstInRuns)) }
        sent = (sent.runs + 1, sent.bytes + run.byteCount, number + UInt64(items.count))
        return (run.terms, number, items)
    }

    // MARK: Outcomes

    /// These two are of the oldest request, which is in flight. The runs before its own are released.
    var oldestTerms: RequestTerms { runs[0].terms }
    var oldestBytes: [UInt8] {
        let run = runs[0]
        var items = Items(
            count: run.count, each: run.each, bytes: UnsafeRawBufferPointer(rebasing: bytes.bytes.prefix(run.byteCount))
        )
        items.removeFirst(Int(oldest - firstInRuns))
        return Array(items.first)
    }

    var oldestRange: Int? { ranges.range(of: oldest) }
    func hasRequest(inRange isMeant: (Int) -> Bool) -> Bool { ranges.contains(from: oldest, where: isMeant) }

    /// Removes the oldest request, which is in flight, and returns its tag. Call ``release()`` after a row of these.
    @inline(__always) func removeOldest() -> UInt64 {
        defer { tags.removeFirst(8) }
        oldest &+= 1
        return tags.bytes.loadUnaligned(as: UInt64.self)
    }

    /// Frees the runs that are answered.
    func release() {
        ranges.forget(below: oldest)
        while sent.runs > 0, firstInRuns + UInt64(runs[0].count) <= oldest, let run = runs.popFirst() {
            bytes.removeFirst(run.byteCount)
            firstInRuns += UInt64(run.count)
            sent = (sent.runs - 1, sent.bytes - run.byteCount, sent.until)
        }
    }

    /// The connection has ended, and may have executed what it got.
    func disconnect() {
        doubtUntil = max(doubtUntil, sent.until)
        rewind(unwanted: 0)
    }

    /// The connection has answered all that it has taken, and takes no more.
    func rewindUntaken() { rewind(unwanted: 0) }

    /// The connection has refused the oldest request, and will refuse all that it has got. They are sent again.
    func rewindAfterRefusal() { rewind(unwanted: inFlight - 1) }

    private func rewind(unwanted: Int) {
        release()
        (self.unwanted, sent) = (unwanted, (0, 0, oldest))
    }

    /// Removes the oldest request if it is fatal, and returns its tag.
    func removeFatal() -> UInt64? {
        guard inFlight == 0, !runs.isEmpty, runs[0].terms.isFatal else { return nil }
        let tag = removeOldest()
        sent = firstInRuns + UInt64(runs[0].count) == oldest ? (1, runs[0].byteCount, oldest) : (0, 0, oldest)
        release()
        return tag
    }

    func abandon(tag: UInt64) {
        if abandoned.count > 2 * count {
            let present = Set((0..<count).map(self.tag(at:)))
            abandoned = abandoned.filter { present.contains($0.key) }
        }
        if count > 0 { abandoned[tag] = oldest + UInt64(count) }
    }

    /// Between two connections: `keeps` sees each read, and may change its terms or remove it.
    func review(_ keeps: (_ tag: UInt64, [UInt8], _ range: Int?, _ isAbandoned: Bool, inout RequestTerms) -> Bool) {
        precondition(inFlight == 0, "a connection would answer a request that has moved")
        closeRun()
        var (kept, offset, number) = (
            [(tag: UInt64, bytes: [UInt8], range: Int?, terms: RequestTerms)](), 0, firstInRuns
        )
        while let run = runs.popFirst() {
            var items = Items(
                count: run.count, each: run.each,
                bytes: UnsafeRawBufferPointer(rebasing: bytes.bytes[offset...].prefix(run.byteCount)))
            items.removeFirst(Int(oldest - number))
            while items.count > 0 {
                let (isAbandoned, range) = (isOldestAbandoned, oldestRange)
                var read = (tag: removeOldest(), bytes: Array(items.removeFirst()), range: range, terms: run.terms)
                if keeps(read.tag, read.bytes, range, isAbandoned, &read.terms) { kept.append(read) }
            }
            (offset, number) = (offset + run.byteCount, oldest)
        }
        bytes.removeFirst(bytes.count)
        (firstInRuns, sent, abandoned) = (oldest, (0, 0, oldest), [:])
        for read in kept {
            read.bytes.withUnsafeBytes { append($0, count: 1, read.terms, tag: read.tag, range: read.range) }
        }
        closeRun()
    }

    /// Gives up all requests. `body` gets each tag, and whether a replica may have got the request.
    func removeAll(_ body: (UInt64, _ wasSent: Bool) -> Void) {
        let sentUntil = max(doubtUntil, sent.until)
        unwanted += inFlight
        while count > 0 {
            let wasSent = oldest < sentUntil
            body(removeOldest(), wasSent)
        }
        bytes.removeFirst(bytes.count)
        (runs, open, firstInRuns, sent) = (Deque(), nil, oldest, (0, 0, oldest))
    }

    func shrink() { for buffer in [bytes, tags] { buffer.shrink() } }
}
