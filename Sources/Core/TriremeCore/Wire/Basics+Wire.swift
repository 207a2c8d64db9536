// How versions and addresses are written in messages and records.

extension WireWriter {
    public mutating func put(_ versions: Versions) {
        put(versions.levelByte)
        put(versions.machine)
    }
}
extension WireReader {
    /// Zeros stand for the first versions: whoever knows no others leaves the bytes out of use.
    public mutating func takeVersions() -> Versions { Versions(levelByte: take(), machine: max(1, take())) }
}

extension WireWriter {
    /// Writes 4 bytes, or 16 if `isWide`.
    mutating func put(_ address: IPAddress, isWide: Bool) {
        precondition(isWide || !address.isV6, "an IPv6 address does not fit 4 bytes")
        put(address.low)
        guard isWide else { return }
        put(address.middle)
        put(address.high)
    }
}

extension WireReader {
    mutating func takeAddress(isWide: Bool) -> IPAddress {
        var address = IPAddress(v4: take())
        if isWide { (address.middle, address.high) = (take(), take()) }
        return address
    }
}
