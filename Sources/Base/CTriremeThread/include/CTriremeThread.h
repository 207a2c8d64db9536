// What Swift cannot reach of a thread's start.
#pragma once

#include <stdint.h>

/// Names the calling thread, and blocks the signals that a program's own threads should get.
void trm_plain_thread_begin(const char *name);

/// A set of processors. An empty one changes nothing.
typedef struct trm_processors {
    uint64_t words[16];
} trm_processors;

/// Those on which the calling thread may run.
trm_processors trm_processors_of_thread(void);
void trm_use_processors(const trm_processors *processors);
