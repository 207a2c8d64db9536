// BoringSSL as swift-nio-ssl builds it. Its Swift interface needs an event loop, and a remote client runs on its caller's thread.
#include "tls.h"

#include <CNIOBoringSSL_bio.h>
#include <CNIOBoringSSL_err.h>
#include <CNIOBoringSSL_evp.h>
#include <CNIOBoringSSL_mem.h>
#include <CNIOBoringSSL_pem.h>
#include <CNIOBoringSSL_ssl.h>
#include <CNIOBoringSSL_x509.h>
#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

struct trm_tls_context {
    SSL_CTX *settings;
};

struct trm_tls {
    SSL *connection;
    const char *failure;
    int failure_kind;
    size_t key_count;
    struct {
        char name[TRM_TLS_KEY_NAME_BYTES];
        uint8_t bytes[TRM_TLS_KEY_BYTES];
    } keys[TRM_TLS_KEYS];
};

/// These calls fail only without memory. To go on would skip a check.
static void must(bool succeeded) {
    if (!succeeded) abort();
}

/// Leaves no error on the thread for a later call to find.
static bool settle(bool succeeded) {
    ERR_clear_error();
    return succeeded;
}

static X509 *certificate(const void *der, size_t bytes) {
    const uint8_t *next = der;
    return d2i_X509(NULL, &next, (long)bytes);
}

