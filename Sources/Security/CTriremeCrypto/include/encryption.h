// The ciphers and hashes that Trireme uses of BoringSSL. tls.h and certificates.h have the rest.
#ifndef TRM_ENCRYPTION_H
#define TRM_ENCRYPTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#pragma clang assume_nonnull begin

#define TRM_TAG_BYTES 16
#define TRM_HASH_BYTES 32

/// A key of AES-256-GCM or ChaCha20-Poly1305. Only `trm_key_new` allocates.
typedef struct trm_key trm_key;

trm_key *_Nullable trm_key_new(bool is_chacha);
/// Overwrites the key before it frees it.
void trm_key_free(trm_key *key);
/// Sets the key to HKDF-SHA-256 of a secret. A key must be derived before it is used.
void trm_key_derive(trm_key *key, const void *secret, size_t secret_bytes, const void *salt, size_t salt_bytes,
                    const void *purpose, size_t purpose_bytes);

/// Bytes that are read at `in` and written at `out`. The two are equal, or do not overlap.
typedef struct {
    void *_Nullable out;
    const void *_Nullable in;
    size_t bytes;
} trm_piece;

/// Encrypts one or two pieces as one message, and authenticates `open` with it.
void trm_encrypt(const trm_key *key, uint64_t nonce, const void *_Nullable open, size_t open_bytes, trm_piece first,
                 trm_piece second, void *tag);
/// Returns false if anything was changed; what it has written is then of no use.
bool trm_decrypt(const trm_key *key, uint64_t nonce, const void *_Nullable open, size_t open_bytes, trm_piece text,
                 const void *tag);

/// Whether this processor has instructions for AES-GCM.
bool trm_has_aes(void);
/// Fills a buffer with bytes that nobody can predict.
void trm_unpredictable_bytes(void *_Nullable bytes, size_t count);
/// Compares in a time that does not depend on the contents.
bool trm_equal_secrets(const void *_Nullable one, const void *_Nullable other, size_t count);
/// Overwrites memory in a way that the compiler keeps.
void trm_erase(void *bytes, size_t count);
/// Writes TRM_HASH_BYTES.
void trm_hmac_sha256(const void *_Nullable key, size_t key_bytes, const void *_Nullable message, size_t message_bytes,
                     void *hash);
/// PBKDF2 with HMAC-SHA-256. Writes TRM_HASH_BYTES.
void trm_pbkdf2_sha256(const void *_Nullable password, size_t password_bytes, const void *_Nullable salt,
                       size_t salt_bytes, uint32_t rounds, void *hash);

enum { TRM_SHA1_BYTES = 20 };
/// Writes TRM_SHA1_BYTES.
void trm_sha1(const void *_Nullable message, size_t bytes, void *hash);
/// SHA-256 of two pieces, one after the other. Writes TRM_HASH_BYTES.
void trm_sha256(const void *_Nullable first, size_t first_bytes, const void *_Nullable second, size_t second_bytes,
                void *hash);
/// Derives an Ed25519 pair from a seed of 32 bytes: a public key of 32 bytes, and a private one of 64.
void trm_ed25519_pair(const void *seed, void *public_key, void *private_key);
/// Signs a hash of TRM_HASH_BYTES. Writes 64 bytes.
void trm_ed25519_sign(const void *private_key, const void *hash, void *signature);
bool trm_ed25519_verify(const void *public_key, const void *hash, const void *signature);
/// The X25519 keys and their shared secret have 32 bytes each.
void trm_x25519_public(const void *private_key, void *public_key);
/// Returns false for a public key with which the secret would be known to all.
bool trm_x25519(const void *private_key, const void *public_key, void *secret);

#pragma clang assume_nonnull end

#endif
