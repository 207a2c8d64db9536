// swift-tools-version: 6.2
// A service that listens and a gateway, with their shared types, as docs/coding/remote-clients.md describes them.
import PackageDescription

let package = Package(
    name: "gateway",
    dependencies: [.package(name: "trireme", path: "../../..", traits: [])],
    targets: [
        .target(name: "Model", dependencies: [.product(name: "TriremeClient", package: "trireme")]),
        .executableTarget(name: "gateway", dependencies: ["Model"]),
        .executableTarget(
            name: "service", dependencies: ["Model", .product(name: "TriremeServer", package: "trireme")]),
    ]
)
