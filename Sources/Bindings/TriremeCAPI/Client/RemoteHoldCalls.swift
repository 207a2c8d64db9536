// What a trireme_remote_hold is: the calling thread waits for the order.
import CTriremeAPI
import Trireme
import TriremeClient

private func change(
    _ pointer: UnsafeRawPointer?, within timeout: Int32,
    _ body: @escaping @Sendable (RemoteHold) async throws(TriremeError) -> Void
) throws(TriremeError) {
    try Callback.prepareToWait()
    let hold = Unmanaged<RemoteHold>.fromOpaque(try required(pointer, "hold")).takeUnretainedValue()
    try blocking(cancellingAfter: duration(milliseconds: timeout)) { () throws(TriremeError) in
        do throws(TriremeError) { try await body(hold) } catch {
            guard Task.isCancelled else { throw error }
            throw TriremeError(
                .outcomeUnknown,
                "no replica has confirmed the hold within \(timeout) ms: check that the cluster runs at these addresses, and repeat the call"
            )
        }
    }
}

/// `trireme_open_remote_hold`.
@_cdecl("trireme_open_remote_hold")
public func openRemoteHold(
    _ options: UnsafeRawPointer?, _ name: UnsafePointer<CChar>?, _ feed: UInt32, _ bound: UInt64,
    _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let result = try required(result, "hold")
        result.pointee = nil
        guard let name = String(validatingCString: try required(name, "name")) else {
            throw .argument("name is in another encoding; convert it to UTF-8")
        }
        let hold = try RemoteHold(
            name, of: FeedKind(number: feed), atMostBytes: Int(clamping: bound),
            RemoteSettings(trireme_connect_options(from: options, "options")))
        result.pointee = Unmanaged.passRetained(hold).toOpaque()
    }
}

/// `trireme_keep_remote_hold`.
@_cdecl("trireme_keep_remote_hold")
public func keepRemoteHold(
    _ pointer: UnsafeRawPointer?, _ after: UnsafePointer<CChar>?, _ timeout: Int32, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try change(pointer, within: timeout) { [place = text(after) ?? "[]"] (hold) throws(TriremeError) in
            if place.hasPrefix("[") {
                try await hold.keep(after: ShardCursor(stored: place))
            } else {
                try await hold.keep(after: trireme_position(text: place).inFeed)
            }
        }
    }
}

/// `trireme_release_remote_hold`.
@_cdecl("trireme_release_remote_hold")
public func releaseRemoteHold(_ pointer: UnsafeRawPointer?, _ timeout: Int32, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try change(pointer, within: timeout) { (hold) throws(TriremeError) in try await hold.release() }
    }
}

/// `trireme_remote_hold_free`.
@_cdecl("trireme_remote_hold_free")
public func freeRemoteHold(_ pointer: UnsafeRawPointer?) {
    if let pointer { Unmanaged<RemoteHold>.fromOpaque(pointer).release() }
}
