// The errors that a remote client gives by itself.
import TriremeBasics

extension TriremeError {
    static let clientIsFull: TriremeError = TriremeError(
        .overloaded, "the client has no room for another request now: collect outcomes and submit again")
    static let shardIsDown: TriremeError = TriremeError(
        .unavailable,
        "no replica of the key's shard is ready, and the client has no room for more requests to it, so this one was not sent: try again later"
    )
    static let readStalls: TriremeError = TriremeError(
        .unavailable,
        "the state machines of two replicas got stuck while the read was in flight: their logs say in which call")
    static let readEndsReplicas: TriremeError = TriremeError(
        .unavailable,
        "three connections broke while the read was in flight: check in the replicas' logs that it is not the cause")
    static let clientIsClosed: TriremeError = TriremeError(.stopped, "the client was closed: make a new one")
    static let sessionReplaced: TriremeError = TriremeError(
        .sessionEnded,
        "the client's session has ended, so the command was not executed, and the session's locks are gone: submit again, which opens a new one"
    )
    static let sessionExpired: TriremeError = TriremeError(
        .sessionEnded,
        "the client's session has expired, and \(.swift("renewsSession is off", c: "TRIREME_ONE_SESSION is set (renews_session is False in Python)")): make a new client"
    )
}
