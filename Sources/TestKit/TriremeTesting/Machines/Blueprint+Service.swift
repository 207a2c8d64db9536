// A typed service runs as its `ServiceMachine`, and failures show its values.
import Trireme

extension Blueprint {
    /// - Throws: where one of the service's types has no encoding.
    init<Service: ReplicatedService>(service make: @escaping () -> Service) throws {
        let wires = try ServiceCoder<Service>().wires
        self.init { ServiceMachine(make(), wires: wires) }
        wording = Wording(wires)
    }
    init<Service: PartitionedService>(partitions: Int, service make: @escaping (Int) -> Service) throws {
        let wires = try ServiceCoder<Service>().wires
        try self.init(partitions: partitions) { ServiceMachine(make($0), wires: wires) }
        wording = Wording(wires)
    }
}

extension Wording {
    fileprivate init<Service>(_ wires: ServiceWires<Service>) {
        func show<Value>(_ wire: Wire<Value>) -> ([UInt8]) -> String {
            { bytes in bytes.isEmpty ? "a refusal" : (try? wire.decode(bytes)).map { "\($0)" } ?? Self.bytes(bytes) }
        }
        self.init(command: show(wires.command), reply: show(wires.reply), event: show(wires.event))
    }
}
