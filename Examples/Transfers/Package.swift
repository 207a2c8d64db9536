// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "transfers",
    dependencies: [
        .package(name: "trireme", path: "../..", traits: [])
    ],
    targets: [
        .executableTarget(
            name: "ledger-bench",
            dependencies: [
                .product(name: "TriremeClient", package: "trireme"),
                .product(name: "TriremeServer", package: "trireme"),
            ])
    ]
)
