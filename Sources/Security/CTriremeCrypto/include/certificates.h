// Makes private keys and X.509 certificates. Keys and results are PEM text, and the caller frees each result.
#ifndef TRM_CERTIFICATES_H
#define TRM_CERTIFICATES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#pragma clang assume_nonnull begin

/// A new ECDSA P-256 key.
char *trm_private_key_new(void);

/// The self-signed certificate of an authority. `start` and `end` are Unix times, and the name has at most 64 bytes.
char *trm_authority_new(const char *key, const char *common_name, int64_t start, int64_t end);

/// Whether this certificate, in DER, is an authority's and belongs to the key.
bool trm_authority_has_key(const void *authority, size_t authority_bytes, const char *authority_key);

/// A certificate for a server that is also a client of its peers. `names` is a list such as "IP:10.0.0.1,DNS:db0".
/// Returns NULL if the authority cannot sign it.
char *_Nullable trm_certificate_new(const char *key, const char *common_name, const char *names, int64_t start,
                                    int64_t end, const void *authority, size_t authority_bytes,
                                    const char *authority_key);

#pragma clang assume_nonnull end
#endif
