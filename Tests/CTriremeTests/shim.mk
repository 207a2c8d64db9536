# The shim's own tests: optimised, then the rings under ThreadSanitizer, then all of it under
# AddressSanitizer and UndefinedBehaviorSanitizer. Included by the top Makefile; also stands alone:
#   make -f Tests/CTriremeTests/shim.mk shim-test

# Asked for when something is compiled: make test may have installed it just before.
SHIM_CC = $(shell Tests/CTriremeTests/compiler)
SHIM_DIRECTORY := .build/shim
SHIM_CODE := $(wildcard Sources/Engine/CTrireme/*.c Sources/Base/CTriremeClock/*.c)
SHIM_SOURCES := $(SHIM_CODE) $(wildcard Tests/CTriremeTests/*.c)
SHIM_INPUTS := $(SHIM_SOURCES) $(wildcard Sources/Engine/CTrireme/*.h Sources/Engine/CTrireme/include/*.h Sources/Base/CTriremeClock/include/*.h Tests/CTriremeTests/*.h)
SHIM_FLAGS := -std=gnu11 -O2 -g -Wall -Wextra -Werror -ISources/Engine/CTrireme/include -ISources/Engine/CTrireme -ISources/Base/CTriremeClock/include -ITests/CTriremeTests
SHIM_LIBRARIES := -luring -lpthread

# Every call to the kernel names its site (Sources/Engine/CTrireme/faults_sites.h), so that the tests can make it fail.
SHIM_SYSTEM_CALLS := open|openat|mmap|pread|pwrite|read|write|fsync|fdatasync|ftruncate|fallocate|fstat|statfs|statvfs|flock|fcntl|socket|recvmsg|setsockopt|getsockopt|getsockname|bind|connect|ioctl|getifaddrs|setns|eventfd|madvise|pthread_create|io_uring_queue_init_params|io_uring_register_[a-z_]+|io_uring_get_probe_ring|io_uring_enter2?
.PHONY: shim-sites
shim-sites:
	@bare=$$(grep -nE '(^|[^A-Za-z0-9_>."/`])($(SHIM_SYSTEM_CALLS))\(' $(filter-out Sources/Engine/CTrireme/faults.c,$(wildcard Sources/Engine/CTrireme/*.c)) \
	  | grep -vE 'TRM_CALL|TRM_TRANSFER|^[^:]*:[0-9]*: *(//|static )|not a site|"see [a-z]+[(]' \
	  | while IFS=: read -r file line text; do \
	      sed -n "$$((line > 2 ? line - 2 : 1)),$${line}p" "$$file" | grep -q 'TRM_CALL\|TRM_TRANSFER' || echo "$$file:$$line:$$text"; done); \
	if [ -n "$$bare" ]; then echo "calls to the kernel without a site (Sources/Engine/CTrireme/faults_sites.h):"; echo "$$bare"; exit 1; fi

# What a ring does by io_uring and by threads.
SHIM_BOTH := ring receive ring_exit

.PHONY: shim-test shim-plain
shim-plain: shim-sites $(SHIM_DIRECTORY)/tests
	$(SHIM_DIRECTORY)/tests $(SHIM_DIRECTORY)
	TRIREME_IO=threads $(SHIM_DIRECTORY)/tests $(SHIM_DIRECTORY) $(SHIM_BOTH)
shim-test: shim-plain $(SHIM_DIRECTORY)/tests-thread $(SHIM_DIRECTORY)/tests-address
	TSAN_OPTIONS=halt_on_error=1 $(SHIM_DIRECTORY)/tests-thread $(SHIM_DIRECTORY) rings
	TRIREME_IO=threads TSAN_OPTIONS=halt_on_error=1 $(SHIM_DIRECTORY)/tests-thread $(SHIM_DIRECTORY) $(SHIM_BOTH)
	UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1 $(SHIM_DIRECTORY)/tests-address $(SHIM_DIRECTORY)
	TRIREME_IO=threads UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1 $(SHIM_DIRECTORY)/tests-address $(SHIM_DIRECTORY) $(SHIM_BOTH)

$(SHIM_DIRECTORY)/tests: SHIM_SANITIZER :=
$(SHIM_DIRECTORY)/tests-thread: SHIM_SANITIZER := -fsanitize=thread
$(SHIM_DIRECTORY)/tests-address: SHIM_SANITIZER := -fsanitize=undefined,address -fno-sanitize-recover=all

$(SHIM_DIRECTORY)/tests $(SHIM_DIRECTORY)/tests-thread $(SHIM_DIRECTORY)/tests-address: $(SHIM_INPUTS)
	@mkdir -p $(SHIM_DIRECTORY)
	@compiler="$(SHIM_CC)" && [ -n "$$compiler" ] && echo "compiling $@ with $$compiler" && \
	  $$compiler $(SHIM_FLAGS) $(SHIM_SANITIZER) $(SHIM_SOURCES) -o $@ $(SHIM_LIBRARIES)

# Speeds of the shim's parts on this machine.
.PHONY: shim-measure
shim-measure: $(SHIM_DIRECTORY)/measure
	$(SHIM_DIRECTORY)/measure $(SHIM_DIRECTORY)

SHIM_MEASURED := Tests/CTriremeTests/measure/measure.c $(SHIM_CODE)
$(SHIM_DIRECTORY)/measure: $(SHIM_MEASURED) $(SHIM_INPUTS)
	@mkdir -p $(SHIM_DIRECTORY)
	@compiler="$(SHIM_CC)" && [ -n "$$compiler" ] && echo "compiling $@ with $$compiler" && \
	  $$compiler $(SHIM_FLAGS) $(SHIM_MEASURED) -o $@ $(SHIM_LIBRARIES)
