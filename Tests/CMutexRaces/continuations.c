// Shows the thread sanitizer how a task gets its result if it is resumed before it has suspended. Swift's runtime reports the resuming
// thread's half of that hand-over, and the task's half only after a suspension. `make race-test` links the await to this wrapper.
#include "CMutexRaces.h"

#define ASYNC_CALL __attribute__((swiftasynccall))

__attribute__((swiftcall)) void *swift_task_getCurrent(void);
ASYNC_CALL void real_await(void *context) __asm__("__real_swift_continuation_await");
ASYNC_CALL void wrapped_await(void *context) __asm__("__wrap_swift_continuation_await");

ASYNC_CALL void wrapped_await(void *context) {
    __tsan_acquire(swift_task_getCurrent());
    return real_await(context);
}
