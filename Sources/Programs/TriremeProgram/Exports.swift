// A program imports TriremeProgram alone. It has `@Option` for its own options, and all of Trireme.
@_exported import ArgumentParser
@_exported import TriremeShards
