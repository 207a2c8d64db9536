// Two functions of the system's LZ4, for the trait Compression. Every liblz4.so.1 has them in this form.
//
// They are declared here, and the library is linked by its full name, so that a build needs no liblz4-dev. The default traits include
// Compression, and they have to build wherever they built before.
#ifndef TRM_LZ4_BLOCKS_H
#define TRM_LZ4_BLOCKS_H

/// Returns the bytes of the block; 0 if it does not fit.
int LZ4_compress_default(const char *source, char *target, int source_bytes, int room_bytes);
/// Returns the expanded bytes; a negative number if the block is malformed or does not fit.
int LZ4_decompress_safe(const char *source, char *target, int source_bytes, int room_bytes);

#endif
