// Files as the log needs them: asserted flags, real zeros, locks, and the counters page. Errors are
// -errno; where there is a `message`, one sentence says what is wrong and what to do.
#ifndef TRM_FILES_H
#define TRM_FILES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "annotations.h"

TRM_ASSUME_NONNULL_BEGIN

typedef struct trm_direct_file {
    int descriptor;
    uint32_t memory_alignment;    ///< of buffers, as the file system states it (4096 where it does not)
    uint32_t offset_alignment;    ///< of offsets and lengths
    uint64_t size_bytes;
} trm_direct_file;

/// Opens a file for direct and durable I/O: O_DIRECT | O_DSYNC, read back with fcntl and refused if
/// either is missing. `create` makes it if absent and refuses if it exists. Returns 0 or -errno.
int trm_direct_open(const char *path, bool create, trm_direct_file *out, char *message,
                    size_t message_capacity);

/// Writes real zeros to the first `bytes` (a multiple of 4096) and makes them, the size and the
/// extents durable, so that later writes change no metadata. Slow: at the speed of the disk. Returns
/// 0 or -errno.
int trm_file_fill_zero(int descriptor, uint64_t bytes, char *message, size_t message_capacity);

/// The same from offset `from` on, a multiple of 4096: what lies before it stays.
int trm_file_fill_zero_from(int descriptor, uint64_t from, uint64_t bytes, char *message,
                            size_t message_capacity);

/// Opens (or makes) `path` and takes an exclusive lock on it, trying for `patience_milliseconds`: a
/// process that has just died may hold it a moment longer. Closing the descriptor gives it back.
/// Returns the descriptor or -errno (-EWOULDBLOCK: another process has it).
int trm_lock_file(const char *path, uint32_t patience_milliseconds, char *message,
                  size_t message_capacity);

/// Makes a directory's entries durable: after files are made, renamed, removed. Returns 0 or -errno.
int trm_directory_sync(const char *path);

/// Flushes a file's data and metadata. An error is final: never try again. Returns 0 or -errno.
int trm_file_sync(int descriptor);

/// A number that a copy of the file does not share: its time of birth, or its inode where the file system keeps no such time.
/// Returns 0 where the file cannot be examined.
uint64_t trm_file_identity(const char *path);

/// pread, as often as a signal comes between. Returns bytes or -errno.
int64_t trm_file_read(int descriptor, void *to, size_t bytes, uint64_t offset);

/// pwrite, once. Returns bytes, which may be fewer, or -errno.
int64_t trm_file_write(int descriptor, const void *from, size_t bytes, uint64_t offset);

/// Opens a file to look into it: for reading only, direct where that is possible, without a lock.
/// Returns the descriptor and the file's size, or -errno.
int trm_inspect_open(const char *path, uint64_t *size_bytes, char *message, size_t message_capacity);

/// Whether somebody holds the lock of `trm_lock_file`. Leaves no trace.
bool trm_lock_is_held(const char *path);

/// Bytes that an unprivileged process may still write on the file system of `path`. Returns 0 or -errno.
int trm_free_bytes(const char *path, uint64_t *out);

/// Maps `bytes` of a file as memory shared with whoever else maps it: the counters page. With
/// `writable` the file is made and filled with zeros as needed, which a full disk refuses with
/// -ENOSPC; without, it must be there and be that long. Returns null and -errno in `*error` on failure.
///
/// A store into the page may still end the process with SIGBUS: a file system that copies on write
/// needs room for it, and somebody may cut the file off. Use trm_shared_page_fill where that matters.
void *TRM_NULLABLE trm_shared_page_map(const char *path, size_t bytes, bool writable, int *error);

/// Unmaps it. The file stays.
void trm_shared_page_unmap(void *page, size_t bytes);

/// Maps a new file that lies in memory alone and has no name. Returns null and -errno in `*descriptor`
/// on failure.
void *TRM_NULLABLE trm_memory_file(size_t bytes, int *descriptor);

/// Copies a range of that file to the same place of a page of trm_shared_page_map: one system call.
/// Returns 0, or -EFAULT where the page's file has no room now. Never SIGBUS.
int trm_shared_page_fill(int memory, void *page, size_t offset, size_t bytes);

/// Shows other processes that this one has the file in use, until the descriptor is closed. That works
/// across namespaces of process ids. Returns the descriptor or -errno.
int trm_file_mark(const char *path);

/// Whether any process has marked the file.
bool trm_file_is_marked(const char *path);

/// Makes a file without a name on the file system of `directory`. Returns its descriptor or -errno.
int trm_file_open_unnamed(const char *directory);

/// Gives that file a name which does not exist yet. Returns 0 or -errno.
int trm_file_name(int descriptor, const char *path);

/// Renames a file to a name which does not exist yet. Returns 0 or -errno.
int trm_file_rename_new(const char *from, const char *to);

/// Removes a file, or a directory with all that is in it. It follows no link. Returns 0, also for an absent path, or -errno.
int trm_tree_remove(const char *path);

TRM_ASSUME_NONNULL_END

#endif
