// Linearizable reads of a gateway that makes its own, as the benchmark's does. The reactor's thread.

/// One queue and its writing end.
package struct ReadFeed {
    /// For ``Gateway/readQueues``.
    package let queues = ReadQueues()
    private var writer: ReadRing.Writer

    package init(windowBatches: Int) {
        let queue = ReadQueue(windowBatches: windowBatches)
        writer = ReadRing.Writer(queue.ring)
        queues.add(queue)
    }

    /// Has reads written in place. Returns false if there is no room.
    ///
    /// - Parameter fill: writes at least one read, laid out as commands with headers are. It returns the bytes that it wrote.
    package mutating func append(bytesMaximum: Int, _ fill: (UnsafeMutableRawPointer) -> Int) -> Bool {
        writer.append(bytesMaximum: bytesMaximum, fill)
    }
}
