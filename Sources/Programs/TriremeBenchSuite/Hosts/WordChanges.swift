// A page of shared memory, kept alike on two machines: what has changed in it goes over as pairs of place and value.
import TriremeBench
import TriremeTerminal

/// Remembers what the other machine was told of a page.
package struct WordChanges {
    private var told: [UInt64]
    private static let pairBytes = 12

    /// The other side's page is all zeros at first.
    package init(words: Int) { told = [UInt64](repeating: 0, count: words) }

    /// What has changed since the last call, as bytes; empty where nothing has.
    ///
    /// Words are read in their order: one that says that others are valid must stand before them.
    package mutating func take(_ places: Range<Int>, _ read: (Int) -> UInt64) -> [UInt8] {
        var bytes: [UInt8] = []
        for place in places {
            let value = read(place)
            guard value != told[place] else { continue }
            told[place] = value
            withUnsafeBytes(of: UInt32(place).littleEndian) { bytes.append(contentsOf: $0) }
            withUnsafeBytes(of: value.littleEndian) { bytes.append(contentsOf: $0) }
        }
        return bytes
    }

    /// Writes changes into the other side's page, in the opposite order: what says that others are valid is written last.
    package static func apply(_ bytes: [UInt8], to places: Range<Int>, _ write: (Int, UInt64) -> Void)
        throws(CLIError)
    {
        guard bytes.count % pairBytes == 0 else { throw CLIError("the other side sent half a change of a page") }
        for offset in stride(from: bytes.count - pairBytes, through: 0, by: -pairBytes) {
            let (place, value) = bytes.withUnsafeBytes {
                (
                    Int(UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt32.self))),
                    UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: offset + 4, as: UInt64.self))
                )
            }
            guard places.contains(place) else {
                throw CLIError("the other side wants to change word \(place) of a page, where only \(places) are its")
            }
            write(place, value)
        }
    }
}
