// Shows Swift's copy-on-write to the thread sanitizer. One thread reads its copy of a collection and releases it. Another then finds
// the storage unique, and writes in place. The reference count orders the two, in a library that the sanitizer does not see.
// `make race-test` links those calls to these wrappers.
#include "CMutexRaces.h"
#include <stdbool.h>

#define IS_UNIQUE "swift_isUniquelyReferenced_nonNull_native"

void real_release(void *object) __asm__("__real_swift_release");
void real_release_n(void *object, uint32_t count) __asm__("__real_swift_release_n");
bool real_is_unique(void *object) __asm__("__real_" IS_UNIQUE);
void wrapped_release(void *object) __asm__("__wrap_swift_release");
void wrapped_release_n(void *object, uint32_t count) __asm__("__wrap_swift_release_n");
bool wrapped_is_unique(void *object) __asm__("__wrap_" IS_UNIQUE);

// The runtime ignores null and negative addresses. The last reference hands the object to nobody.
static void hand_over(void *object) {
    if ((intptr_t)object > 0 && !real_is_unique(object)) __tsan_release(object);
}

void wrapped_release(void *object) {
    hand_over(object);
    real_release(object);
}

void wrapped_release_n(void *object, uint32_t count) {
    hand_over(object);
    real_release_n(object, count);
}

bool wrapped_is_unique(void *object) {
    if (!real_is_unique(object)) return false;
    __tsan_acquire(object);
    return true;
}
