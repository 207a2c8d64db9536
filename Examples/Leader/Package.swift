// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "leader",
    dependencies: [
        .package(name: "trireme", path: "../..", traits: ["Program"])
    ],
    targets: [
        .executableTarget(name: "leader", dependencies: [.product(name: "TriremeProgram", package: "trireme")])
    ]
)
