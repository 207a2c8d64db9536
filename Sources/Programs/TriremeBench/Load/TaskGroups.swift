// Where the tasks of `--together` send their commands.
import Trireme

#if Programs
    import TriremeClient
#endif

struct TaskGroups: Sendable {
    enum Commands {
        case even([UInt8], each: Int)
        case mixed([[UInt8]])
    }

    let size: Int
    let submit: @Sendable (Commands) async throws(TriremeError) -> CommandOutcomes<ArraySlice<UInt8>>

    init(_ size: Int, at replica: Replica) {
        self.size = size
        submit = { (commands) throws(TriremeError) in
            switch commands {
            case .even(let bytes, let each): try await replica.submit(contentsOf: bytes, each: each)
            case .mixed(let list): await replica.submit(contentsOf: list)
            }
        }
    }

    #if Programs
        init(_ size: Int, of host: ReplicaHost, at address: String) {
            self.size = size
            let connection = Task<Result<RemoteCluster, TriremeError>, Never> {
                // The client would pass over its own replica while that is not ready.
                while !host.hasEnded, host.board.report.readiness != .ready {
                    try? await Task.sleep(for: .milliseconds(1))
                }
                do throws(TriremeError) {
                    return .success(try await RemoteCluster(RemoteSettings(addresses: [address])))
                } catch { return .failure(error) }
            }
            submit = { (commands) throws(TriremeError) in
                let cluster = try await connection.value.get()
                switch commands {
                case .even(let bytes, let each): return try await cluster.submit(contentsOf: bytes, each: each)
                case .mixed(let list): return await cluster.submit(contentsOf: list)
                }
            }
        }
    #endif
}
