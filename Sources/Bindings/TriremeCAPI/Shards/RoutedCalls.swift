// The functions of trireme.h that only a routing client has.
import CTriremeAPI
import Trireme

extension ClientEnd {
    fileprivate var routed: RoutedEnd {
        get throws(TriremeError) {
            guard let routed = self as? RoutedEnd else { throw .notRouting }
            return routed
        }
    }
}

extension TriremeError {
    static var notRouting: TriremeError {
        .argument(
            "the client does not route by key: connect with the flag TRIREME_BY_KEY (by_key in Python), or call trireme_attach_host"
        )
    }
}

private func keys(_ start: UnsafePointer<trireme_bytes>?, count: Int) throws(TriremeError)
    -> UnsafeBufferPointer<trireme_bytes>
{
    UnsafeBufferPointer(start: count == 0 ? nil : try required(start, "keys"), count: count)
}

@_cdecl("trireme_submit_by_key")
public func submitByKey(
    _ pointer: UnsafeRawPointer?, _ commands: UnsafeRawPointer?, _ start: UnsafePointer<trireme_bytes>?, _ count: Int,
    _ taken: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    taking(pointer, taken, error) { (end, taken) throws(TriremeError) in
        let commands = try SizedArray<trireme_command>(commands, count: count, "commands")
        try end.routed.submit(commands, keys: keys(start, count: count), taken: &taken)
    }
}

@_cdecl("trireme_read_by_key")
public func readByKey(
    _ pointer: UnsafeRawPointer?, _ queries: UnsafeRawPointer?, _ start: UnsafePointer<trireme_bytes>?, _ count: Int,
    _ taken: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    taking(pointer, taken, error) { (end, taken) throws(TriremeError) in
        let queries = try SizedArray<trireme_query>(queries, count: count, "queries")
        try end.routed.read(queries, keys: keys(start, count: count), taken: &taken)
    }
}

@_cdecl("trireme_read_share")
public func readShare(
    _ pointer: UnsafeRawPointer?, _ queries: UnsafeRawPointer?, _ shard: UInt32, _ count: Int,
    _ taken: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    taking(pointer, taken, error) { (end, taken) throws(TriremeError) in
        let queries = try SizedArray<trireme_query>(queries, count: count, "queries")
        try end.routed.read(queries, shareOf: Int(shard), taken: &taken)
    }
}

@_cdecl("trireme_shard_of")
public func shardOfKey(
    _ pointer: UnsafeRawPointer?, _ key: UnsafeRawPointer?, _ length: Int, _ shard: UnsafeMutablePointer<UInt32>?,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let map = try ClientHandle.open(at: pointer).routed.known().ends.map
        try required(shard, "shard").pointee = UInt32(map.shard(of: ShardKey(bytes(key, length, of: "the key"))))
    }
}

@_cdecl("trireme_get_shards")
public func getShards(
    _ pointer: UnsafeRawPointer?, _ target: UnsafeMutableRawPointer?, _ capacity: Int,
    _ count: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let (array, count) = (
            try SizedArray<trireme_shard>(target, count: capacity, "shards"), try required(count, "count")
        )
        let ends = try ClientHandle.open(at: pointer).routed.known().ends
        array.fill(
            with: ends.map.shards.enumerated().map { place, shard in
                let end = ends.made(at: place, for: .requests)
                return trireme_shard(
                    size: 0, id: UInt32(shard.id), outstanding: UInt64(end?.outstanding ?? 0),
                    session: trireme_session(cluster: trireme_cluster(shard.cluster), number: end?.session.number ?? 0))
            })
        count.pointee = ends.map.shards.count
    }
}

@_cdecl("trireme_get_cursor")
public func getCursor(
    _ pointer: UnsafeRawPointer?, _ tag: UInt64, _ text: UnsafeMutableRawPointer?, _ capacity: Int,
    _ length: UnsafeMutablePointer<Int>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        guard let cursor = try ClientHandle.at(pointer).end.routed.cursor(tag: tag)?.description else {
            throw .argument(
                "no subscription has the tag \(tag): get the cursor before the poll after its last completion")
        }
        length?.pointee = cursor.utf8.count
        try store(whole: cursor, at: text, capacity: capacity)
    }
}
