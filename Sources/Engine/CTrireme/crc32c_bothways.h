// CRC32C in two ways at once. The processor can multiply without carry while it runs its checksum instruction, so each takes a part of a block.
// Included once per width of the carry-less product, by a file that defines
//   TRM_CRC_TARGET                 function attribute that allows the instructions
//   trm_crc_vector                 what one instruction folds
//   trm_crc_nothing()              a vector of zeros
//   trm_crc_load(from), trm_crc_store(to, value)
//   trm_crc_constant(fold)         a trm_crc32c_fold for each 16 bytes of a vector
//   trm_crc_folded(value, by, onto)
//   FOLDED, WORDS, STEPS           vectors that a step folds; words that it takes in each of three lanes; steps of a block

enum {
    FOLDED_BYTES = FOLDED * (int)sizeof(trm_crc_vector),
    LANE_STEP = 8 * WORDS,
    STEP_BYTES = FOLDED_BYTES + 3 * LANE_STEP,
    LANE_BYTES = STEPS * LANE_STEP,
    BLOCK_BYTES = STEPS * STEP_BYTES,
};

static trm_crc32c_fold across_step;
/// What moves the remainder of each lane to the end of the block.
static uint32_t to_the_end[3];

static void prepare(void) {
    across_step = trm_crc32c_fold_across(FOLDED_BYTES);
    // See trm_crc32c_shift_prepare.
    for (int lane = 0; lane < 3; lane++)
        to_the_end[lane] = trm_crc32c_power(8 * (uint64_t)(BLOCK_BYTES - (lane + 1) * LANE_BYTES) - 33);
}

TRM_CRC_TARGET static inline uint64_t moved(uint64_t crc, uint32_t by) {
    __m128i product = _mm_clmulepi64_si128(_mm_cvtsi32_si128((int)crc), _mm_cvtsi32_si128((int)by), 0);
    return (uint64_t)_mm_cvtsi128_si64(product);
}

/// A block is three lanes, one after the other, and then the part that is folded.
TRM_CRC_TARGET static uint32_t block(uint32_t crc, const uint8_t *data) {
    const uint8_t *lane = data, *part = data + 3 * LANE_BYTES, *next = data + BLOCK_BYTES;
    uint64_t a = crc, b = 0, c = 0;
    trm_crc_vector by = trm_crc_constant(across_step), folded[FOLDED];
    for (int i = 0; i < FOLDED; i++) folded[i] = trm_crc_nothing();
    for (int step = 0; step < STEPS; step++) {
        // The processor's own prefetching loses track of four streams. It fetches few lines at a time, so each step asks for its own.
        for (int line = 0; line < STEP_BYTES; line += 64) __builtin_prefetch(next + line);
#pragma GCC unroll 4
        for (int i = 0; i < FOLDED; i++)
            folded[i] = trm_crc_folded(folded[i], by, trm_crc_load(part + i * sizeof(trm_crc_vector)));
#pragma GCC unroll 4
        for (int word = 0; word < WORDS; word++) {
            a = _mm_crc32_u64(a, trm_crc32c_word(lane + 8 * word));
            b = _mm_crc32_u64(b, trm_crc32c_word(lane + LANE_BYTES + 8 * word));
            c = _mm_crc32_u64(c, trm_crc32c_word(lane + 2 * LANE_BYTES + 8 * word));
        }
        next += STEP_BYTES;
        part += FOLDED_BYTES;
        lane += LANE_STEP;
    }
    uint64_t left[FOLDED_BYTES / 8], rest = 0;
    for (int i = 0; i < FOLDED; i++) trm_crc_store((uint8_t *)left + i * sizeof(trm_crc_vector), folded[i]);
    for (int word = 0; word < FOLDED_BYTES / 8; word++) rest = _mm_crc32_u64(rest, left[word]);
    uint64_t lanes = moved(a, to_the_end[0]) ^ moved(b, to_the_end[1]) ^ moved(c, to_the_end[2]);
    return (uint32_t)(rest ^ _mm_crc32_u64(0, lanes));
}

/// Short inputs go the SSE4.2 way.
static uint32_t both_ways(uint32_t seed, const void *data, size_t bytes) {
    if (bytes < BLOCK_BYTES) return trm_crc32c_sse42(seed, data, bytes);
    const uint8_t *at = data;
    uint32_t crc = ~seed;
    for (; bytes >= BLOCK_BYTES; bytes -= BLOCK_BYTES, at += BLOCK_BYTES) crc = block(crc, at);
    return ~trm_crc32c_sse42_raw(crc, at, bytes);
}
