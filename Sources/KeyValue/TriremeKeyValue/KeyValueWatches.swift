// The keys that clients watch. It is replicated state, and belongs to the thread that executes.
import Trireme

/// Tells whether a key was written between a WATCH and its EXEC, even if the key has its old value again.
///
/// WATCH gives the key a *token*, and each write that leaves a value takes the token away. No token is given twice. The client holds a *stamp*,
/// which combines the token with the key's fingerprint. So a key that is deleted, flushed or expired needs no step here: its fingerprint differs
/// until a write creates it again.
///
/// The store does not know when a client stops watching. So it keeps two generations of tokens, and drops the older one when the recent one is
/// full. A lost token aborts its transactions, which is safe.
package struct KeyValueWatches {
    /// Below this version of the store, WATCH compares fingerprints alone.
    package static var firstVersion: Int { 8 }
    /// A token lasts at least until so many other keys have got one.
    package static var keysMaximum: Int { 65_536 }
    /// The low bits of a token are its key's range.
    private static var rangeMask: UInt64 { UInt64(KeyRange.count - 1) }
    private static var headerBytes: Int { 16 }

    private var recent: KeyValueTokens = KeyValueTokens()
    private var older: KeyValueTokens = KeyValueTokens()
    /// Each token is a hash of the one before, its key and its time, so that two shards give different tokens. 0 before the first WATCH.
    private var lastToken: UInt64 = 0

    var wasUsed: Bool { lastToken != 0 }
    /// 0 before the first WATCH, as in the versions that have no tokens.
    var digest: UInt64 { lastToken &+ recent.digest &+ older.digest &* 3 }

    mutating func watch(_ hash: UInt64, range: Int, at now: UInt64) {
        guard recent[hash] == nil else { return }
        let token: UInt64 = older.remove(hash) ?? nextToken(hash, range: range, at: now)
        add(token, for: hash)
    }

    private mutating func add(_ token: UInt64, for hash: UInt64) {
        if recent.count == Self.keysMaximum { older = exchange(&recent, with: KeyValueTokens()) }
        recent.insert(token, for: hash)
    }

    private mutating func nextToken(_ hash: UInt64, range: Int, at now: UInt64) -> UInt64 {
        let mixed: UInt64 = withUnsafeBytes(of: (lastToken.littleEndian, hash.littleEndian, now.littleEndian)) {
            KeyValueHash.hash($0, seed: 0)
        }
        lastToken = mixed & ~Self.rangeMask | 1 << 63 | UInt64(range)
        return lastToken
    }

    /// One comparison while no key has a token.
    @inline(__always)
    mutating func noteWrite(_ hash: UInt64) { if recent.count | older.count != 0 { forget(hash) } }

    @inline(never)
    private mutating func forget(_ hash: UInt64) { if recent.remove(hash) == nil { _ = older.remove(hash) } }

    /// What WATCH replies. A stamp is even and not 0, so it never equals a fingerprint.
    func stamp(_ hash: UInt64, fingerprint: UInt64) -> UInt64 {
        guard wasUsed else { return fingerprint }
        // The key has lost its token already. `holds` accepts no stamp with this bit.
        guard let token = recent[hash] ?? older[hash] else { return 2 }
        return withUnsafeBytes(of: fingerprint.littleEndian) { KeyValueHash.hash($0, seed: token) } & ~7 | 4
    }

    /// - Parameter seen: a stamp, or a bare fingerprint. That comes from MSETNX, or from a WATCH below ``firstVersion``.
    func holds(_ seen: UInt64, _ hash: UInt64, fingerprint: UInt64) -> Bool {
        seen == fingerprint || seen & 2 == 0 && seen == stamp(hash, fingerprint: fingerprint)
    }

    // MARK: Moves

    /// The tokens of ranges that leave, as entries of a piece. They are sorted, since the order of slots differs between replicas ◆.
    func export(_ ranges: KeyRanges) -> [UInt8] {
        var piece: KeyValuePiece = KeyValuePiece()
        for (hash, token) in tokens(in: ranges).sorted(by: <) {
            withUnsafeBytes(of: hash.littleEndian) { piece.add(.token, $0, number: token) }
        }
        return piece.bytes
    }

    /// The ranges arrive with the tokens in `piece`. Those from an earlier stay here are void, since another shard may have written the keys ◆.
    mutating func replace(_ ranges: KeyRanges, from piece: [UInt8]) {
        for (hash, _) in tokens(in: ranges) { forget(hash) }
        _ = KeyValuePiece.visit(piece) { entry in
            guard entry.kind == .token, entry.first.count == 8 else { return true }
            let hash: UInt64 = KeyValueTable.nonZero(UInt64(bitPattern: KeyValueCommand.number(entry.first)))
            forget(hash)
            add(entry.number, for: hash)
            if !wasUsed { lastToken = 1 }
            return true
        }
    }

    private func tokens(in ranges: KeyRanges) -> [(UInt64, UInt64)] {
        [recent, older].flatMap { $0.all { ranges.contains(range: Int($0 & Self.rangeMask)) } }
    }

    // MARK: Snapshots

    func write(to writer: inout SnapshotWriter) throws(SnapshotError) {
        try writer.write(lastToken)
        try writer.write(UInt32(recent.count))
        try writer.write(UInt32(older.count))
        try recent.write(to: &writer)
        try older.write(to: &writer)
    }

    /// How many bytes the watches take that begin at `offset`. A lower bound, if `bytes` ends before their counts.
    static func bytesInSnapshot(_ bytes: UnsafeRawBufferPointer, at offset: Int) -> Int {
        guard bytes.count >= offset + headerBytes else { return headerBytes }
        return [8, 12].reduce(headerBytes) {
            let count = UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: offset + $1, as: UInt32.self))
            return $0 + 16 * min(Int(count), keysMaximum)
        }
    }
}

extension KeyValueWatches {
    init(from reader: inout SnapshotReader) throws(SnapshotError) {
        lastToken = try reader.read(UInt64.self)
        let counts: (recent: Int, older: Int) = (Int(try reader.read(UInt32.self)), Int(try reader.read(UInt32.self)))
        guard wasUsed, max(counts.recent, counts.older) <= Self.keysMaximum else {
            throw .malformed("its list of watched keys is damaged")
        }
        recent = try KeyValueTokens(from: &reader, count: counts.recent)
        older = try KeyValueTokens(from: &reader, count: counts.older)
    }
}
