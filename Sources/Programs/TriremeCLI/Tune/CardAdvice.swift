// What `trireme tune check` says of a card's MTU and offloads. Together they decide half of what a byte costs.
import CTrireme
import TriremePlacement
import TriremeTerminal

/// No profile wants these: the network decides the MTU, and the driver decides which offloads exist. So they do not change the exit code.
struct CardAdvice {
    private static var jumboBytes: Int { 8_000 }
    private static var features: [(name: String, kernelName: String, switches: String, withoutIt: String)] {
        [
            ("gro", "rx-gro", "gro on", "the replica receives each packet by itself"),
            // A card segments only if it also computes the checksums.
            (
                "tx-udp-segmentation", "tx-udp-segmentation", "tx on tx-udp-segmentation on",
                "the kernel cuts each batch into packets"
            ),
        ]
    }

    let lines: [String]

    /// Empty for loopback, and for an interface that this machine does not have.
    init(_ card: NetworkCard) {
        var (interface, message) = (trm_interface(), [CChar](repeating: 0, count: 256))
        guard trm_interface_find(card.interface, &interface, &message, message.count) == 0, !interface.loopback else {
            lines = []
            return
        }
        let mtu: String =
            "\(card.interface.printable): the MTU is \(interface.mtu_bytes)"
            + (interface.mtu_bytes >= Self.jumboBytes
                ? "" : "; 9000 saves CPU time at gigabits a second, if every host and switch on the way carries it")
        lines = [mtu] + (card.ports.isEmpty ? [card.interface] : card.ports).flatMap(Self.offloads)
    }

    private static func offloads(of port: String) -> [String] {
        features.map { feature in
            let (flags, subject) = (
                trm_interface_feature(port, feature.kernelName), "\(port.printable): \(feature.name)"
            )
            guard flags >= 0 else { return "\(subject) is unknown, since the driver does not answer" }
            guard flags & TRM_FEATURE_ON == 0 else { return "\(subject) is on" }
            let remedy: String =
                flags & TRM_FEATURE_CHANGEABLE == 0
                ? "this card or its driver cannot do it" : "run ethtool -K \(port.printable) \(feature.switches)"
            return "\(subject) is off, so \(feature.withoutIt); \(remedy)"
        }
    }
}
