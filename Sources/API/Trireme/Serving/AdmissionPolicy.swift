// What a connection may do until it is admitted, at RESP, the admin address and the listener for remote clients. It does no I/O.

/// A connection is admitted once it has authenticated, or, without users, once its handshake is complete.
///
/// A refusal is a reason to close the connection. Each listener tells the client in its own protocol.
package struct AdmissionPolicy: Sendable {
    /// The first byte of every TLS connection.
    private static let handshakeRecord: UInt8 = 22
    /// A handshake fits, with one whole TLS record or a browser's headers.
    private static let bytesMaximum: Int = 32_768
    private static let attemptsMaximum: Int = 16

    /// Connections that wait for admission. They take no place of an admitted one.
    package var connections: Int
    package var timeoutNanoseconds: UInt64

    package init(connections: Int = 1_024, timeoutNanoseconds: UInt64 = 10_000_000_000) {
        (self.connections, self.timeoutNanoseconds) = (connections, timeoutNanoseconds)
    }

    /// The list of one listener's waiting connections, which says who gives way.
    package func makeWaitingList<Connection>() -> UnknownCallers<Connection> { UnknownCallers(maximum: connections) }

    package func refusal(ofFirstByte byte: UInt8, hasTLS: Bool) -> RefusalLog.Kind? {
        guard (byte == Self.handshakeRecord) != hasTLS else { return nil }
        return hasTLS ? .plaintext : .unexpectedTLS
    }

    /// - Parameter bytes: as the socket has delivered them, so the handshake counts.
    package func refusal(afterBytes bytes: Int) -> RefusalLog.Kind? { bytes > Self.bytesMaximum ? .tooManyBytes : nil }

    /// What to log of a connection whose time is up. A load balancer's probe sends nothing, and is not worth a line.
    package func noteOnTimeout(hasSent: Bool) -> RefusalLog.Kind? { hasSent ? .timeout : nil }

    /// - Parameter attempts: commands before authentication, or wrong secrets in a row after it.
    package func allows(attempts: Int) -> Bool { attempts <= Self.attemptsMaximum }
}
