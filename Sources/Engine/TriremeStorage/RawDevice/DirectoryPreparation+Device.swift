// What a start does where the log is on a raw device, or is configured to be. The caller holds the directory's lock.
import TriremeCore

extension DirectoryPreparation {
    /// A setting that was added or removed must not pass for a log whose segments are lost.
    func refuseOtherPlace(_ superblock: Superblock) throws(StorageError) {
        guard (superblock.devicePlaces == nil) != (devicePath == nil) else { return }
        let found =
            devicePath.map { "its log is in the directory, but logDevice is \($0): remove that setting" }
            ?? "its log is on the device \(LogDevice.lastPath(of: path) ?? "that it was formatted with"), but this member has no "
            + "logDevice: set it again"
        throw StorageError(
            .settings,
            "data directory \(path): \(found). To move the log, empty the directory while all other members are up, and start once "
                + "with \(.join). \(Advice.beforeEmptying). Nothing was changed")
    }

    /// Gives the log the number of segments that the configuration wants. No record moves: one update of the superblock changes the
    /// number and the places together.
    func arrange(
        _ log: LogDevice, _ found: Superblock, _ order: [Int], _ superblockFile: inout RingDevice
    ) throws(StorageError) -> DeviceLayout {
        let old = DeviceLayout(log.device.path, found.geometry, places: found.devicePlaces)
        guard wanted.segments != found.geometry.segments else { return old }
        try DeviceLayout.check(wanted)
        if wanted.segments < found.geometry.segments { try refuseTooFew(found) }
        let layout = old.changed(to: wanted, from: found.geometry.segment(found.logStart))
        try log.device.checkSize(layout)
        try log.makeRoom(for: layout, afterStep: afterStep)
        for i in 0..<wanted.segments where !old.places.contains(layout.places[i]) {
            let first = layout.firstByte(of: .segment(i))
            try log.device.fillWithZeros(first..<first + UInt64(wanted.segmentBytes))
            afterStep()
        }
        var superblock = found
        superblock.geometry = wanted
        superblock.devicePlaces = layout.places
        superblock.sequence += 1
        try superblockFile.writeSuperblock(superblock, order: order)
        afterStep()
        tell("data directory \(path): its log has \(wanted.segments) segments now; it had \(found.geometry.segments)")
        return layout
    }
}
