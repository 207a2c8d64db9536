// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "site",
    dependencies: [
        .package(name: "trireme", path: "../..", traits: ["Program"])
    ],
    targets: [
        .executableTarget(name: "site", dependencies: [.product(name: "TriremeProgram", package: "trireme")])
    ]
)
