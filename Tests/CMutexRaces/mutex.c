// Shows Swift's Mutex to the thread sanitizer. A free lock is taken by inlined code, which the sanitizer sees. A contended one
// changes hands in the kernel and in a library that it does not see. `make race-test` links those calls to these wrappers.
#include "CMutexRaces.h"

#define SLOW_LOCK "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define SLOW_UNLOCK "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"
#define SWIFT_CALL __attribute__((swiftcall))
#define SELF __attribute__((swift_context))

SWIFT_CALL void real_lock(uint32_t thread, SELF void *mutex) __asm__("__real_" SLOW_LOCK);
SWIFT_CALL void real_unlock(SELF void *mutex) __asm__("__real_" SLOW_UNLOCK);
SWIFT_CALL void wrapped_lock(uint32_t thread, SELF void *mutex) __asm__("__wrap_" SLOW_LOCK);
SWIFT_CALL void wrapped_unlock(SELF void *mutex) __asm__("__wrap_" SLOW_UNLOCK);

SWIFT_CALL void wrapped_lock(uint32_t thread, SELF void *mutex) {
    real_lock(thread, mutex);
    __tsan_acquire(mutex);
}

SWIFT_CALL void wrapped_unlock(SELF void *mutex) {
    __tsan_release(mutex);
    real_unlock(mutex);
}
