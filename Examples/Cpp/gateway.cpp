// An order gateway on the replica's own thread: it reads orders from a UDP socket, and answers each once the cluster has executed it.
// README.md says how to build and start it.
#include <arpa/inet.h>
#include <sys/socket.h>

#include <iostream>
#include <trireme.hpp>

struct order {
    uint64_t id;
    int64_t quantity; // Negative to sell.
};

enum class verdict : uint64_t { filled, over_limit, not_executed, unknown };

struct report {
    uint64_t id;
    verdict result;
    int64_t position;
};

// The replicated state: one position, which has a limit.
struct book {
    static constexpr int64_t limit = 1'000'000;
    int64_t position = 0;

    void apply(trireme::bytes data, trireme::command &command) {
        auto placed = trireme::value_of<order>(data);
        if (!placed) return;
        bool fits = placed->quantity <= limit - position && placed->quantity >= -limit - position;
        if (fits) position += placed->quantity;
        command.reply(report{placed->id, fits ? verdict::filled : verdict::over_limit, position});
    }
    void snapshot(trireme::snapshot_writer &writer) const { writer.write(position); }
    void restore(trireme::bytes data, uint32_t /* version */) { position = trireme::value_of<int64_t>(data).value(); }
    uint64_t digest() const { return static_cast<uint64_t>(position); }
};

class gateway {
public:
    static constexpr uint32_t capacity = 4096;
    explicit gateway(int socket) : socket_(socket) {}

    void operator()(trireme::turn &turn) {
        turn.collect([&](const trireme::completion &done) {
            const sender &to = senders_[done.tag % capacity];
            if (done.kind == TRIREME_REPLY) return answer(to, trireme::value_of<report>(done.value()).value());
            answer(to, {to.order_id, done.kind == TRIREME_UNKNOWN ? verdict::unknown : verdict::not_executed, 0});
        });
        // A flood must not keep the replica from voting. Another call follows for the rest.
        for (int left = 64; turn.is_readable && left > 0 && take_order(turn); left--) {}
    }

private:
    struct sender {
        sockaddr_in address;
        uint64_t order_id;
    };

    // Returns false when the socket is empty.
    bool take_order(trireme::turn &turn) {
        order placed;
        sender from;
        socklen_t length = sizeof from.address;
        ssize_t bytes = recvfrom(socket_, &placed, sizeof placed, MSG_DONTWAIT | MSG_TRUNC, reinterpret_cast<sockaddr *>(&from.address), &length);
        if (bytes != sizeof placed) return bytes >= 0;
        from.order_id = placed.id;
        // Outcomes come in order, and at most `capacity` are outstanding. So a tag's place is free when its order is taken.
        if (submit(turn, placed)) senders_[next_tag_++ % capacity] = from;
        else answer(from, {placed.id, verdict::not_executed, 0});
        return true;
    }
    bool submit(trireme::turn &turn, const order &placed) const try {
        return turn.submit(trireme::bytes_of(placed), next_tag_);
    } catch (const trireme::refused &) {
        return false; // For example without a quorum.
    }
    // A full socket drops the report, since waiting would stop the replica.
    void answer(const sender &to, const report &what) const {
        sendto(socket_, &what, sizeof what, MSG_DONTWAIT, reinterpret_cast<const sockaddr *>(&to.address), sizeof to.address);
    }

    int socket_;
    uint64_t next_tag_ = 0;
    std::vector<sender> senders_ = std::vector<sender>(capacity);
};

int main(int argc, char **argv) try {
    bool format = argc == 6 && std::string_view(argv[5]) == "--format";
    unsigned id, port;
    char host[16], rest;
    sockaddr_in address{};
    if (argc != (format ? 6 : 5) || std::sscanf(argv[2], "%u%c", &id, &rest) != 1 || std::sscanf(argv[4], "%15[^:]:%u%c", host, &port, &rest) != 2 ||
        port > 65535 || inet_pton(AF_INET, host, &address.sin_addr) != 1) {
        std::cerr << "usage: gateway CLUSTER_FILE ID DIRECTORY IPV4:PORT [--format]\n";
        return 2;
    }
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<uint16_t>(port));
    int orders = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (bind(orders, reinterpret_cast<sockaddr *>(&address), sizeof address) != 0) {
        std::cerr << "gateway: it cannot listen on " << argv[4] << ": " << std::strerror(errno) << "\n";
        return 1;
    }

    trireme::termination termination;
    trireme::replica replica({.cluster_file = argv[1], .id = id, .directory = argv[3], .format = format}, trireme::make<book>);
    auto agent = replica.start_agent({.descriptor = orders, .outstanding = gateway::capacity}, gateway(orders));
    std::cout << "replica " << id << " listens on port " << port << std::endl;
    termination.wait(replica);
    replica.stop();
} catch (const trireme::error &error) {
    std::cerr << "gateway: " << error.what() << "\n";
    return 1;
}
