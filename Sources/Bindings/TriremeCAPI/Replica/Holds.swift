// Holds for C: the calling thread waits for the order.
import CTriremeAPI
import Trireme

@_cdecl("trireme_set_hold")
public func setHold(_ pointer: UnsafeRawPointer?, _ hold: UnsafeRawPointer?, _ timeout: Int32, _ error: ErrorPointer)
    -> Int32
{
    reporting(to: error) { () throws(TriremeError) in
        let (replica, hold) = (try ReplicaHandle.at(pointer).replica, try trireme_hold(from: hold, "hold"))
        let name = withUnsafeBytes(of: hold.name) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
        let (kind, position, bound) = (
            try FeedKind(number: hold.feed), hold.position.inFeed, Int(clamping: hold.bound_bytes)
        )
        _ = try blocking(cancellingAfter: duration(milliseconds: timeout)) { () async throws(TriremeError) in
            try await replica.hold(name, of: kind, after: position, atMostBytes: bound)
        }
    }
}

@_cdecl("trireme_release_hold")
public func releaseHold(
    _ pointer: UnsafeRawPointer?, _ name: UnsafePointer<CChar>?, _ timeout: Int32, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let (replica, name) = (try ReplicaHandle.at(pointer).replica, try required(text(name), "name"))
        try blocking(cancellingAfter: duration(milliseconds: timeout)) { () async throws(TriremeError) -> Void in
            try await replica.releaseHold(name)
        }
    }
}

@_cdecl("trireme_get_holds")
public func getHolds(
    _ pointer: UnsafeRawPointer?, _ target: UnsafeMutableRawPointer?, _ capacity: Int,
    _ count: UnsafeMutablePointer<Int>?, _ timeout: Int32, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let (replica, count) = (try ReplicaHandle.at(pointer).replica, try required(count, "count"))
        let array = try SizedArray<trireme_hold>(target, count: capacity, "holds")
        let holds = try blocking { () async throws(TriremeError) in
            try await replica.holds(timeout: duration(milliseconds: timeout))
        }
        count.pointee = holds.count
        array.fill(with: holds.map(trireme_hold.init))
    }
}

/// `trireme_get_feed_bounds`.
@_cdecl("trireme_get_feed_bounds")
public func getFeedBounds(
    _ pointer: UnsafeRawPointer?, _ feed: UInt32, _ oldest: UnsafeMutablePointer<trireme_position>?,
    _ newest: UnsafeMutablePointer<trireme_position>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let bounds = try ReplicaHandle.withoutWaiting(at: pointer).replica.feedBounds(of: FeedKind(number: feed))
        try required(oldest, "oldest").pointee = bounds.map { trireme_position($0.oldest) } ?? trireme_position()
        try required(newest, "newest").pointee = bounds.map { trireme_position($0.newest) } ?? trireme_position()
    }
}

extension trireme_hold {
    fileprivate init(_ hold: FeedHold) {
        self.init()
        feed = UInt32(hold.kind == .events ? TRIREME_EVENTS : TRIREME_COMMANDS)
        (position, bound_bytes) = (trireme_position(hold.position), UInt64(hold.boundBytes))
        withUnsafeMutableBytes(of: &name) { TriremeCAPI.store(hold.name, in: $0) }
    }
}
