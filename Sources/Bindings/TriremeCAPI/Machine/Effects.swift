// What a trireme_effects is: it takes replies by index and events during one callback. The thread that executes.
import CTriremeAPI
import Trireme

/// Replies in ascending order without a gap go straight to the writer. After the first other one, all wait for the callback's end.
struct Effects {
    enum Call { case none, commands, queries, moment }

    private var call: Call = .none
    private var replies: UnsafeMutablePointer<ReplyWriter>?
    private var events: UnsafeMutablePointer<EventWriter>?
    private var origins: CommandOrigins = CommandOrigins()
    private var count: UInt32 = 0
    /// The commands before it have their replies in the writer.
    private var next: UInt32 = 0
    /// `count` while replies go straight to the writer, and otherwise 0.
    private var straightCount: UInt32 = 0
    /// The command of the last event.
    private var emitter: UInt32 = 0
    /// For each command, where its waiting reply is in `waitingBytes`. Empty while no reply waits.
    private var waiting: [Range<Int>?] = []
    private var waitingBytes: [UInt8] = []

    @inline(__always)
    mutating func begin(
        _ call: Call, count: UInt32, origins: CommandOrigins, replies: UnsafeMutablePointer<ReplyWriter>
    ) {
        (self.call, self.count, self.origins, self.replies) = (call, count, origins, replies)
        (next, straightCount, emitter, events) = (0, count, 0, ReplyWriter.events(of: replies))
    }
    mutating func beginMoment(events: UnsafeMutablePointer<EventWriter>) { (call, self.events) = (.moment, events) }

    @inline(__always)
    mutating func end() {
        if next < count, next > 0 || !waiting.isEmpty { finishReplies() }
        (call, count, straightCount, replies, events) = (.none, 0, 0, nil, nil)
    }
    private mutating func finishReplies() {
        guard let replies else { return }
        for index in Int(next)..<Int(count) {
            if !waiting.isEmpty, let range = waiting[index] {
                waitingBytes.withUnsafeBytes { replies.pointee.append(UnsafeRawBufferPointer(rebasing: $0[range])) }
            }
            replies.pointee.finish()
        }
        waiting.removeAll(keepingCapacity: true)
        waitingBytes.removeAll(keepingCapacity: waitingBytes.capacity <= 4 << 20)
    }

    /// Returns false, and does nothing, unless this is the next reply.
    @inline(__always)
    mutating func replyStraight(_ index: UInt32, _ data: UnsafeRawPointer?, _ length: Int) -> Bool {
        guard index == next, index < straightCount, areBytes(data, length) else { return false }
        next = index &+ 1
        write(data, length)
        return true
    }
    @inline(__always)
    private func write(_ data: UnsafeRawPointer?, _ length: Int) {
        let replies = replies.unsafelyUnwrapped
        // A word is the most common reply, and needs no call of memmove.
        if length == 8 {
            replies.pointee.append(UInt64(littleEndian: data.unsafelyUnwrapped.loadUnaligned(as: UInt64.self)))
        } else {
            replies.pointee.append(UnsafeRawBufferPointer(start: data, count: length))
        }
        replies.pointee.finish()
    }

    /// Takes all of these replies, or none.
    mutating func reply(from first: UInt32, count number: UInt32, _ data: UnsafeRawPointer?, each length: Int)
        throws(TriremeError)
    {
        guard let replies else { throw misplaced("a reply", needs: "apply or query") }
        _ = try bytes(data, length, times: Int(number), of: "a reply")
        guard number > 0 else { return }
        let indexes = Int(first)..<Int(first) + Int(number)
        guard indexes.upperBound <= count else { throw outOfRange(indexes.upperBound - 1) }
        if first == next, straightCount > 0 {
            next += number
            guard replies.pointee.isWanted else { return }
            for place in 0..<Int(number) { write(data.map { $0 + place &* length }, length) }
            return
        }
        if let twice = indexes.first(where: { $0 < next || !waiting.isEmpty && waiting[$0] != nil }) {
            throw .argument("command \(twice) of the batch has a reply already; a command takes one reply at most")
        }
        if waiting.isEmpty { waiting.append(contentsOf: repeatElement(nil, count: Int(count))) }
        straightCount = 0
        let (start, kept) = (waitingBytes.count, replies.pointee.isWanted ? length : 0)
        waitingBytes.append(contentsOf: UnsafeRawBufferPointer(start: data, count: kept * indexes.count))
        for (place, index) in indexes.enumerated() {
            waiting[index] = start + place * kept..<start + (place + 1) * kept
        }
    }

