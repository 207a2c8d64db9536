// Settings that options take by their names.
import ArgumentParser
import TriremeConfiguration

extension Configuration.Durability: ExpressibleByArgument {}
extension Configuration.Way: ExpressibleByArgument {}
extension Configuration.Compression: ExpressibleByArgument {}
extension MemberRole: ExpressibleByArgument {}
extension Configuration.IO: ExpressibleByArgument {}
extension Configuration.Execution: ExpressibleByArgument {}
extension Configuration.Rounds: ExpressibleByArgument {}
