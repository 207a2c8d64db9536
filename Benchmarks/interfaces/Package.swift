// swift-tools-version: 6.2
// A package of its own, so that it calls Trireme as a user does, and so that `costs` can build it with another checkout.
import PackageDescription

let package = Package(
    name: "interfaces",
    dependencies: [.package(name: "trireme", path: Context.environment["TRIREME_PATH"] ?? "../..", traits: [])],
    targets: [
        .executableTarget(
            name: "interface-cost", dependencies: [.product(name: "TriremeShards", package: "trireme")], path: "Sources"
        )
    ]
)