    mutating func emit(_ index: UInt32, _ event: UnsafeRawBufferPointer) throws(TriremeError) {
        guard let events, call != .queries else { throw misplaced("an event", needs: "apply, fire or session_ended") }
        if call == .moment {
            guard index == 0 else { throw .argument("the index is \(index); fire and session_ended must pass 0") }
        } else {
            guard index < count else { throw outOfRange(Int(index)) }
            guard index >= emitter else {
                throw .argument(
                    "an event of command \(index) follows one of command \(emitter); emit in the order of the commands")
            }
            emitter = index
            events.pointee.cause = .command(origins.index(of: Int(index)))
        }
        events.pointee.emit(event)
    }

    mutating func refuseRead(_ index: UInt32) throws(TriremeError) {
        guard let replies, call == .queries else { throw misplaced("a refusal", needs: "query") }
        guard index < count else { throw outOfRange(Int(index)) }
        guard index == next, straightCount > 0 else {
            throw .argument(
                "query \(index) is refused out of turn; reply to the queries before it first, in their order")
        }
        next += 1
        replies.pointee.refuseRead()
    }

    func user(of index: UInt32) throws(TriremeError) -> trireme_bytes {
        guard call == .commands else { throw .argument("only a command has a user: ask during apply") }
        guard index < count else { throw outOfRange(Int(index)) }
        let name = origins.user(of: Int(index))?.name
        return trireme_bytes(data: name?.baseAddress ?? noBytes, length: name?.count ?? 0)
    }

    func expire(at timestamp: UInt64) throws(TriremeError) {
        guard let replies, call == .queries else { throw misplaced("an expiry", needs: "query") }
        replies.pointee.expires(at: timestamp)
    }

    private func outOfRange(_ index: Int) -> TriremeError {
        .argument("the index is \(index), and the batch has \(count) commands; an index below that is needed")
    }
    private func misplaced(_ what: String, needs callbacks: String) -> TriremeError {
        .argument(
            "\(what) was given \(call == .none ? "after its callback" : "in another callback"); give it during \(callbacks)"
        )
    }
}

@inline(__always)
private func effects(_ pointer: OpaquePointer?) throws(TriremeError) -> UnsafeMutablePointer<Effects> {
    UnsafeMutablePointer(try required(pointer, "effects"))
}

@_cdecl("trireme_reply")
public func replyToCommand(
    _ pointer: OpaquePointer?, _ index: UInt32, _ data: UnsafeRawPointer?, _ length: Int, _ error: ErrorPointer
) -> Int32 {
    if let effects = UnsafeMutablePointer<Effects>(pointer), effects.pointee.replyStraight(index, data, length) {
        return 0
    }
    return replyToCommands(pointer, index, 1, data, length, error)
}

@_cdecl("trireme_reply_packed") @inline(never)
public func replyToCommands(
    _ pointer: OpaquePointer?, _ first: UInt32, _ count: UInt32, _ data: UnsafeRawPointer?, _ length: Int,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try effects(pointer).pointee.reply(from: first, count: count, data, each: length)
    }
}

@_cdecl("trireme_emit")
public func emitEvent(
    _ pointer: OpaquePointer?, _ index: UInt32, _ data: UnsafeRawPointer?, _ length: Int, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try effects(pointer).pointee.emit(index, bytes(data, length, of: "an event"))
    }
}

@_cdecl("trireme_answers_expire")
public func expireAnswers(_ pointer: OpaquePointer?, _ timestamp: UInt64, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in try effects(pointer).pointee.expire(at: timestamp) }
}

@_cdecl("trireme_refuse_read")
public func refuseRead(_ pointer: OpaquePointer?, _ index: UInt32, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in try effects(pointer).pointee.refuseRead(index) }
}

/// `trireme_user_of`.
@_cdecl("trireme_user_of")
public func userOfCommand(
    _ pointer: OpaquePointer?, _ index: UInt32, _ name: UnsafeMutablePointer<trireme_bytes>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try required(name, "name").pointee = effects(pointer).pointee.user(of: index)
    }
}
