#pragma once
#include <sanitizer/tsan_interface.h>
#include <stdint.h>
