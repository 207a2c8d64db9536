// The difference of two monotonic times that different threads may have read.

extension UInt64 {
    /// 0 if `earlier` is later. After a step back of the kernel's clock, one thread's time can be behind another's.
    @inlinable package func elapsed(since earlier: UInt64) -> UInt64 { self - Swift.min(self, earlier) }
}
