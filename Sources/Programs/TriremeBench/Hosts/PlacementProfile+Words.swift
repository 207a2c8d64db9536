// A profile's placement on its way to a replica's process, and in reports. The profile's file may be on another machine.
import TriremeConfiguration

extension PlacementProfile {
    /// Such as "cpu=own memory=any idle=spin spin=50 busyPoll=200".
    package var words: String {
        let cpu = if case .number(let number) = processor { "\(number)" } else { processor == .own ? "own" : "any" }
        return "cpu=\(cpu) memory=\(isOnNode ? "own" : "any") idle=\(idle.rawValue) spin=\(spinMicroseconds)"
            + (busyPollMicroseconds.map { " busyPoll=\($0)" } ?? "")
            + (execution.map { " execution=\($0.rawValue)" } ?? "")
    }

    package init?(words: String) {
        func value(_ name: String) -> String {
            words.split(separator: " ").first { $0.hasPrefix(name + "=") }.map { String($0.dropFirst(name.count + 1)) }
                ?? ""
        }
        guard let idle = Idle(rawValue: value("idle")), let spin = UInt32(value("spin")) else { return nil }
        self.init(
            Int(value("cpu")).map(Processor.number) ?? (value("cpu") == "own" ? .own : .any),
            isOnNode: value("memory") == "own", idle: idle,
            spinMicroseconds: Int(spin), busyPollMicroseconds: Int(value("busyPoll")))
        execution = Configuration.Execution(rawValue: value("execution"))
    }
}
