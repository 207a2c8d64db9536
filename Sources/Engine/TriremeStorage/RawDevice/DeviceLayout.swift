// Where the segments of a log are on a raw device. The log names segments as it does in a directory, so recovery runs the same code.
import TriremeCore

/// The places of a log's segments on a block device.
public struct DeviceLayout: Equatable, Sendable {
    /// The label is in the first pages, and the rest of these bytes is zero. Segments follow at a boundary that suits every disk.
    static let headBytes = 1 << 20
    /// A superblock has room for the places of so many segments.
    static let segmentsMaximum = 1_024

    /// The name under which the device was opened.
    public let path: String
    private let segmentBytes: UInt64
    /// For each segment file, its place among the device's segments.
    let places: [UInt16]

    /// - Parameter places: nil for a new log, whose segments are in order.
    init(_ path: String, _ geometry: LogGeometry, places: [UInt16]? = nil) {
        self.path = path
        segmentBytes = UInt64(geometry.segmentBytes)
        self.places = places ?? (0..<geometry.segments).map { UInt16($0) }
    }

    /// The byte of the device at which a segment begins. Other files are in the directory, and begin at 0.
    public func firstByte(of file: StorageFile) -> UInt64 {
        guard case .segment(let i) = file else { return 0 }
        return UInt64(Self.headBytes) + UInt64(places[i]) * segmentBytes
    }
    /// The first byte behind all segments.
    var endOffset: UInt64 { UInt64(Self.headBytes) + (UInt64(places.max() ?? 0) + 1) * segmentBytes }
    /// The least size of the device.
    var neededBytes: UInt64 { endOffset + UInt64(DeviceLabel.bytes) }

    /// How many bytes of a range are within its file. A segment ends where the next one begins.
    func count(_ bytes: Int, of file: StorageFile, at offset: UInt64) -> Int {
        guard case .segment = file else { return bytes }
        return Int(min(UInt64(bytes), max(segmentBytes, offset) - offset))
    }

    /// The layout with another number of segments. Stream segments from `first` on keep their places, and new ones get free places.
    func changed(to geometry: LogGeometry, from first: UInt64) -> DeviceLayout {
        let used = Set(places)
        var free = (0...UInt16.max).lazy.filter { !used.contains($0) }.makeIterator()
        var changed = [UInt16](repeating: 0, count: geometry.segments)
        for i in 0..<changed.count {
            let segment = first + UInt64(i)
            changed[Int(segment % UInt64(changed.count))] =
                i < places.count ? places[Int(segment % UInt64(places.count))] : free.next()!
        }
        return DeviceLayout(path, geometry, places: changed)
    }

    static func check(_ geometry: LogGeometry) throws(StorageError) {
        guard geometry.segments > segmentsMaximum else { return }
        throw StorageError(
            .settings,
            "\(.segments) is \(geometry.segments), and a log on a device has \(segmentsMaximum) at most: lower it")
    }
}
