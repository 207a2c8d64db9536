// What kind of file system a directory lies on. Start only.
#define _GNU_SOURCE
#include "file_systems.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "faults_private.h"

/// An overlay keeps new files on its upper layer, and a container cannot reach that layer by name. But the
/// kernel passes the question for a file's extents on to it: file systems on disks answer, tmpfs cannot. ZFS cannot
/// either; it has larger blocks.
static bool upper_layer_is_in_memory(const char *directory, const struct statfs *about) {
    if (about->f_bsize != sysconf(_SC_PAGESIZE)) return false;
    int file = open(directory, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);  // not a site: without it nothing is known
    if (file < 0) return false;
    struct fiemap extents = {.fm_length = FIEMAP_MAX_OFFSET};
    int result = ioctl(file, FS_IOC_FIEMAP, &extents);  // not a site: a failure is the answer
    bool cannot = result < 0 && errno == EOPNOTSUPP;
    close(file);
    return cannot;
}

const char *trm_memory_file_system(const char *directory) {
    struct statfs about;
    if (TRM_CALL(memory_file_system, statfs(directory, &about)) < 0) return NULL;
    switch ((unsigned long)about.f_type) {
        case TMPFS_MAGIC: return "tmpfs";
        case RAMFS_MAGIC: return "ramfs";
        case OVERLAYFS_SUPER_MAGIC: return upper_layer_is_in_memory(directory, &about) ? "overlayfs over tmpfs" : NULL;
        default: return NULL;
    }
}

int trm_directory_overwrite_in_place(const char *directory) {
    int descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);  // not a site: the files work without
    if (descriptor < 0) return -errno;
    int flags = 0;
    int result = ioctl(descriptor, FS_IOC_GETFLAGS, &flags);  // not a site: see above
    flags |= FS_NOCOW_FL;
    if (result == 0) result = ioctl(descriptor, FS_IOC_SETFLAGS, &flags);  // not a site: see above
    int error = result < 0 ? -errno : 0;
    close(descriptor);
    return error;
}
