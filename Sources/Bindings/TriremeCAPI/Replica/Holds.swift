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
            let hold = try await replica.holds().first { $0.name.utf8.elementsEqual(name.utf8) }
            try await hold?.release()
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

extension trireme_hold {
    fileprivate init(_ hold: FeedHold) {
        self.init()
        feed = UInt32(hold.kind == .events ? TRIREME_EVENTS : TRIREME_COMMANDS)
        (position, bound_bytes) = (trireme_position(hold.position), UInt64(hold.boundBytes))
        withUnsafeMutableBytes(of: &name) { TriremeCAPI.store(hold.name, in: $0) }
    }
}
