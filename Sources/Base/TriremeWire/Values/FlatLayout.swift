// The fast path for a whole value of numbers, truth values and enums without payloads, or for a case with such a payload.
// It gives the same bytes and values as `ValueEncoder` and `ValueDecoder`.

/// An encoding of fixed length, as moves of 8-byte words.
///
/// It is inlined where the value's size is a constant, so the loop over the words unrolls. The decoder stores whole words,
/// because the caller loads an enum as words, and a load stalls if it spans several stores.
@usableFromInline
struct FlatLayout {
    /// Larger values take the general path, whose `memcpy` is faster for them.
    @inlinable static var sizeLimit: Int { 256 }

    /// The part of a word in memory that comes from one load of the wire.
    @usableFromInline struct Piece {
        @usableFromInline var source: Int32 = 0
        /// In `words`, where the encoder stores the word. In `extras`, the word's offset in memory.
        @usableFromInline var target: Int32
        @usableFromInline var rotation: UInt64 = 0
        @usableFromInline var mask: UInt64 = 0
        /// In `words`, the tag of the enclosing enum. In `extras`, the bits that a `Bool` must not have.
        @usableFromInline var bits: UInt64 = 0

        @inlinable @inline(__always) func load(from bytes: UnsafeRawPointer) -> UInt64 {
            let word = bytes.loadUnaligned(fromByteOffset: Int(source), as: UInt64.self)
            return (word &<< rotation | word &>> (0 &- rotation)) & mask
        }
    }

    /// A byte that the encoder copies by itself. The mask removes the tag of an enclosing enum from spare bits.
    @usableFromInline struct Byte {
        @usableFromInline let memory: Int32
        @usableFromInline let wire: Int32
        @usableFromInline let mask: UInt8
    }

    /// A field that is an enum without payloads.
    @usableFromInline struct Choice {
        @usableFromInline let byte: Byte
        @usableFromInline let table: CaseTable
        @usableFromInline let codes: UnsafePointer<UInt32>
    }

    /// Elements that a `while` loop walks, which keeps the compiler from unrolling loops that run once or twice.
    @usableFromInline struct List<Element> {
        @usableFromInline let start: UnsafePointer<Element>?
        @usableFromInline let end: UnsafePointer<Element>?

        init(_ elements: [Element]) {
            start = elements.isEmpty ? nil : immortal(elements).baseAddress
            end = start?.advanced(by: elements.count)
        }

        @inlinable @inline(__always) func allSatisfy(_ body: (Element) -> Bool) -> Bool {
            guard var next = start else { return true }
            repeat {
                guard body(next.pointee) else { return false }
                next += 1
            } while next != end
            return true
        }
    }

    @usableFromInline let byteCount: Int
    /// The code of the case, which starts the bytes. It is 0 for a type that is not an enum.
    @usableFromInline let code: UInt32
    /// The first piece of every word.
    @usableFromInline let words: UnsafePointer<Piece>
    /// So many words from the first on follow the code on the wire as they are in memory.
    @usableFromInline let wholeWords: Int
    @usableFromInline let extras: List<Piece>
    @usableFromInline let bytes: List<Byte>
    @usableFromInline let choices: List<Choice>

    /// Replaces the buffer's bytes. Each store of a word may write too much, which a later store corrects.
    @inlinable @inline(__always)
    func encode(_ value: UnsafeRawPointer, size: Int, into buffer: inout WireBuffer) {
        let output = buffer.base
        buffer.count = byteCount
        output.storeBytes(of: code, as: UInt32.self)
        for index in 0..<size / 8 {
            let word = value.loadUnaligned(fromByteOffset: index &* 8, as: UInt64.self)
            let target = index < wholeWords ? 4 &+ index &* 8 : Int(words[index].target)
            output.storeBytes(of: word, toByteOffset: target, as: UInt64.self)
        }
        if size % 8 != 0 {
            (output + Int(words[size / 8].target)).copyMemory(from: value + (size & ~7), byteCount: size % 8)
        }
        _ = bytes.allSatisfy {
            let byte = value.load(fromByteOffset: Int($0.memory), as: UInt8.self)
            output.storeBytes(of: byte & $0.mask, toByteOffset: Int($0.wire), as: UInt8.self)
            return true
        }
        _ = choices.allSatisfy {
            let tag = value.load(fromByteOffset: Int($0.byte.memory), as: UInt8.self) & $0.byte.mask
            output.storeBytes(of: $0.codes[Int(tag)], toByteOffset: Int($0.byte.wire), as: UInt32.self)
            return true
        }
    }

