// A small HTTP server beside a replica. Its gate decides who is answered, and its site what.
import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import Trireme

package final class AdminServer: Sendable {
    package typealias Site = @Sendable (AdminRequest) async -> AdminAnswer?

    /// One thread for all admin servers and clients of the process. It never ends, so an answer that comes after ``stop()`` finds it.
    static let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    package static let admission: AdmissionPolicy = AdmissionPolicy(connections: 128)

    /// With the port that the system chose, where it was asked to.
    package let address: HostPort
    private let listener: any Channel
    private let connections: AdminConnections

    /// - Parameters:
    ///   - idleSeconds: after so long without a byte a connection is closed.
    ///   - admission: bounds the connections that have not passed the gate.
    ///   - site: returns `nil` where there is no such page.
    /// - Throws: where nobody can listen there.
    package init(
        at address: HostPort, gate: AdminGate = AdminGate(), idleSeconds: Int64 = 60,
        admission: AdmissionPolicy = AdminServer.admission, site: @escaping Site
    ) async throws {
        let connections = AdminConnections(admission, gate: gate)
        self.connections = connections
        listener = try await ServerBootstrap(group: Self.group)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try Self.closeOnExec(channel) }
            }
            .childChannelInitializer { channel in
                guard connections.enter(channel) else { return channel.close() }
                return channel.eventLoop.makeCompletedFuture {
                    try Self.closeOnExec(channel)
                    let pipeline = channel.pipeline.syncOperations
                    let limits = gate.isOpen ? nil : AdmissionLimits(admission, gate: gate)
                    if let limits { try pipeline.addHandler(limits) }
                    try pipeline.addHandler(IdleStateHandler(allTimeout: .seconds(idleSeconds)))
                    let tls = try gate.addTLS(to: pipeline)
                    try pipeline.configureHTTPServerPipeline()
                    try pipeline.addHandler(
                        AdminHandler(gate: gate, tls: tls, limits: limits, connections: connections, site: site))
                }
            }
            .bind(host: address.host, port: Int(address.port)).get()
        self.address = HostPort(
            address: address.address, port: listener.localAddress?.port.map(UInt16.init) ?? address.port)
    }
    deinit {
        listener.close(promise: nil)
        for channel in connections.refuseMore() { channel.abort() }
    }

    /// SwiftNIO does not, and a child process that kept the port would block a restart.
    private static func closeOnExec(_ channel: any Channel) throws {
        _ = try channel.pipeline.syncOperations.withUnsafeTransportIfAvailable(of: NIOBSDSocket.Handle.self) {
            fcntl($0, F_SETFD, FD_CLOEXEC)
        }
    }

    /// Returns when the port is free and all connections are closed.
    package func stop() async {
        try? await listener.close()
        for channel in connections.refuseMore() {
            channel.abort()
            try? await channel.closeFuture.get()
        }
    }
}
