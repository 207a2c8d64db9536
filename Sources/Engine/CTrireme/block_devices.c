// A block device or a partition that holds a log. Any thread; everything here may wait for the disk.
#define _GNU_SOURCE
#include "block_devices.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "faults_private.h"
#include "host.h"
#include "message.h"

int trm_block_device_open(const char *path, bool writes, trm_block_device *out) {
    *out = (trm_block_device){.descriptor = -1};
    // Asked first, because opening a pipe waits, and opening a character device may act.
    struct stat status;
    if (TRM_CALL(direct_stat, stat(path, &status)) < 0) return -errno;
    if (!S_ISBLK(status.st_mode)) return -ENOTBLK;
    const int flags = O_CLOEXEC | O_DIRECT | (writes ? O_RDWR | O_DSYNC | O_EXCL : O_RDONLY);
    int descriptor = TRM_CALL(direct_open, open(path, flags));
    if (descriptor < 0) return -errno;
    int sector = 0, is_read_only = 0, error = 0;
    if (TRM_CALL(direct_stat, ioctl(descriptor, BLKGETSIZE64, &out->size_bytes)) < 0 ||
        TRM_CALL(direct_stat, ioctl(descriptor, BLKSSZGET, &sector)) < 0 ||
        TRM_CALL(direct_stat, ioctl(descriptor, BLKROGET, &is_read_only)) < 0)
        error = -errno;
    else if (writes && is_read_only) error = -EROFS;
    if (error < 0) {
        close(descriptor);
        return error;
    }
    trm_close_on_fork(descriptor);
    out->descriptor = descriptor;
    out->sector_bytes = (uint32_t)sector;
    return 0;
}
