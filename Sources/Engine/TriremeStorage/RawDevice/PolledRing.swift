// A ring for the segments of a raw device with poll queues. The kernel lets a polled ring carry no sockets, so the reactor's will not do.
import CTrireme
import Glibc
import TriremeCore

/// Belongs to the thread that makes it. The device is its file 0.
package final class PolledRing {
    let ring: OpaquePointer

    /// Makes the ring, and reads one page through it, so that a device that cannot be polled fails now and not at the first write.
    ///
    /// - Parameter options: tests give those of an ordinary ring, because loop devices cannot be polled.
    /// - Throws: the reason why completions cannot be polled.
    package init(
        _ descriptor: Int32, options: trm_ring_options, region: UnsafeMutableRawBufferPointer?
    ) throws(StorageError) {
        var options = options
        var made: OpaquePointer?
        try call { trm_ring_create(&made, &options, $0, $1) }
        ring = made!
        let registered = trm_ring_register_files(ring, [descriptor], 1)
        guard registered == 0 else { throw StorageError(.io, "io_uring refused the device (\(reason(registered)))") }
        // Without registered memory writes only cost more.
        if let region { _ = sentence { _ = trm_ring_register_region(ring, region.baseAddress!, region.count, $0, $1) } }
        try probe()
    }
    deinit { trm_ring_destroy(ring) }

    private func probe() throws(StorageError) {
        let page = UnsafeMutableRawPointer.allocate(byteCount: Limits.pageBytes, alignment: Limits.pageBytes)
        _ = trm_ring_read(ring, 0, page, UInt32(Limits.pageBytes), 0, 0)
        let end = trm_monotonic_nanoseconds() + 5_000_000_000
        while trm_monotonic_nanoseconds() < end {
            _ = trm_ring_poll_device(ring)
            guard let completion = next() else { continue }
            page.deallocate()
            guard completion.result < 0 else { return }
            throw StorageError(.unsupported, "the kernel refused a polled read (\(reason(completion.result)))")
        }
        // The page is not freed, because the device may still write to it.
        throw StorageError(.io, "a polled read did not complete within 5 s")
    }

    /// A completion that a poll has found. No system call.
    func next() -> trm_completion? {
        var completion = trm_completion()
        return trm_ring_completions(ring, &completion, 1) == 1 ? completion : nil
    }
}

extension RingDevice {
    /// Polls the completions of the log's device from now on, if that is possible. Call it while no operation is in flight.
    ///
    /// - Parameters:
    ///   - reactor: the reactor's ring, which says whether io_uring is in use.
    ///   - region: the memory that reads and writes use.
    /// - Returns: nil where they are polled; otherwise a sentence that says why not.
    public mutating func beginPolling(beside reactor: OpaquePointer, region: UnsafeMutableRawBufferPointer) -> String? {
        guard let device = directory.logDevice?.device else { return nil }
        func refusal(_ why: String) -> String {
            "log device \(device.path): pollLogDevice is set, but \(why). Completions arrive by interrupt"
        }
        guard trm_ring_features(reactor) & UInt32(TRM_RING_THREADS) == 0 else {
            return refusal("polling needs io_uring, and threads do this replica's I/O")
        }
        guard trm_block_device_has_poll_queues(device.descriptor) else {
            return refusal(
                "the device has no poll queues; for NVMe, boot with nvme.poll_queues=2, or remove the setting")
        }
        var options = trm_ring_default_options(UInt32(Self.capacity))
        options.io = UInt32(TRM_IO_URING)
        options.polled = true
        do {
            poll(through: try PolledRing(device.descriptor, options: options, region: region))
            return nil
        } catch {
            return refusal(error.message)
        }
    }
}
