// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "ledger",
    dependencies: [
        .package(name: "trireme", path: "../..", traits: [])
    ],
    targets: [
        .executableTarget(name: "ledger", dependencies: [.product(name: "Trireme", package: "trireme")]),
        .testTarget(
            name: "LedgerTests", dependencies: ["ledger", .product(name: "TriremeTesting", package: "trireme")]),
    ]
)
