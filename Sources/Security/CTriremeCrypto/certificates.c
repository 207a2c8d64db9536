// BoringSSL encodes and signs. This file chooses the extensions: those of RFC 5280, which strict clients require.
#include "certificates.h"

#include <CNIOBoringSSL_bio.h>
#include <CNIOBoringSSL_err.h>
#include <CNIOBoringSSL_evp.h>
#include <CNIOBoringSSL_pem.h>
#include <CNIOBoringSSL_rand.h>
#include <CNIOBoringSSL_x509.h>
#include <stdlib.h>
#include <string.h>

/// These calls fail only without memory, or on arguments that the caller has checked.
static void must(bool succeeded) {
    if (!succeeded) abort();
}

/// Frees the buffer, and returns a copy of its text.
static char *take_text(BIO *buffer) {
    const uint8_t *bytes;
    size_t count;
    must(BIO_mem_contents(buffer, &bytes, &count));
    char *text = strndup((const char *)bytes, count);
    must(text);
    BIO_free(buffer);
    return text;
}

static EVP_PKEY *read_key(const char *text) {
    BIO *buffer = BIO_new_mem_buf(text, -1);
    must(buffer);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(buffer, NULL, NULL, NULL);
    BIO_free(buffer);
    return key;
}

static X509 *read_certificate(const void *der, size_t bytes) {
    const uint8_t *next = der;
    return d2i_X509(NULL, &next, (long)bytes);
}

static bool extend(X509 *certificate, const X509 *issuer, int kind, const char *value) {
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &context, kind, value);
    bool is_added = extension && X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    return is_added;
}

/// A certificate with everything that does not depend on its purpose or its issuer.
static X509 *begin(const char *key_text, const char *common_name, int64_t start, int64_t end) {
    X509 *certificate = X509_new();
    X509_NAME *subject = X509_NAME_new();
    EVP_PKEY *key = read_key(key_text);
    must(certificate && subject && key);
    // A serial number is positive, and has no leading zero.
    uint8_t serial[16];
    RAND_bytes(serial, sizeof serial);
    serial[0] = (serial[0] & 0x3f) | 0x40;
    must(X509_set_version(certificate, X509_VERSION_3) &&
         ASN1_STRING_set(X509_get_serialNumber(certificate), serial, sizeof serial) &&
         X509_NAME_add_entry_by_NID(subject, NID_commonName, MBSTRING_UTF8, (const uint8_t *)common_name, -1, -1, 0) &&
         X509_set_subject_name(certificate, subject) && X509_set_pubkey(certificate, key) &&
         ASN1_TIME_set_posix(X509_getm_notBefore(certificate), start) &&
         ASN1_TIME_set_posix(X509_getm_notAfter(certificate), end) &&
         extend(certificate, NULL, NID_subject_key_identifier, "hash"));
    X509_NAME_free(subject);
    EVP_PKEY_free(key);
    return certificate;
}

/// Signs the certificate and frees it. Returns its text, or NULL.
static char *finish(X509 *certificate, const X509 *issuer, const char *issuer_key) {
    EVP_PKEY *key = read_key(issuer_key);
    char *text = NULL;
    // Ed25519 has its own hash.
    if (key && issuer && X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) &&
        extend(certificate, issuer, NID_authority_key_identifier, "keyid,issuer") &&
        X509_sign(certificate, key, EVP_PKEY_id(key) == EVP_PKEY_ED25519 ? NULL : EVP_sha256())) {
        BIO *buffer = BIO_new(BIO_s_mem());
        must(buffer && PEM_write_bio_X509(buffer, certificate));
        text = take_text(buffer);
    }
    EVP_PKEY_free(key);
    X509_free(certificate);
    ERR_clear_error();
    return text;
}

char *trm_private_key_new(void) {
    EVP_PKEY *key = EVP_PKEY_generate_from_alg(EVP_pkey_ec_p256());
    BIO *buffer = BIO_new(BIO_s_mem());
    must(key && buffer && PEM_write_bio_PrivateKey(buffer, key, NULL, NULL, 0, NULL, NULL));
    EVP_PKEY_free(key);
    return take_text(buffer);
}

char *trm_authority_new(const char *key, const char *common_name, int64_t start, int64_t end) {
    X509 *certificate = begin(key, common_name, start, end);
    must(extend(certificate, NULL, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
         extend(certificate, NULL, NID_key_usage, "critical,keyCertSign,cRLSign"));
    char *text = finish(certificate, certificate, key);
    must(text);
    return text;
}

bool trm_authority_has_key(const void *authority, size_t authority_bytes, const char *authority_key) {
    X509 *certificate = read_certificate(authority, authority_bytes);
    EVP_PKEY *key = read_key(authority_key);
    bool has_key = certificate && key && X509_check_ca(certificate) && X509_check_private_key(certificate, key);
    X509_free(certificate);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return has_key;
}

char *trm_certificate_new(const char *key, const char *common_name, const char *names, int64_t start, int64_t end,
                          const void *authority, size_t authority_bytes, const char *authority_key) {
    X509 *certificate = begin(key, common_name, start, end);
    must(extend(certificate, NULL, NID_basic_constraints, "critical,CA:FALSE") &&
         extend(certificate, NULL, NID_key_usage, "critical,digitalSignature") &&
         extend(certificate, NULL, NID_ext_key_usage, "serverAuth,clientAuth") &&
         extend(certificate, NULL, NID_subject_alt_name, names));
    X509 *issuer = read_certificate(authority, authority_bytes);
    char *text = finish(certificate, issuer, authority_key);
    X509_free(issuer);
    return text;
}
