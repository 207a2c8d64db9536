// A module of its own, which TriremeProgram's modules wait for: there the compiler would report a missing import, and skip this message.
#if !Program
    #error(
        "TriremeProgram needs the trait Program: add it to the dependency on trireme in Package.swift, as traits: [\"Program\"]"
    )
#endif
