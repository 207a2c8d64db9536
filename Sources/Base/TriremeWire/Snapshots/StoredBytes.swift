// The bytes of a stored value that have come so far, and how a part of them becomes a value of this release.

/// Why a snapshot's value does not load.
struct LoadFault: Error {
    enum Cause {
        case migration(Migration.Fault)
        case decoding(DecodingFault.Reason)
        case other(WireError)
    }
    let cause: Cause
    /// Innermost first.
    var path: [String] = []

    func error(in root: String) -> WireError {
        let place = DecodingFault(path: path).place(in: root)
        return switch cause {
        case .migration(let fault): WireError(fault.sentence(at: place))
        case .decoding(let reason):
            WireError(
                "\(place) in the snapshot does not decode: \(DecodingFault(reason: reason).explanation); "
                    + "run the release that wrote it, or let the type's init?(representation:) accept what it gives")
        case .other(let error): error
        }
    }
}

/// Memory that waits for a value.
struct Vacancy {
    let target: UnsafeMutableRawPointer
    let plan: PlanPointer
    /// The index of its ``SchemaMatch``.
    let match: Int
    var isItem: Bool = false
    var depth: Int = 0
}

final class StoredBytes {
    /// A shorter value waits until all its bytes have come.
    private static var wholeBytesMaximum: Int { 4_096 }

    let matches: [SchemaMatch]
    let migrates: Bool
    /// At hand, and not yet used.
    @exclusivity(unchecked) var bytes: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    /// Those that follow.
    @exclusivity(unchecked) var laterBytes: Int
    /// Without it, the attempts on a large value that cannot be split would take quadratic time.
    @exclusivity(unchecked) private var awaitedBytes: Int = 0
    @exclusivity(unchecked) private var migration: Migration

    init(count: Int, matches: [SchemaMatch], migrates: Bool) {
        (laterBytes, self.matches, self.migrates) = (count, matches, migrates)
        migration = Migration(matches: matches)
    }

    /// `nil` while they have not come.
    func take(_ count: Int) throws(LoadFault) -> UnsafeRawBufferPointer? {
        guard count <= bytes.count + laterBytes else { throw LoadFault(cause: .decoding(.truncated)) }
        guard count <= bytes.count else { return nil }
        defer { bytes = UnsafeRawBufferPointer(rebasing: bytes[count...]) }
        return UnsafeRawBufferPointer(rebasing: bytes[..<count])
    }

    /// Returns whether the vacancy has its value. Otherwise call it again with more bytes.
    ///
    /// - Parameter partial: keeps a large value between the calls.
    func fill(_ vacancy: Vacancy, _ partial: inout PartialValue?) throws(LoadFault) -> Bool {
        if partial == nil {
            guard bytes.count >= awaitedBytes || laterBytes == 0 else { return false }
            awaitedBytes = 0
            if try fillAtOnce(vacancy) { return true }
            guard bytes.count >= Self.wholeBytesMaximum else { return false }
            partial = try PartialValue(vacancy, from: self)
            if partial == nil { awaitedBytes = 2 * bytes.count }
        }
        guard try partial?.goOn() == true else { return false }
        partial = nil
        return true
    }

    /// Decodes as many whole entries of a dictionary as are at hand and need no migration. Returns how many.
    func fillEntries(
        of plan: PlanPointer, _ keys: UnsafeMutableRawPointer, _ values: UnsafeMutableRawPointer, atMost most: Int
    ) -> Int {
        guard !migrates, awaitedBytes == 0 else { return 0 }
        let (key, value) = (plan.inner, plan.pointee.members[1].plan)
        var (decoder, leftBytes) = (ValueDecoder(bytes, isSnapshot: true), bytes.count)
        defer { bytes = UnsafeRawBufferPointer(rebasing: bytes.suffix(leftBytes)) }
        for entry in 0..<most {
            let place = keys + entry * key.pointee.stride
            guard decoder.decodeFirst(place, key, isItem: true) != nil else { return entry }
            guard let left = decoder.decodeFirst(values + entry * value.pointee.stride, value, isItem: false) else {
                key.pointee.type.destroy(place)
                return entry
            }
            leftBytes = left
        }
        return most
    }

    /// Passes over a stored value. Returns false until all its bytes have come.
    func skip(match: Int) throws(LoadFault) -> Bool {
        guard bytes.count >= awaitedBytes || laterBytes == 0 else { return false }
        do {
            let used = try migration.run(bytes, match: match, isItem: false, levels: Nesting.limit)
            (bytes, awaitedBytes) = (UnsafeRawBufferPointer(rebasing: bytes[used...]), 0)
            return true
        } catch {
            guard error == .truncated, laterBytes > 0 else {
                throw LoadFault(cause: .migration(error), path: migration.path)
            }
            awaitedBytes = 2 * bytes.count
            return false
        }
    }

    private func fillAtOnce(_ vacancy: Vacancy) throws(LoadFault) -> Bool {
        var fault: LoadFault?
        do {
            try Nesting.deepen { levels in
                fault = attempt(vacancy, levels: levels)
                switch fault?.cause {
                case .migration(.tooDeep), .decoding(.tooDeep): return false
                default: return true
                }
            }
        } catch { throw LoadFault(cause: .other(error)) }
        guard let fault else { return true }
        switch fault.cause {
        case .migration(.truncated), .decoding(.truncated), .decoding(.count): if laterBytes > 0 { return false }
        default: break
        }
        throw fault
    }

    private func attempt(_ vacancy: Vacancy, levels: Int) -> LoadFault? {
        var (input, usedBytes) = (bytes, Int?.none)
        if migrates {
            do {
                usedBytes = try migration.run(bytes, match: vacancy.match, isItem: vacancy.isItem, levels: levels)
            } catch {
                return LoadFault(cause: .migration(error), path: migration.path)
            }
            input = migration.output.bytes
        }
        var fault = DecodingFault()
        let leftBytes = withUnsafeMutablePointer(to: &fault) { fault in
            var decoder = ValueDecoder(input, levels: levels, isSnapshot: true, fault: fault)
            return decoder.decodeFirst(vacancy.target, vacancy.plan, isItem: vacancy.isItem)
        }
        guard let leftBytes else { return LoadFault(cause: .decoding(fault.reason), path: fault.path) }
        bytes = UnsafeRawBufferPointer(rebasing: bytes[(usedBytes ?? input.count - leftBytes)...])
        return nil
    }
}
