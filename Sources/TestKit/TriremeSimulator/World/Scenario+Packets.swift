// Which runs send their batches through the packet transport, and which of them have a switch.
import TriremeCore

extension Scenario {
    package var sendsPackets: Bool { !packetMTUs.isEmpty }

    /// The seed's place among ten seeds in a row, such as 201 to 210. Each place occurs once among them, so a short sample has its share
    /// of each kind of run. The places rotate, so they do not follow what other draws take from a seed's remainders.
    static func place(of seed: UInt64, in mix: Mix) -> UInt64 {
        let (ten, rest) = (seed &- 1).quotientAndRemainder(dividingBy: 10)
        var random = CoreRandom(seed: mix.rawValue.utf8.reduce(ten) { TriremeSimulator.mixed($0, UInt64($1)) })
        return (rest + random.below(10)) % 10
    }
    /// So many of ten places send packets.
    static let packetPlaces: UInt64 = 6

    /// Batches travel as packets at an MTU of 1,500. One such run in four has a switch.
    mutating func drawPackets() {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x7061_636B, seed))
        // The other runs are upgrades, in which the packets begin among the faults.
        startsNewest = !isUpgraded || isVolatile || seed % 4 != 1
        guard !sendsPackets else { return }
        packetMTUs = [1_500]
        if random.below(4) == 0, circumstance == nil, linkRates.isEmpty { addSwitch() }
    }

    /// One run in thirteen has a switch, and every second sender there has the smallest MTU.
    mutating func drawUnequalMTUs() {
        guard seed % 13 == 3, circumstance == nil, encryption == nil, linkRates.isEmpty else { return }
        packetMTUs = [1_500, 576]
        addSwitch()
    }

    private mutating func addSwitch() {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x7377_6974, seed))
        packetSwitch = PacketSwitch(
            megabits: (0..<numbers).map { _ in random.pick([100, 1_000, 1_000, 10_000]) },
            queueBytes: random.pick([8_000, 16_000, 150_000]))
        packetSwitch?.multicastLimitMegabits = random.pick([nil, nil, nil, 20])
    }
}
