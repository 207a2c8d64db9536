// Names the read that crashes the process, so that its client does not take it to the next replica.
#ifndef TRM_FATAL_READS_H
#define TRM_FATAL_READS_H

#include <stddef.h>

typedef struct {
    const void *bytes;
    size_t count;
    /// Set where the thread is a listener's own, so that no other one can tell its client.
    void (*tell)(void *listener);
    void *listener;
} trm_read;

/// Where the calling thread notes the read that it is in. `bytes` is NULL outside of one. Returns NULL without memory.
/// The first call installs handlers for the signals of a crash. The handlers before them decide whether a fault is one.
trm_read *trm_reads_note(void);
/// The read in which a thread has crashed, or no bytes. That thread waits up to a second for a call of this, and then 250 ms more.
trm_read trm_reads_fatal(void);

#endif
