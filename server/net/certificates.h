/* certificates.h - the TLS certificate and key for new connections, and how their files are read again.
 * If there is a certificate, every port for clients accepts both TLS and plain connections, because the first
 * byte of a connection shows which one it is. So a node announces one port for both kinds of clients. */
#ifndef CORRAL_CERTIFICATES_H
#define CORRAL_CERTIFICATES_H

#include <stddef.h>

#include "server/base/clock.h"

struct options;
struct server;
struct tls_identity;

/* Reads the certificate when the server starts. Also returns true if the options do not ask for TLS. */
bool certificates_open(struct server *server, char *err, size_t err_len);
/* Reads the certificate for options that are about to take effect. *out stays NULL if no TLS is wanted.
 * Returns false if the files cannot be used; `err` then contains the reason. */
bool certificates_prepare(struct server *server, const struct options *options, struct tls_identity **out,
                          char *err, size_t err_len);
/* Uses *identity for new connections from now on, and stores the previous identity in *identity. The caller
 * must hold options_lock. */
void certificates_exchange(struct server *server, struct tls_identity **identity);
/* Reads the same files again, because of SIGHUP. If the files are invalid, this function logs the reason and
 * keeps the current certificate. */
void certificates_reload(struct server *server);
/* Worker 0 calls it regularly. It reads the files again if they have changed. */
void certificates_tick(struct server *server, instant steady);

/* Returns the current identity, or NULL if TLS is off. The caller must release it with
 * tls_identity_drop(). */
struct tls_identity *certificates_now(struct server *server);

#endif