    /// - Parameters:
    ///   - input: `byteCount` bytes, and at least 8.
    ///   - target: whole, aligned words.
    @inlinable @inline(__always)
    func decode(_ input: UnsafeRawPointer, size: Int, into target: UnsafeMutableRawPointer) -> Bool {
        @inline(__always) func add(_ bits: UInt64, at offset: Int32) {
            let word = target + Int(offset)
            word.storeBytes(of: word.load(as: UInt64.self) | bits, as: UInt64.self)
        }
        for index in 0..<(size &+ 7) / 8 {
            let word =
                index < wholeWords
                ? input.loadUnaligned(fromByteOffset: 4 &+ index &* 8, as: UInt64.self)
                : words[index].load(from: input) | words[index].bits
            target.storeBytes(of: word, toByteOffset: index &* 8, as: UInt64.self)
        }
        return extras.allSatisfy {
            let bits = $0.load(from: input)
            add(bits, at: $0.target)
            return bits & $0.bits == 0
        }
            && choices.allSatisfy {
                let code = input.loadUnaligned(fromByteOffset: Int($0.byte.wire), as: UInt32.self)
                guard let tag = $0.table.tag(of: code) else { return false }
                let offset = $0.byte.memory
                add(UInt64(truncatingIfNeeded: tag) &<< UInt64(truncatingIfNeeded: offset &* 8), at: offset & ~7)
                return true
            }
    }
}

// MARK: Compiling

extension FlatLayout {
    /// Gives a layout to a type, or to those of its cases that can have one.
    static func add(to plan: PlanPointer) {
        guard plan.pointee.size <= sizeLimit else { return }
        let zeros = [UInt64](repeating: 0, count: plan.pointee.size / 8 + 1)
        guard plan.pointee.kind == .enumeration else {
            guard isFlat(plan), plan.pointee.leastBytes > 0 else { return }
            plan.pointee.flat = immortal([FlatLayout(plan, code: nil, blank: zeros)]).baseAddress
            return
        }
        let layouts = plan.pointee.members.enumerated().map { tag, member -> UnsafePointer<FlatLayout>? in
            guard !member.isIndirect, isFlat(member.plan) else { return nil }
            var blank = zeros
            plan.pointee.type.add(tag: tag, to: &blank)
            return immortal([FlatLayout(member.plan, code: member.code, blank: blank)]).baseAddress
        }
        if !layouts.isEmpty { plan.pointee.flatCases = immortal(layouts).baseAddress }
    }

    /// Any buffer has room for the code, the fields and the excess of the last word.
    private static func isFlat(_ plan: PlanPointer) -> Bool {
        plan.pointee.steps.allSatisfy { $0.action != .other && $0.action != .added }
            && 4 + plan.pointee.leastBytes + 8 <= WireBuffer.leastCapacity
    }

    /// - Parameters:
    ///   - plan: the type, or the payload.
    ///   - blank: the value's memory if all fields are zero.
    private init(_ plan: PlanPointer, code: UInt32?, blank: [UInt64]) {
        var wire = code == nil ? 0 : 4
        let byteCount = wire + plan.pointee.leastBytes
        // The encoder stores a word that does not start with a number after the end.
        var words = blank.map { Piece(target: Int32(byteCount), bits: $0) }
        var (extras, bytes, choices) = ([Piece](), [Byte](), [Choice]())
        for step in plan.pointee.steps {
            if step.action == .simpleCase {
                let codes = step.plan.pointee.members.map(\.code)
                let mask = UInt8.max >> UInt8(codes.count - 1).leadingZeroBitCount
                choices.append(
                    Choice(
                        byte: Byte(memory: Int32(step.offset), wire: Int32(wire), mask: mask),
                        table: step.plan.pointee.cases!, codes: immortal(codes).baseAddress!))
                wire += 4
                continue
            }
            var memory = step.offset
            while memory < step.offset + step.byteCount {
                let (word, place) = memory.quotientAndRemainder(dividingBy: 8)
                let count = min(8 - place, step.offset + step.byteCount - memory)
                // A load must not pass the end of the bytes.
                let source = min(wire, max(byteCount - 8, 0))
                var piece = Piece(
                    source: Int32(source), target: Int32(word * 8),
                    rotation: UInt64(((place - (wire - source)) * 8) & 63),
                    mask: (UInt64.max >> (64 - count * 8)) << (place * 8))
                if step.action == .copy, words[word].mask == 0 {
                    piece.target = place == 0 ? Int32(wire) : words[word].target
                    piece.bits = words[word].bits
                    words[word] = piece
                } else {
                    piece.bits = step.action == .bool ? 0xFE << (place * 8) : 0
                    extras.append(piece)
                }
                if step.action == .bool || place != 0 {
                    bytes += (0..<count).map {
                        Byte(memory: Int32(memory + $0), wire: Int32(wire + $0), mask: step.action == .bool ? 1 : .max)
                    }
                }
                memory += count
                wire += count
            }
        }
        (self.byteCount, self.code, self.words) = (byteCount, code ?? 0, immortal(words).baseAddress!)
        wholeWords =
            words.enumerated().prefix {
                $1.mask == .max && $1.source == 4 + $0 * 8 && $1.target == $1.source && $1.bits == 0
            }.count
        (self.extras, self.bytes, self.choices) = (List(extras), List(bytes), List(choices))
    }
}
