// BoringSSL as swift-nio-ssl builds it, so that a program with TLS links one such library. The Swift interfaces to it allocate for each message.
#include "encryption.h"

#include <CNIOBoringSSL_aead.h>
#include <CNIOBoringSSL_curve25519.h>
#include <CNIOBoringSSL_digest.h>
#include <CNIOBoringSSL_err.h>
#include <CNIOBoringSSL_evp.h>
#include <CNIOBoringSSL_hkdf.h>
#include <CNIOBoringSSL_hmac.h>
#include <CNIOBoringSSL_mem.h>
#include <CNIOBoringSSL_rand.h>
#include <CNIOBoringSSL_sha.h>
#include <stdlib.h>

enum { KEY_BYTES = 32, NONCE_BYTES = 12 };

struct trm_key {
    EVP_AEAD_CTX context;
    const EVP_AEAD *cipher;
};

/// These calls fail only for arguments that nobody passes. To go on would send plaintext.
static void must(bool succeeded) {
    if (!succeeded) abort();
}

static void spell_nonce(uint8_t bytes[NONCE_BYTES], uint64_t nonce) {
    for (int place = 0; place < NONCE_BYTES; place++) bytes[place] = place < 8 ? (uint8_t)(nonce >> 8 * place) : 0;
}

trm_key *trm_key_new(bool is_chacha) {
    trm_key *key = calloc(1, sizeof *key);
    if (key) key->cipher = is_chacha ? EVP_aead_chacha20_poly1305() : EVP_aead_aes_256_gcm();
    return key;
}

void trm_key_free(trm_key *key) {
    EVP_AEAD_CTX_cleanup(&key->context);
    OPENSSL_cleanse(key, sizeof *key);
    free(key);
}

void trm_key_derive(trm_key *key, const void *secret, size_t secret_bytes, const void *salt, size_t salt_bytes,
                    const void *purpose, size_t purpose_bytes) {
    uint8_t bytes[KEY_BYTES];
    must(HKDF(bytes, sizeof bytes, EVP_sha256(), secret, secret_bytes, salt, salt_bytes, purpose, purpose_bytes));
    EVP_AEAD_CTX_cleanup(&key->context);
    must(EVP_AEAD_CTX_init(&key->context, key->cipher, bytes, sizeof bytes, TRM_TAG_BYTES, NULL));
    OPENSSL_cleanse(bytes, sizeof bytes);
}

void trm_encrypt(const trm_key *key, uint64_t nonce, const void *open, size_t open_bytes, trm_piece first,
                 trm_piece second, void *tag) {
    uint8_t bytes[NONCE_BYTES];
    spell_nonce(bytes, nonce);
    const CRYPTO_IOVEC text[] = {{.out = first.out, .in = first.in, .len = first.bytes},
                                 {.out = second.out, .in = second.in, .len = second.bytes}};
    const size_t count = second.bytes > 0 ? 2 : 1;
    const CRYPTO_IVEC authenticated = {.in = open, .len = open_bytes};
    size_t tag_bytes;
    must(EVP_AEAD_CTX_sealv(&key->context, text, count, tag, &tag_bytes, TRM_TAG_BYTES, bytes, sizeof bytes,
                            &authenticated, 1));
}

bool trm_decrypt(const trm_key *key, uint64_t nonce, const void *open, size_t open_bytes, trm_piece text,
                 const void *tag) {
    uint8_t bytes[NONCE_BYTES];
    spell_nonce(bytes, nonce);
    if (EVP_AEAD_CTX_open_gather(&key->context, text.out, bytes, sizeof bytes, text.in, text.bytes, tag, TRM_TAG_BYTES,
                                 open, open_bytes)) {
        return true;
    }
    // TLS on the same thread would take the queued error for its own.
    ERR_clear_error();
    return false;
}

bool trm_has_aes(void) { return EVP_has_aes_hardware(); }

void trm_unpredictable_bytes(void *bytes, size_t count) { must(RAND_bytes(bytes, count)); }

bool trm_equal_secrets(const void *one, const void *other, size_t count) {
    return CRYPTO_memcmp(one, other, count) == 0;
}

void trm_erase(void *bytes, size_t count) { OPENSSL_cleanse(bytes, count); }

void trm_hmac_sha256(const void *key, size_t key_bytes, const void *message, size_t message_bytes, void *hash) {
    unsigned hash_bytes;
    must(HMAC(EVP_sha256(), key, key_bytes, message, message_bytes, hash, &hash_bytes) != NULL);
}

void trm_pbkdf2_sha256(const void *password, size_t password_bytes, const void *salt, size_t salt_bytes,
                       uint32_t rounds, void *hash) {
    must(PKCS5_PBKDF2_HMAC(password, password_bytes, salt, salt_bytes, rounds, EVP_sha256(), TRM_HASH_BYTES, hash));
}

void trm_sha1(const void *message, size_t bytes, void *hash) { SHA1(message, bytes, hash); }

void trm_sha256(const void *first, size_t first_bytes, const void *second, size_t second_bytes, void *hash) {
    SHA256_CTX context;
    must(SHA256_Init(&context) && SHA256_Update(&context, first, first_bytes) &&
         SHA256_Update(&context, second, second_bytes) && SHA256_Final(hash, &context));
}

void trm_ed25519_pair(const void *seed, void *public_key, void *private_key) {
    ED25519_keypair_from_seed(public_key, private_key, seed);
}

void trm_ed25519_sign(const void *private_key, const void *hash, void *signature) {
    must(ED25519_sign(signature, hash, TRM_HASH_BYTES, private_key));
}

bool trm_ed25519_verify(const void *public_key, const void *hash, const void *signature) {
    return ED25519_verify(hash, TRM_HASH_BYTES, signature, public_key);
}

void trm_x25519_public(const void *private_key, void *public_key) { X25519_public_from_private(public_key, private_key); }

bool trm_x25519(const void *private_key, const void *public_key, void *secret) {
    return X25519(secret, private_key, public_key);
}
