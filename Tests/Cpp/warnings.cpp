// This compiles, as it did with earlier releases. The compiler has to warn of just the marked lines.
#include <trireme.hpp>

struct sound {
    void apply(trireme::bytes, trireme::command &command) { command.reply("a literal"); }
    void snapshot(trireme::snapshot_writer &) const {}
    void restore(trireme::bytes, uint32_t) {}
    uint64_t digest() const { return 0; }
};
class private_hook : public sound {
    void session_ended(uint64_t, bool, trireme::moment &) {}
};
struct unclear_result : sound {
    size_t snapshot(trireme::snapshot_writer &) const { return 0; }
};
struct failing_apply : sound {
    bool apply(trireme::bytes, trireme::command &) { return false; }
};
struct own_batches : sound {
    void end_batch() {}
};
struct unclear_batches : own_batches {
    void open_files(const char *, const char *) {}
    void save_files(const char *) {}
};

void open(trireme::command &command) {
    trireme::replica a({}, trireme::make<sound>);
    trireme::replica b({}, trireme::make<private_hook>);    // warns
    trireme::replica c({}, trireme::make<unclear_result>);  // warns
    trireme::host d({}, trireme::make<failing_apply>);      // warns
    trireme::replica e({}, trireme::make<own_batches>);
    trireme::replica f({}, trireme::make<unclear_batches>);  // warns
    char symbol[8] = {};
    command.emit(trireme::field_of(symbol));
    command.emit(symbol);                      // warns
    command.reply(trireme::bytes_of(symbol));  // warns
}