trm_tls_context *trm_tls_context_new(const uint16_t *signatures, size_t count) {
    trm_tls_context *context = calloc(1, sizeof *context);
    if (!context) abort();
    context->settings = SSL_CTX_new(TLS_method());
    must(context->settings && SSL_CTX_set_min_proto_version(context->settings, TLS1_3_VERSION));
    must(SSL_CTX_set_verify_algorithm_prefs(context->settings, signatures, count));
    // A resumed session would skip the check of a certificate.
    SSL_CTX_set_options(context->settings, SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(context->settings, 0);
    SSL_CTX_set_mode(context->settings, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    return context;
}

void trm_tls_context_free(trm_tls_context *context) {
    SSL_CTX_free(context->settings);
    free(context);
}

bool trm_tls_context_add_certificate(trm_tls_context *context, const void *der, size_t bytes) {
    X509 *added = certificate(der, bytes);
    if (!added) return settle(false);
    bool is_added = SSL_CTX_get0_certificate(context->settings) ? SSL_CTX_add1_chain_cert(context->settings, added)
                                                                : SSL_CTX_use_certificate(context->settings, added);
    X509_free(added);
    return settle(is_added);
}

static bool take_key(trm_tls_context *context, EVP_PKEY *key) {
    bool is_set = key && SSL_CTX_use_PrivateKey(context->settings, key) && SSL_CTX_check_private_key(context->settings);
    EVP_PKEY_free(key);
    return settle(is_set);
}

bool trm_tls_context_set_key(trm_tls_context *context, const void *der, size_t bytes) {
    const uint8_t *next = der;
    return take_key(context, d2i_AutoPrivateKey(NULL, &next, (long)bytes));
}

bool trm_tls_context_set_key_text(trm_tls_context *context, const void *pem, size_t bytes) {
    BIO *text = BIO_new_mem_buf(pem, (ossl_ssize_t)bytes);
    must(text);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(text, NULL, NULL, NULL);
    BIO_free(text);
    return take_key(context, key);
}

static void verify_peers(trm_tls_context *context) {
    SSL_CTX_set_verify(context->settings, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
}

bool trm_tls_context_trust(trm_tls_context *context, const void *der, size_t bytes) {
    verify_peers(context);
    X509 *authority = certificate(der, bytes);
    bool is_added = authority && X509_STORE_add_cert(SSL_CTX_get_cert_store(context->settings), authority);
    X509_free(authority);
    return settle(is_added);
}

bool trm_tls_context_trust_file(trm_tls_context *context, const char *path) {
    verify_peers(context);
    return settle(SSL_CTX_load_verify_locations(context->settings, path, NULL));
}

static trm_tls *begin(SSL_CTX *settings) {
    trm_tls *tls = calloc(1, sizeof *tls);
    if (!tls) abort();
    tls->failure = "no reason";
    tls->connection = SSL_new(settings);
    BIO *in = BIO_new(BIO_s_mem()), *out = BIO_new(BIO_s_mem());
    must(tls->connection && in && out);
    SSL_set_bio(tls->connection, in, out);
    return tls;
}

trm_tls *trm_tls_new(trm_tls_context *context, const char *server) {
    trm_tls *tls = begin(context->settings);
    if (!server) {
        SSL_set_accept_state(tls->connection);
        return tls;
    }
    SSL_set_connect_state(tls->connection);
    SSL_set_verify(tls->connection, SSL_VERIFY_PEER, NULL);
    if (!X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls->connection), server)) {
        must(SSL_set1_host(tls->connection, server) && SSL_set_tlsext_host_name(tls->connection, server));
    }
    return tls;
}

/// Copies the first of this end's keys whose name is among `names`, and returns its place; -1 where there is none.
static int find_key(SSL *connection, const char *names, uint8_t *key, unsigned capacity) {
    const trm_tls *tls = SSL_get_ex_data(connection, 0);
    size_t count = names && capacity >= TRM_TLS_KEY_BYTES ? strlen(names) / TRM_TLS_KEY_NAME_BYTES : 0;
    for (size_t own = 0; own < tls->key_count; own++) {
        for (size_t other = 0; other < count; other++) {
            if (memcmp(tls->keys[own].name, names + other * TRM_TLS_KEY_NAME_BYTES, TRM_TLS_KEY_NAME_BYTES)) continue;
            memcpy(key, tls->keys[own].bytes, TRM_TLS_KEY_BYTES);
            return (int)own;
        }
    }
    return -1;
}

static unsigned server_key(SSL *connection, const char *name, uint8_t *key, unsigned capacity) {
    return find_key(connection, name, key, capacity) < 0 ? 0 : TRM_TLS_KEY_BYTES;
}

/// The server's hint lists its keys, so the ends agree while the keys rotate.
static unsigned client_key(SSL *connection, const char *hint, char *name, unsigned name_capacity, uint8_t *key,
                           unsigned capacity) {
    const trm_tls *tls = SSL_get_ex_data(connection, 0);
    int place = find_key(connection, hint, key, capacity);
    if (place < 0 || name_capacity <= TRM_TLS_KEY_NAME_BYTES) return 0;
    memcpy(name, tls->keys[place].name, TRM_TLS_KEY_NAME_BYTES);
    name[TRM_TLS_KEY_NAME_BYTES] = 0;
    return TRM_TLS_KEY_BYTES;
}

trm_tls *trm_tls_new_keyed(const void *keys, size_t count, bool is_server) {
    SSL_CTX *settings = SSL_CTX_new(TLS_method());
    must(count <= TRM_TLS_KEYS && settings && SSL_CTX_set_min_proto_version(settings, TLS1_2_VERSION) &&
         SSL_CTX_set_max_proto_version(settings, TLS1_2_VERSION) &&
         SSL_CTX_set_strict_cipher_list(settings, "ECDHE-PSK-CHACHA20-POLY1305"));
    SSL_CTX_set_options(settings, SSL_OP_NO_TICKET);
    SSL_CTX_set_session_cache_mode(settings, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(settings, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    trm_tls *tls = begin(settings);
    SSL_CTX_free(settings);
    tls->key_count = count;
    memcpy(tls->keys, keys, count * sizeof tls->keys[0]);
    must(SSL_set_ex_data(tls->connection, 0, tls));
    if (!is_server) {
        SSL_set_psk_client_callback(tls->connection, client_key);
        SSL_set_connect_state(tls->connection);
        return tls;
    }
    char hint[TRM_TLS_KEYS * TRM_TLS_KEY_NAME_BYTES + 1] = {0};
    for (size_t place = 0; place < count; place++) {
        memcpy(hint + place * TRM_TLS_KEY_NAME_BYTES, tls->keys[place].name, TRM_TLS_KEY_NAME_BYTES);
    }
    must(SSL_use_psk_identity_hint(tls->connection, hint));
    SSL_set_psk_server_callback(tls->connection, server_key);
    SSL_set_accept_state(tls->connection);
    return tls;
}

void trm_tls_free(trm_tls *tls) {
    SSL_free(tls->connection);
    OPENSSL_cleanse(tls->keys, sizeof tls->keys);
    free(tls);
}

void trm_tls_received(trm_tls *tls, const void *encrypted, size_t bytes) {
    must(BIO_write_all(SSL_get_rbio(tls->connection), encrypted, bytes));
}

size_t trm_tls_encrypted_bytes(const trm_tls *tls) { return BIO_pending(SSL_get_wbio(tls->connection)); }

size_t trm_tls_take_encrypted(trm_tls *tls, void *to, size_t capacity) {
    int bytes = BIO_read(SSL_get_wbio(tls->connection), to, (int)capacity);
    return bytes > 0 ? (size_t)bytes : 0;
}

static int failure_kind(const SSL *connection, int reason) {
    switch (reason) {
    case SSL_R_PSK_IDENTITY_NOT_FOUND:
    case SSL_R_TLSV1_ALERT_UNKNOWN_PSK_IDENTITY: return TRM_TLS_NO_COMMON_KEY;
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED: return TRM_TLS_DATES;
    case SSL_R_CERTIFICATE_VERIFY_FAILED: break;
    default: return TRM_TLS_OTHER;
    }
    switch (SSL_get_verify_result(connection)) {
    case X509_V_ERR_CERT_NOT_YET_VALID:
    case X509_V_ERR_CERT_HAS_EXPIRED: return TRM_TLS_DATES;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY: return TRM_TLS_NO_ISSUER;
    default: return TRM_TLS_OTHER;
    }
}

static int outcome(trm_tls *tls, int result) {
    if (result > 0) return result;
    int error = SSL_get_error(tls->connection, result);
    if (error == SSL_ERROR_WANT_READ) return 0;
    if (error == SSL_ERROR_ZERO_RETURN) return TRM_TLS_CLOSED;
    uint32_t first = ERR_peek_error();
    const char *reason = ERR_GET_REASON(first) == SSL_R_CERTIFICATE_VERIFY_FAILED
                             ? X509_verify_cert_error_string(SSL_get_verify_result(tls->connection))
                             : ERR_reason_error_string(first);
    if (reason) tls->failure = reason;
    tls->failure_kind = failure_kind(tls->connection, ERR_GET_REASON(first));
    ERR_clear_error();
    return TRM_TLS_FAILED;
}

int trm_tls_read(trm_tls *tls, void *to, int capacity) { return outcome(tls, SSL_read(tls->connection, to, capacity)); }

int trm_tls_write(trm_tls *tls, const void *from, int bytes) {
    return outcome(tls, SSL_write(tls->connection, from, bytes));
}

int trm_tls_failure_kind(const trm_tls *tls) { return tls->failure_kind; }

const char *trm_tls_failure(const trm_tls *tls) { return tls->failure; }
