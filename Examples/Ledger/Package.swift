// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "ledger",
    dependencies: [
        .package(name: "trireme", path: "../..", traits: ["Program"])
    ],
    targets: [
        .executableTarget(name: "ledger", dependencies: [.product(name: "TriremeProgram", package: "trireme")]),
        .testTarget(
            name: "LedgerTests", dependencies: ["ledger", .product(name: "TriremeTesting", package: "trireme")]),
    ]
)
