// Who submits through one of a replica's clients.

package enum ClientSenders {
    /// Its reads and commands have an order.
    case thread
    case tasks
    /// Each has its own `ReplyWindow`, so the long replies of one do not slow the others.
    case connections
}
