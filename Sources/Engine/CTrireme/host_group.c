// The limits that control groups, and so containers, set for processor time and memory.
#define _GNU_SOURCE
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "host.h"

/// Reads a value of one group's folder; `UINT64_MAX` where there is none.
typedef uint64_t reading(const char *folder);

static bool first_line(const char *folder, const char *file, char *line, int capacity) {
    char path[PATH_MAX];
    if (snprintf(path, sizeof path, "%s/%s", folder, file) >= (int)sizeof path) return false;
    FILE *stream = fopen(path, "re");
    if (!stream) return false;
    bool found = fgets(line, capacity, stream) != NULL;
    fclose(stream);
    return found;
}

/// Thousandths of a processor that the group may use.
static uint64_t processor_thousandths(const char *folder) {
    char line[64], period_line[64];
    long long quota = -1, period = 0;
    if (first_line(folder, "cpu.max", line, sizeof line)) {
        if (sscanf(line, "%lld %lld", &quota, &period) != 2) return UINT64_MAX;  // "max 100000"
    } else if (first_line(folder, "cpu.cfs_quota_us", line, sizeof line) &&
               first_line(folder, "cpu.cfs_period_us", period_line, sizeof period_line)) {
        quota = atoll(line);
        period = atoll(period_line);
    }
    return quota > 0 && period > 0 ? (uint64_t)(quota * 1000 / period) : UINT64_MAX;
}

static uint64_t memory_bytes(const char *folder) {
    char line[64];
    if (!first_line(folder, "memory.max", line, sizeof line) &&
        !first_line(folder, "memory.limit_in_bytes", line, sizeof line))
        return UINT64_MAX;
    char *end = line;
    uint64_t bytes = strtoull(line, &end, 10);
    // "max", or what version 1 says instead: as many pages as fit into a signed number.
    return end == line || bytes > (uint64_t)INT64_MAX / 2 ? UINT64_MAX : bytes;
}

/// The least value of a group and of all above it, beneath `mount`.
static uint64_t least_above(const char *mount, const char *group, reading *value_of) {
    char folder[PATH_MAX];
    if (snprintf(folder, sizeof folder, "%s%s", mount, group) >= (int)sizeof folder) return UINT64_MAX;
    const size_t root = strlen(mount);
    uint64_t least = UINT64_MAX;
    for (;;) {
        uint64_t value = value_of(folder);
        if (value < least) least = value;
        char *last = strrchr(folder, '/');
        if (!last || (size_t)(last - folder) < root) return least;
        *last = 0;
    }
}

/// The least value of all groups that the list names. Each line is "number:controllers:/group"; in version 2 the controllers are empty.
/// A container may not see its group by that name. The top of the mount, which is read as well, is then its own group.
static uint64_t least(const char *list, const char *root, const char *controller, reading *value_of) {
    FILE *groups = fopen(list, "re");
    if (!groups) return UINT64_MAX;
    char line[PATH_MAX], mount[PATH_MAX];
    uint64_t found = UINT64_MAX;
    while (fgets(line, sizeof line, groups)) {
        char *controllers = strchr(line, ':');
        char *group = controllers ? strchr(++controllers, ':') : NULL;
        if (!group) continue;
        *group++ = 0;
        group[strcspn(group, "\n")] = 0;
        bool is_listed = false;
        for (char *rest = controllers, *name; (name = strsep(&rest, ","));) is_listed |= strcmp(name, controller) == 0;
        if (*controllers && !is_listed) continue;
        int length = snprintf(mount, sizeof mount, "%s%s%s", root, *controllers ? "/" : "", *controllers ? controller : "");
        uint64_t value = length < (int)sizeof mount ? least_above(mount, group, value_of) : UINT64_MAX;
        if (value < found) found = value;
    }
    fclose(groups);
    return found;
}

trm_group_limits trm_group_limits_find(const char *list, const char *mount) {
    const uint64_t thousandths = least(list, mount, "cpu", processor_thousandths);
    return (trm_group_limits){.processors = thousandths > INT32_MAX ? 0 : (int)((thousandths + 999) / 1000),
                              .memory_bytes = least(list, mount, "memory", memory_bytes)};
}
