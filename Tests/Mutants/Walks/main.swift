// Random walks on one thread, until the first violation: `walks SECONDS [FIRST]`. A violation is printed and ends it with 1.
import Glibc
import TriremeExplorer

let numbers = CommandLine.arguments.dropFirst().compactMap { UInt64($0) }
guard let seconds = numbers.first else {
    print("walks: the seconds are needed, then perhaps the first seed")
    exit(64)
}
let search = WalkSearch.run(firstSeed: numbers.dropFirst().first ?? 1, seconds: Double(seconds))
for line in search.lines { print(line) }
exit(search.finding == nil ? 0 : 1)
