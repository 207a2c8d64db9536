// CRC32C in two ways at once, with carry-less products of 32 bytes. This is 1.5 times as fast as the checksum instruction alone
// (make shim-measure, on Zen 3).
#include "crc32c_private.h"

#if defined(__x86_64__)
#include <immintrin.h>

#define TRM_CRC_TARGET __attribute__((target("avx2,vpclmulqdq,pclmul,sse4.2")))
typedef __m256i trm_crc_vector;

TRM_CRC_TARGET static inline __m256i trm_crc_nothing(void) { return _mm256_setzero_si256(); }
TRM_CRC_TARGET static inline __m256i trm_crc_load(const uint8_t *from) {
    return _mm256_loadu_si256((const void *)from);
}
TRM_CRC_TARGET static inline void trm_crc_store(uint8_t *to, __m256i value) { _mm256_storeu_si256((void *)to, value); }
TRM_CRC_TARGET static inline __m256i trm_crc_constant(trm_crc32c_fold f) {
    return _mm256_broadcastsi128_si256(_mm_set_epi64x((long long)f.later, (long long)f.earlier));
}
TRM_CRC_TARGET static inline __m256i trm_crc_folded(__m256i value, __m256i by, __m256i onto) {
    __m256i earlier = _mm256_clmulepi64_epi128(value, by, 0x00), later = _mm256_clmulepi64_epi128(value, by, 0x11);
    return _mm256_xor_si256(_mm256_xor_si256(earlier, later), onto);
}

// Both halves of a step need about as long.
enum { FOLDED = 3, WORDS = 4, STEPS = 16 };
#include "crc32c_bothways.h"

bool trm_crc32c_avx2_usable(void) {
    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("vpclmulqdq") && trm_crc32c_sse42_usable();
}
void trm_crc32c_avx2_prepare(void) { prepare(); }
uint32_t trm_crc32c_avx2(uint32_t seed, const void *data, size_t bytes) { return both_ways(seed, data, bytes); }
#endif
