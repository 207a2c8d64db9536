/* JSON in the place of a typed service's bytes (docs/reference/encoding.md). It is a part of trireme.h, whose rules hold.
 * A schema never changes, so several threads may use it at once. */
#ifndef TRIREME_H
#error "include trireme.h instead"
#endif

#ifdef __cplusplus
extern "C" {
#endif

enum { TRIREME_AS_COMMAND = 0, TRIREME_AS_REPLY = 1, TRIREME_AS_QUERY = 2, TRIREME_AS_ANSWER = 3, TRIREME_AS_EVENT = 4 };
/* A value that JSON has no type for stands in an object that names its type, as in {"$bytes": "00ff"}. Encoding takes only that tag and "$date". */
enum { TRIREME_TAGGED = 1 };
/* Decoding gives a UUID its hyphens, and a Date as a text such as "2027-01-15T08:00:00Z". Encoding always takes those forms. */
enum { TRIREME_READABLE = 2 };

/* Asks a cluster, with shards or without. A service that is not typed gives TRIREME_INVALID_ARGUMENT. You own *schema. */
int trireme_fetch_schema(const trireme_connect_options *options, int32_t timeout_ms, trireme_schema **schema, trireme_error *error);
void trireme_schema_free(trireme_schema *schema); /* NULL is ignored. */

/* These three set *length, also if `capacity` is too small, which fails. A text needs one byte more, for its NUL. */
int trireme_get_schema(const trireme_schema *schema, char *json, size_t capacity, size_t *length, trireme_error *error);
/* A value that does not fit gives TRIREME_INVALID_ARGUMENT, with the field's name. */
int trireme_encode(const trireme_schema *schema, uint32_t role, uint32_t flags, const char *json, void *data, size_t capacity, size_t *length, trireme_error *error);
/* Bytes that do not fit give TRIREME_UNSUPPORTED_VERSION: the service may have a new case, so fetch its schema again. */
int trireme_decode(const trireme_schema *schema, uint32_t role, uint32_t flags, const trireme_bytes *value, char *json, size_t capacity, size_t *length, trireme_error *error);

#ifdef __cplusplus
}
#endif
