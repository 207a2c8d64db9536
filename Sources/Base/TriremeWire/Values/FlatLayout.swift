// The fast path for a whole value of numbers, truth values, enums without payloads and a few optionals, or for a case with such a payload.
// It gives the same bytes and values as `ValueEncoder` and `ValueDecoder`.

/// An encoding of fixed length, as moves of 8-byte words.
///
/// It is inlined where the value's size is a constant, so the loop over the words unrolls. The decoder stores whole words,
/// because the caller loads an enum as words, and a load stalls if it spans several stores.
@usableFromInline
struct FlatLayout {
    /// Larger values take the general path, whose `memcpy` is faster for them.
    @inlinable static var sizeLimit: Int { 256 }
    @inlinable static var excessBytes: Int { 8 }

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

    /// The byte that says whether an optional has a value. Each combination of such bytes has a layout of its own.
    @usableFromInline struct Flag {
        /// Its lowest bit is set if the optional is `nil`.
        @usableFromInline let memory: Int32
        @usableFromInline let wire: Int32
        /// On the wire, in this layout.
        @usableFromInline let value: UInt8
        /// The layout in which this optional is `nil` too. Only the flags after the last `nil` have one.
        @usableFromInline let absent: UnsafePointer<FlatLayout>?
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
    @usableFromInline let flags: List<Flag>

    /// Finds the layout for one value, from the one in which no optional is `nil`.
    @inlinable @inline(__always)
    static func choose(from full: UnsafePointer<FlatLayout>, isNil: (Flag) -> Bool) -> UnsafePointer<FlatLayout> {
        var layout = full
        while !layout.pointee.flags.allSatisfy({
            guard let absent = $0.absent, isNil($0) else { return true }
            layout = absent
            return false
        }) {}
        return layout
    }

    /// Writes `byteCount` bytes, and up to ``excessBytes`` after them. Each store of a word may write too much, which a later store corrects.
    @inlinable @inline(__always)
    func encode(_ value: UnsafeRawPointer, size: Int, to output: UnsafeMutableRawPointer) {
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
        _ = flags.allSatisfy {
            output.storeBytes(of: $0.value, toByteOffset: Int($0.wire), as: UInt8.self)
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
            && flags.allSatisfy { input.load(fromByteOffset: Int($0.wire), as: UInt8.self) == $0.value }
            && choices.allSatisfy {
                let code = input.loadUnaligned(fromByteOffset: Int($0.byte.wire), as: UInt32.self)
                guard let tag = $0.table.tag(of: code) else { return false }
                let offset = $0.byte.memory
                add(UInt64(truncatingIfNeeded: tag) &<< UInt64(truncatingIfNeeded: offset &* 8), at: offset & ~7)
                return true
            }
    }
}
