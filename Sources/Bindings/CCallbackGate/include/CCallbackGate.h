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
