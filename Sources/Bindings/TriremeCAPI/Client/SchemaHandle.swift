// What a trireme_schema is. Any thread.
import CTriremeAPI
import Glibc
import Trireme
import TriremeClient

final class SchemaHandle: Sendable {
    let coder: JSONCoder

    fileprivate init(_ schema: ServiceSchema) { coder = JSONCoder(schema) }

    static func at(_ pointer: UnsafeRawPointer) -> SchemaHandle { Unmanaged.fromOpaque(pointer).takeUnretainedValue() }
}

private func coder(_ pointer: UnsafeRawPointer?) throws(TriremeError) -> JSONCoder {
    SchemaHandle.at(try required(pointer, "schema")).coder
}
private func isTagged(_ flags: UInt32) throws(TriremeError) -> Bool {
    try check(flags: flags, known: TRIREME_TAGGED | TRIREME_READABLE, of: "the call")
    return flags & UInt32(TRIREME_TAGGED) != 0
}
private func role(_ number: UInt32) throws(TriremeError) -> ServiceSchema.Role {
    try choice(number, "role", among: [.command, .reply, .query, .answer, .event])
}

@_cdecl("trireme_fetch_schema")
public func fetchSchema(
    _ options: UnsafeRawPointer?, _ timeout: Int32, _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let (result, options) = (try required(result, "schema"), try trireme_connect_options(from: options, "options"))
        result.pointee = nil
        _ = try required(options.addresses, "addresses")
        let schema = try ServiceSchema.fetch(
            with: RemoteSettings(options), timeout: duration(milliseconds: timeout) ?? RemoteEnd.forever)
        result.pointee = Unmanaged.passRetained(SchemaHandle(schema)).toOpaque()
    }
}

@_cdecl("trireme_schema_free")
public func freeSchema(_ pointer: UnsafeRawPointer?) {
    if let pointer { Unmanaged<SchemaHandle>.fromOpaque(pointer).release() }
}

@_cdecl("trireme_get_schema")
public func getSchema(
    _ pointer: UnsafeRawPointer?, _ target: UnsafeMutableRawPointer?, _ capacity: Int,
    _ length: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try store(whole: coder(pointer).schema.json, at: target, capacity: capacity, length: length)
    }
}

@_cdecl("trireme_encode")
public func encodeValue(
    _ pointer: UnsafeRawPointer?, _ number: UInt32, _ flags: UInt32, _ json: UnsafePointer<CChar>?,
    _ target: UnsafeMutableRawPointer?,
    _ capacity: Int, _ length: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let (json, length) = (try required(json, "json"), try required(length, "length"))
        length.pointee = 0
        let text = Array(try bytes(json, strlen(json), of: "the JSON"))
        let encoded = try coder(pointer).encode(text, as: role(number), isTagged: isTagged(flags))
        length.pointee = encoded.count
        guard UInt(bitPattern: capacity) >= encoded.count else {
            throw .argument(
                "the capacity is \(capacity) bytes, and the value needs \(encoded.count): pass a larger buffer")
        }
        UnsafeMutableRawBufferPointer(start: try required(target, "data"), count: encoded.count).copyBytes(
            from: encoded)
    }
}

@_cdecl("trireme_decode")
public func decodeValue(
    _ pointer: UnsafeRawPointer?, _ number: UInt32, _ flags: UInt32, _ value: UnsafePointer<trireme_bytes>?,
    _ target: UnsafeMutableRawPointer?, _ capacity: Int, _ length: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        length?.pointee = 0
        let value = try required(value, "value").pointee
        let json = try coder(pointer).decode(
            bytes(value.data, value.length, of: "the value"), as: role(number), isTagged: isTagged(flags),
            isReadable: flags & UInt32(TRIREME_READABLE) != 0)
        try store(whole: json.line, at: target, capacity: capacity, length: length)
    }
}
