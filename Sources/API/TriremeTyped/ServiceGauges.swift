// The numbers that a service publishes of its state.

/// Takes the gauges of ``ReplicatedService/publish(to:)``. They appear in the metrics as `trireme_service_gauge`, and on the live page.
public struct ServiceGauges: Sendable {
    /// A collector keeps one series for each name, so a gauge for each key of the state would flood it.
    package static let countMaximum: Int = 256
    package static let nameBytesMaximum: Int = 128

    /// What was set so far, by name.
    public private(set) var values: [String: Double] = [:]
    /// The first name that was beyond a limit.
    private(set) var leftOut: String?

    /// Without any gauge, for a test of your service.
    public init() {}

    /// Sets a gauge. A service may have 256 of them, with names of up to 128 bytes. Others are left out, and the log warns.
    public mutating func set(_ name: String, to value: Double) {
        guard name.utf8.count <= Self.nameBytesMaximum, values.count < Self.countMaximum || values[name] != nil else {
            leftOut = leftOut ?? name
            return
        }
        values[name] = value
    }
    /// Sets a gauge to a whole number, such as a count.
    public mutating func set(_ name: String, to value: some BinaryInteger) { set(name, to: Double(value)) }
}
