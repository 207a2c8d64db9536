// What an operator is told when a way to another member has changed.
import TriremeTransport

enum PathAdvice {
    static func sentence(_ change: PathChange) -> String {
        switch change {
        case .unicast(let member):
            "network: replica \(member) does not receive this replica's multicast, so it is sent its own copy of everything. Look for a "
                + "switch with IGMP snooping but no querier, and for a firewall"
        case .multicast(let member): "network: replica \(member) receives this replica's multicast again"
        case .mtu(let mtu, let before, let narrowest) where mtu < before:
            "network: datagrams for an MTU of \(before) do not reach replica \(narrowest); batches are cut for \(mtu) from now on. Set the "
                + "hosts' interfaces, or \"mtu\" in the cluster file, to what the whole path carries"
        case .mtu(let mtu, let before, _):
            "network: the paths carry an MTU of \(mtu) instead of \(before) again"
        }
    }
}
