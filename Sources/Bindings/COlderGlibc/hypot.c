// glibc 2.35 gave these two a new version, and Swift's runtime refers to them. That alone would keep the binaries from loading on RHEL 9.
long double hypotl(long double x, long double y);

// Volatile, so that the compiler does not turn the call back into one of these functions.
static long double (*const volatile wide)(long double, long double) = hypotl;

__attribute__((visibility("hidden"))) double hypot(double x, double y) { return (double)wide(x, y); }
__attribute__((visibility("hidden"))) float hypotf(float x, float y) { return (float)wide(x, y); }
