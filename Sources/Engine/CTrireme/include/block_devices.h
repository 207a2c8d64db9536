// A block device or a partition that holds a log. Start and tools only. Errors are -errno.
#ifndef TRM_BLOCK_DEVICES_H
#define TRM_BLOCK_DEVICES_H

#include <stdbool.h>
#include <stdint.h>

#include "annotations.h"

TRM_ASSUME_NONNULL_BEGIN

typedef struct trm_block_device {
    int descriptor;
    uint32_t sector_bytes;
    uint64_t size_bytes;
} trm_block_device;

/// Opens a block device for direct I/O. With `writes` it is opened with O_DSYNC and O_EXCL, so nobody can mount or claim it
/// until the descriptor and its copies in rings are closed. Returns 0; -ENOTBLK for any other kind of file; and with `writes`
/// -EBUSY where it is mounted, swap, part of another device or claimed by a process, and -EROFS where it is read-only.
int trm_block_device_open(const char *path, bool writes, trm_block_device *out);

TRM_ASSUME_NONNULL_END

#endif
