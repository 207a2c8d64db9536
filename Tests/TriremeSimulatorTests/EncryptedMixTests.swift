// Whole replicas behind the real encryption, while an intruder replays, changes and forges their datagrams.
#if Encryption
    import Testing
    import TriremeSimulator

    @Suite struct EncryptedMixTests {
        @Test func onlyFreshDatagramsOfMembersAreAcceptedThroughEveryFault() {
            var situations = Situations()
            for seed in Array(1...7) + Array(211...215) as [UInt64] {
                let result = World(Mix.encrypted.scenario(seed: seed), factory: EngineParticipant.maker()).run()
                #expect(result.violation == nil)
                situations.add(result.situations)
            }
            for (name, count) in Situations.ofEncryption { #expect(situations[keyPath: count] > 0, "\(name)") }
            #expect(situations.acknowledged > 0 && situations.replayedFormer > 0)
        }
    }
#endif
