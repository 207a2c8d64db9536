// SwiftPM needs one source file in a C target. All functions are in the header.
#include "CTriremeMemory.h"
