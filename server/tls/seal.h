/* seal.h - encrypts links between nodes without certificates: TLS 1.3 with a key that both nodes have.
 * This key only proves that the other side is the right node. The data is encrypted with other keys, which
 * are created for this connection and forgotten after it (psk_dhe_ke). So an attacker who has recorded the
 * connection cannot decrypt it, even if the cluster's keys become known later. */
#ifndef CORRAL_TLS_SEAL_H
#define CORRAL_TLS_SEAL_H

enum { TLS_SEAL_BYTES = 32 };

struct tls_channel;

/* Creates a channel for one end of a link. It accepts only TLS. `asks` is true for the node that has opened
 * the connection. Each connection needs its own key. Returns NULL if memory is short. */
struct tls_channel *tls_seal(const unsigned char key[TLS_SEAL_BYTES], int fd, bool asks);

#endif
