/* identity.h - the node's certificate and key, and which clients it trusts: the options tls-*.
 * An identity never changes. If there are new certificates, the node creates a new identity, and existing
 * connections keep the old one. */
#ifndef CORRAL_TLS_IDENTITY_H
#define CORRAL_TLS_IDENTITY_H

#include <stddef.h>
#include <stdint.h>

struct options;
struct tls_identity;

/* Returns true if the options ask for TLS. This cannot change while the node runs. */
bool tls_is_wanted(const struct options *options);
/* Creates an identity in *out from the files. `before` is the identity that was used until now, or NULL when
 * the node starts. `before` keeps the key file open, because a node that was started by root may not open it
 * again. Returns false on
 * failure; `err` then contains the reason, and *out is NULL. No lock is needed. */
bool tls_identity_new(const struct options *options, const struct tls_identity *before,
                      struct tls_identity **out, char *err, size_t err_len);
/* Finds the Unix time at which the certificate expires, or one of its chain if that is earlier.
 * Returns false if a date is invalid. */
bool tls_identity_expiry(const struct tls_identity *identity, int64_t *unix_seconds);
struct tls_identity *tls_identity_hold(struct tls_identity *identity);
/* Releases a reference. The last one frees the identity. *identity may be NULL. */
void tls_identity_drop(struct tls_identity **identity);

#endif
