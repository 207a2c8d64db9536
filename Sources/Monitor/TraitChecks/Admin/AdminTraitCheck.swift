// A module of its own, which TriremeAdmin waits for: there the compiler would report a missing import, and skip this message.
#if !Admin
    #error(
        "TriremeAdmin needs the trait Admin: add it to the dependency on trireme in Package.swift, as traits: [\"Admin\"]"
    )
#endif
