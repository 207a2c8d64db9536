import Model
import TriremeClient

let sum = try await RemoteService<Sum>(RemoteSettings(addresses: [CommandLine.arguments[1]]))
try await sum.submit(40)
print(try await sum.submit(2))
