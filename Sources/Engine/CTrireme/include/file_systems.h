// What kind of file system a directory lies on, as far as a log has to know. Start only.
#ifndef TRM_FILE_SYSTEMS_H
#define TRM_FILE_SYSTEMS_H

#include "annotations.h"

TRM_ASSUME_NONNULL_BEGIN

/// The name of the file system if `directory` lies in memory and not on a disk ("tmpfs", "ramfs", "overlayfs
/// over tmpfs"); null where it lies on a disk, is absent, or where the kernel does not tell.
const char *TRM_NULLABLE trm_memory_file_system(const char *directory);

/// Has the file system overwrite in place the files and directories that are made in `directory` from now on,
/// where it would otherwise write each change to a new place (btrfs). Files that are there stay as they are.
/// Returns 0, or -errno where the file system has no such choice.
int trm_directory_overwrite_in_place(const char *directory);

TRM_ASSUME_NONNULL_END

#endif
