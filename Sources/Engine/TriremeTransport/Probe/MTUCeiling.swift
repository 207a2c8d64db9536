// The longest datagram that this host's kernel sends to all members without fragmenting it. Pure: time is a value, in nanoseconds.

/// Reading the routes takes several system calls for each member. So that waits for a change of the interface, or for a refused send.
package struct MTUCeiling {
    /// A ceiling below the interface's MTU is tried again after so long.
    private static var retryNanoseconds: UInt64 { 5_000_000_000 }

    package private(set) var bytes: Int
    private(set) var interfaceBytes: Int
    private var retryAt: UInt64

    package init(bytes: Int, interfaceBytes: Int, now: UInt64) {
        (self.bytes, self.interfaceBytes, retryAt) = (bytes, interfaceBytes, now + Self.retryNanoseconds)
    }

    package mutating func review(interfaceBytes found: Int, now: UInt64, readRoutes: () -> Int) {
        guard found != interfaceBytes || (bytes < found && now >= retryAt) else { return }
        self = MTUCeiling(bytes: readRoutes(), interfaceBytes: found, now: now)
    }

    /// The kernel has refused a send. Returns whether the ceiling has fallen.
    ///
    /// - Parameter tooLong: the MTU of a single datagram that was too long. No route shows what an IPsec policy adds, for example.
    package mutating func noteRefusal(interfaceBytes found: Int, routeBytes: Int, tooLong: Int?, now: UInt64) -> Bool {
        let guess = tooLong.map { mtu in PathSizes.usual.last { $0 < mtu } ?? FragmentPlan.mtuBytesMinimum }
        guard let lower = routeBytes < bytes ? routeBytes : guess else { return false }
        self = MTUCeiling(bytes: lower, interfaceBytes: found, now: now)
        return true
    }
}
