/* trust.h - TLS for connections to other servers: which of them the node trusts, and its own certificate. */
#ifndef CORRAL_TLS_TRUST_H
#define CORRAL_TLS_TRUST_H

#include <stddef.h>

struct tls_identity;
struct tls_channel;

struct tls_trust {
    /* certificates of the authorities that the node trusts; empty: those of the system */
    const char *ca_file;
    /* The node's own certificate and key. Empty: none. If only key_file is empty, the key is in cert_file. */
    const char *cert_file, *key_file;
    bool everybody; /* trust every server, whatever certificate it has */
};

/* Reads the files. Returns NULL on failure; `err` then contains the reason. */
struct tls_identity *tls_trust_new(const struct tls_trust *trust, char *err, size_t err_len);
/* Creates a channel for a new connection to a server. The server must have a certificate for `host`, which is
 * a name or an address. Continue with tls_shake_hands(). Returns NULL if memory is short. */
struct tls_channel *tls_connect(struct tls_identity *identity, int fd, const char *host);

#endif
