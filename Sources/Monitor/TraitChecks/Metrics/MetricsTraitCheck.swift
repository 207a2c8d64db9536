// A module of its own, which TriremeMetrics waits for: there the compiler would report a missing import, and skip this message.
#if !Metrics
    #error(
        "TriremeMetrics needs the trait Metrics: add it to the dependency on trireme in Package.swift, as traits: [\"Metrics\"]"
    )
#endif
