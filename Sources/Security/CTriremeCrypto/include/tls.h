// TLS 1.3 in memory: the caller moves the encrypted bytes to and from its socket.
#ifndef TRM_TLS_H
#define TRM_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#pragma clang assume_nonnull begin

typedef struct trm_tls_context trm_tls_context;
typedef struct trm_tls trm_tls;

trm_tls_context *trm_tls_context_new(const uint16_t *signatures, size_t count);
/// Its connections may outlive it.
void trm_tls_context_free(trm_tls_context *context);
/// As trm_tls_context_set_key, for PEM.
bool trm_tls_context_set_key_text(trm_tls_context *context, const void *pem, size_t bytes);
/// These take DER, and return whether it could be used. The first certificate is the context's own, and its key comes last.
bool trm_tls_context_add_certificate(trm_tls_context *context, const void *der, size_t bytes);
bool trm_tls_context_set_key(trm_tls_context *context, const void *der, size_t bytes);
/// With an authority, the peer needs a certificate from one.
bool trm_tls_context_trust(trm_tls_context *context, const void *der, size_t bytes);
bool trm_tls_context_trust_file(trm_tls_context *context, const char *path);

/// A client's end, which verifies that the server's certificate has this name or IP address; with NULL a server's end.
trm_tls *trm_tls_new(trm_tls_context *context, const char *_Nullable server);
enum { TRM_TLS_KEY_NAME_BYTES = 8, TRM_TLS_KEY_BYTES = 32, TRM_TLS_KEYS = 8 };
/// An end that needs no certificate: both ends prove that they hold one of these keys. Each is a name in ASCII, and then its bytes.
/// It uses TLS 1.2 with ECDHE, since BoringSSL has such keys only there.
trm_tls *trm_tls_new_keyed(const void *keys, size_t count, bool is_server);
void trm_tls_free(trm_tls *tls);

void trm_tls_received(trm_tls *tls, const void *encrypted, size_t bytes);
/// What waits for the socket.
size_t trm_tls_encrypted_bytes(const trm_tls *tls);
/// Returns how many bytes it has copied.
size_t trm_tls_take_encrypted(trm_tls *tls, void *to, size_t capacity);

enum { TRM_TLS_CLOSED = -1, TRM_TLS_FAILED = -2 };
/// These return the bytes moved, 0 while the peer has to send more, or one of the values above.
int trm_tls_read(trm_tls *tls, void *to, int capacity);
int trm_tls_write(trm_tls *tls, const void *from, int bytes);
enum { TRM_TLS_OTHER, TRM_TLS_NO_COMMON_KEY, TRM_TLS_DATES, TRM_TLS_NO_ISSUER };
/// Which of the values above a failed call had for its cause.
int trm_tls_failure_kind(const trm_tls *tls);
/// Why a call has failed. The text is never freed.
const char *trm_tls_failure(const trm_tls *tls);

#pragma clang assume_nonnull end
#endif
