// A key-value store in RocksDB, as a state machine whose snapshots include its files.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/checkpoint.h>
#include <rocksdb/utilities/write_batch_with_index.h>

#include <atomic>
#include <bit>
#include <filesystem>
#include <thread>
#include <trireme.hpp>

// A command is "put KEY VALUE" or "delete KEY". Its reply is "new", "replaced", "deleted" or "absent". A query is a key.
class store {
public:
    // ---- Commands. Those of one batch are written together. ----

    void begin_batch(const trireme_batch &) { changes_.Clear(); }
    void apply(trireme::bytes data, trireme::command &command) { command.reply(execute(trireme::text_of(data))); }
    void end_batch(const trireme_batch &) {
        bytes_since_snapshot_ += changes_.GetDataSize() + 64 * size_t{changes_.GetWriteBatch()->Count()};
        // Trireme's log is the write-ahead log.
        rocksdb::WriteOptions options;
        options.disableWAL = true;
        check(db_->Write(options, changes_.GetWriteBatch()));
    }

    std::string_view execute(std::string_view text) {
        std::string_view verb = take_word(text), key = take_word(text);
        if (key.empty() || (verb != "put" && verb != "delete")) return "a command is put KEY VALUE, or delete KEY";
        std::string former;
        bool was_there = is_found(changes_.GetFromBatchAndDB(db_.get(), {}, key, &former));
        if (was_there) digest_ -= hash(key, former);
        if (verb == "delete") return check(changes_.Delete(key)), was_there ? "deleted" : "absent";
        digest_ += hash(key, text);
        return check(changes_.Put(key, text)), was_there ? "replaced" : "new";
    }

    void answer(trireme::bytes key, trireme::query &query) const {
        if (std::string value; is_found(db_->Get({}, trireme::text_of(key), &value))) query.reply(value);
    }
    // A sum over the entries. The files of two members differ even where their entries are equal.
    uint64_t digest() const { return digest_; }

    // ---- Snapshots ----

    void open_files(const char *work, const char *saved) {
        namespace fs = std::filesystem;
        db_.reset();
        for (auto &file : saved ? fs::directory_iterator(saved) : fs::directory_iterator()) {
            // Only tables never change.
            if (file.path().extension() == ".sst") fs::create_hard_link(file, work / file.path().filename());
            else fs::copy_file(file, work / file.path().filename());
        }
        rocksdb::DB *opened = nullptr;
        check(rocksdb::DB::Open(database_options(), work, &opened));
        db_.reset(opened);
    }
    void restore(trireme::bytes data, uint32_t /* version */) { digest_ = trireme::value_of<uint64_t>(data).value(); }

    // Later commands go to a new memtable, so the files will have exactly the state of this moment.
    void snapshot(trireme::snapshot_writer &writer) {
        rocksdb::FlushOptions options;
        options.wait = false;
        options.allow_write_stall = true;
        check(db_->Flush(options));
        bytes_since_snapshot_ = 0;
        writer.write(digest_);
    }
    // Commands wait before the new memtable is full, since its flush would put them into the snapshot.
    size_t snapshot_backlog() const { return bytes_since_snapshot_ > memtable_bytes / 2 ? SIZE_MAX : 0; }

    void save_files(const char *folder) {
        while (property("rocksdb.num-immutable-mem-table") > 0) {
            if (property("rocksdb.background-errors") > 0) check(rocksdb::Status::IOError("a memtable cannot be flushed"));
            std::this_thread::sleep_for(std::chrono::milliseconds(1));
        }
        rocksdb::Checkpoint *checkpoint = nullptr;
        check(rocksdb::Checkpoint::Create(db_.get(), &checkpoint));
        // RocksDB makes the folder itself. The last argument keeps it from flushing.
        std::filesystem::remove(folder);
        auto status = std::unique_ptr<rocksdb::Checkpoint>(checkpoint)->CreateCheckpoint(folder, UINT64_MAX);
        // These two only fail this snapshot.
        if (!status.ok()) throw std::runtime_error(status.ToString());
        if (bytes_since_snapshot_ > memtable_bytes / 4 * 3) throw std::runtime_error("a large command may have been flushed too early");
    }

private:
    static constexpr size_t memtable_bytes = 64 << 20;

    static rocksdb::Options database_options() {
        rocksdb::BlockBasedTableOptions table;
        table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
        rocksdb::Options options;
        options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
        options.create_if_missing = options.avoid_flush_during_shutdown = options.level_compaction_dynamic_level_bytes = true;
        options.write_buffer_size = memtable_bytes;
        options.max_write_buffer_number = 3;
        options.max_file_opening_threads = 1;
        options.allow_fallocate = false;
        // Each snapshot copies that file.
        options.max_manifest_file_size = 512 << 10;
        return options;
    }

    // An error of this machine must never become a reply, so it ends the replica.
    static void check(const rocksdb::Status &status) {
        if (status.ok()) return;
        trireme::fail(status.ToString(), status.IsCorruption());
        throw std::runtime_error(status.ToString());
    }
    static bool is_found(const rocksdb::Status &status) { return !status.IsNotFound() && (check(status), true); }
    uint64_t property(const char *name) const {
        uint64_t value = 0;
        return db_->GetIntProperty(name, &value) ? value : 0;
    }

    static std::string_view take_word(std::string_view &text) {
        std::string_view word = text.substr(0, text.find(' '));
        text.remove_prefix(std::min(text.size(), word.size() + 1));
        return word;
    }
    static uint64_t hash(std::string_view key, std::string_view value) {
        uint64_t sum = 0;
        for (std::string_view text : {key, value}) {
            for (size_t at = 0; at <= text.size(); at += 8) {
                uint64_t word = 0;
                text.copy(reinterpret_cast<char *>(&word), 8, at);
                sum = std::rotl((sum ^ word) * 0x9e3779b97f4a7c15, 29) + text.size();
            }
        }
        return sum;
    }

    std::unique_ptr<rocksdb::DB> db_;
    rocksdb::WriteBatchWithIndex changes_{rocksdb::BytewiseComparator(), 0, true};
    uint64_t digest_ = 0;
    // save_files reads it on another thread.
    std::atomic<size_t> bytes_since_snapshot_ = 0;
};
