// The seeds that tests, mutants and the corpus name for runs that were drawn without ``Scenario/drawPackets()``.

extension Mix {
    private static let lastSeedOfSuites: UInt64 = 200
    /// A seed that fails today needs no entry, since its run already has all draws.
    private static let keptSeeds: [Mix: Set<UInt64>] = [
        .announced: [854, 20_004_160, 40_001_417],
        .changing: [213, 266, 287, 395, 730, 3_140, 6_759, 14_197],
        .combined: [2_064, 5_629, 1_416_720_189, 1_416_723_019, 1_416_723_857],
        .discordant: [489, 1_005],
        .distant: [1_890],
        .mixed: [
            3_025_535, 3_034_819, 3_089_703, 3_096_483, 3_097_551, 4_002_479, 4_004_677, 4_014_075, 4_024_549,
            5_008_007, 6_007_214, 7_004_575, 7_004_643,
        ],
        .partitioned: [9_101_646],
        .standard: [
            423, 431, 744, 769, 911, 976, 993, 1_174, 1_302, 1_340, 1_424, 1_461, 1_666, 1_708, 1_715, 1_789, 1_963,
            2_029, 2_143, 2_314, 2_363, 2_827, 3_051, 4_120, 5_619, 5_991, 6_454, 6_992, 10_380, 5_002_726,
        ],
        .wide: [225, 336, 1_098, 9_300_487, 9_300_781, 9_301_539, 9_601_285, 9_602_678],
    ]

    func keepsRun(of seed: UInt64) -> Bool {
        seed <= Self.lastSeedOfSuites || Self.keptSeeds[self]?.contains(seed) == true
    }
}
