// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "exchange",
    dependencies: [
        .package(name: "trireme", path: "../..", traits: [])
    ],
    targets: [
        .target(name: "Exchange", dependencies: [.product(name: "Trireme", package: "trireme")]),
        .executableTarget(name: "exchange-bench", dependencies: ["Exchange"]),
        .testTarget(
            name: "ExchangeTests", dependencies: ["Exchange", .product(name: "TriremeTesting", package: "trireme")]),
    ]
)
