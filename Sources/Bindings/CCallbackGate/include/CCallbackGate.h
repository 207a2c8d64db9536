// Knows which threads are in the embedder's callbacks, and keeps them out while the process exits.
#pragma once

#include <stdbool.h>

/// Around each callback. They nest.
void trm_callback_enter(void);
void trm_callback_leave(void);
bool trm_callback_is_running_here(void);

/// Call it when a replica has opened. exit() then holds the callbacks back before it destroys the globals that exist by now.
void trm_callback_watch_exit(void);
/// On the thread that exits, it lets the callbacks go on: an exit handler needs its replica. Elsewhere it does nothing.
void trm_callback_resume(void);
/// Whether this thread exits, and no callback runs or can begin on another one.
bool trm_callback_is_held_here(void);
/// Call it before a replica is freed. If it returns true, no callback begins on another thread ever again, so nobody can wait for the replica's end.
bool trm_callback_try_shut(void);
/// Call it once a replica that was freed has ended.
void trm_callback_note_end(void);
bool trm_callback_is_shut(void);
