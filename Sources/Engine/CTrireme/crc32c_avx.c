// CRC32C in two ways at once, with carry-less products of 16 bytes, for processors without wider ones. This is 1.3 times as fast as the checksum
// instruction alone (make shim-measure, on Zen 2).
#include "crc32c_private.h"

#if defined(__x86_64__)
#include <immintrin.h>

#define TRM_CRC_TARGET __attribute__((target("avx,pclmul,sse4.2")))
typedef __m128i trm_crc_vector;

TRM_CRC_TARGET static inline __m128i trm_crc_nothing(void) { return _mm_setzero_si128(); }
TRM_CRC_TARGET static inline __m128i trm_crc_load(const uint8_t *from) { return _mm_loadu_si128((const void *)from); }
TRM_CRC_TARGET static inline void trm_crc_store(uint8_t *to, __m128i value) { _mm_storeu_si128((void *)to, value); }
TRM_CRC_TARGET static inline __m128i trm_crc_constant(trm_crc32c_fold f) {
    return _mm_set_epi64x((long long)f.later, (long long)f.earlier);
}
TRM_CRC_TARGET static inline __m128i trm_crc_folded(__m128i value, __m128i by, __m128i onto) {
    __m128i earlier = _mm_clmulepi64_si128(value, by, 0x00), later = _mm_clmulepi64_si128(value, by, 0x11);
    return _mm_xor_si128(_mm_xor_si128(earlier, later), onto);
}

// The products take half as long as the checksum instructions.
enum { FOLDED = 2, WORDS = 3, STEPS = 32 };
#include "crc32c_bothways.h"

bool trm_crc32c_avx_usable(void) {
    // Processors without AVX2 take eight cycles for a product: the checksum instruction alone is faster there.
    return __builtin_cpu_supports("avx2") && trm_crc32c_sse42_usable();
}
void trm_crc32c_avx_prepare(void) { prepare(); }
uint32_t trm_crc32c_avx(uint32_t seed, const void *data, size_t bytes) { return both_ways(seed, data, bytes); }
#endif
