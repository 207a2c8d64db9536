// A module of its own, which TriremeByzantine waits for: there the compiler would report a missing import, and skip this message.
#if !Encryption
    #error(
        "TriremeByzantine needs the trait Encryption: add it to the dependency on trireme in Package.swift, as traits: [\"Encryption\"]"
    )
#endif
