// What an operator is told when a way to another member has changed.
import TriremeTransport

enum PathAdvice {
    static func sentence(_ change: PathChange) -> String {
        switch change {
        case .unicast(let member):
            "network: replica \(member) does not receive this replica's multicast, so it is sent its own copy of everything. Look for a "
                + "switch with IGMP snooping but no querier, for storm control, and for a firewall"
        case .multicast(let member): "network: replica \(member) receives this replica's multicast again"
        case .lossyMulticast(let member, let percent):
            "network: replica \(member) loses \(percent) % of this replica's multicast while unicast arrives, so it gets its own copy of each "
                + "batch. Look for storm control or another limit on multicast at the switch"
        case .newPort(let member, let ofMulticast, let percent):
            "network: replica \(member) loses \(percent) % of this replica's \(ofMulticast ? "multicast" : "unicast") packets, so they "
                + "leave from another source port. Look for a broken link in a bond or among equal routes, and for a rate limit"
        case .slowLink(let member, let rate):
            "network: the link to replica \(member) carries about \((rate + 62_500) / 125_000) Mbit/s, less than a quorum takes, so "
                + "batches no longer wait for it. If another member fails, writes pause until it has caught up. "
                + "Check its port, its cable and its other traffic, or set waitForSlowMembers"
        case .mtu(let mtu, let before, let narrowest) where mtu < before:
            "network: datagrams for an MTU of \(before) do not reach replica \(narrowest); batches are cut for \(mtu) from now on. Set the "
                + "hosts' interfaces, or \"mtu\" in the cluster file, to what the whole path carries"
        case .mtu(let mtu, let before, _):
            "network: the paths carry an MTU of \(mtu) instead of \(before) again"
        }
    }
}
