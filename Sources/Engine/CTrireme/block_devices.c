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

bool trm_block_device_has_poll_queues(int descriptor) {
    struct stat status;
    if (TRM_CALL(direct_stat, fstat(descriptor, &status)) < 0) return false;
    // A partition has no queue of its own. Its directory is in that of its disk.
    for (int is_partition = 0; is_partition < 2; is_partition++) {
        char path[96], value = '0';
        trm_say(path, sizeof path, "/sys/dev/block/%u:%u/%squeue/io_poll", major(status.st_rdev), minor(status.st_rdev),
                is_partition ? "../" : "");
        int file = open(path, O_RDONLY | O_CLOEXEC);  // not a site: a failure is the answer
        if (file < 0) continue;
        ssize_t count = read(file, &value, 1);  // not a site: see above
        close(file);
        return count == 1 && value == '1';
    }
    return false;
}
