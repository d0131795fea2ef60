/* handshake.h - how two nodes authenticate each other before they use a data link.
 *
 *   asker                                      answerer
 *   HELLO version, cluster, id, nonce    ->
 *                                        <-    CHALLENGE version, id, nonce, key id, proof, features, salt
 *   PROOF key id, proof                  ->
 *   requests ...
 *
 * If both nonces say that the link is to be encrypted, everything from PROOF on is sent inside TLS 1.3
 * (server/tls/seal.h). Both nodes compute the key for it from all of the above and from the cluster's key.
 *
 * A proof is a BLAKE2b hash with a key of the cluster's keyring. It covers the role of the sender, the
 * cluster, both ids, both nonces, the features and the salt. So each node shows that it has the key. An
 * attacker can neither replay recorded proofs nor send a proof back to the node that made it. The answerer
 * chooses the key, and the asker must have this key in its keyring. So keys can be changed while the cluster
 * runs (cluster/keyring.h). */
#ifndef CORRAL_HANDSHAKE_H
#define CORRAL_HANDSHAKE_H

#include "cluster/node_id.h"
#include "protocol/peer.h"
#include "server/base/clock.h"
#include "server/nodes/control/secrets.h"

/* What a node is, and what it shares with the other nodes. */
struct handshake_self {
    uint8_t cluster[PEER_CLUSTER_BYTES];
    struct node_id id;
    struct secrets *secrets;
    instant steady;    /* the time of its steady clock; the answerer sends it, see peer_clock.h */
    uint64_t features; /* enum peer_knows */
    bool may_seal;     /* encrypt the link if the other node supports it */
    bool must_seal;    /* refuse the link if the other node does not encrypt */
};

struct server;
struct handshake_self handshake_self_of(const struct server *server, instant steady);
/* Returns true if the option cluster-links is "sealed". */
bool handshake_must_seal(const struct server *server);

enum handshake_fault {
    HANDSHAKE_OK,
    HANDSHAKE_NO_FRAME, /* not the expected frame */
    HANDSHAKE_VERSION,
    HANDSHAKE_TOO_OLD, /* the other node lacks some of PEER_KNOWS_BASICS */
    HANDSHAKE_CLUSTER,
    HANDSHAKE_NODE, /* another node than the expected one, or this node itself */
    HANDSHAKE_KEY,  /* the other node uses a key that is not in our keyring */
    HANDSHAKE_PROOF,
    HANDSHAKE_CLEAR /* the other node does not encrypt, but this node requires it */
};
const char *handshake_fault_text(enum handshake_fault fault);

/* The state of one handshake, at one of its sides. */
struct handshake {
    struct node_id other; /* for the asker: the node that it expects */
    uint32_t key;         /* the key that the other node used for its proof */
    uint8_t asker_nonce[PEER_NONCE_BYTES], answerer_nonce[PEER_NONCE_BYTES];
    uint64_t features; /* of the answerer */
    uint8_t salt[PEER_SALT_BYTES];
    bool seals;                     /* the data after the CHALLENGE is encrypted */
    uint8_t seal[PEER_PROOF_BYTES]; /* the key for that; the user of the key must wipe it */
};

/* These functions write the next frame at *p and move *p behind it. A frame has at most PEER_GREETING_MAX
 * bytes. */

/* Asker: writes the first frame. Set h->other before. */
void handshake_begin(struct handshake *h, const struct handshake_self *self, uint8_t **p);
/* Answerer: handles the first frame. Sets h->other to the claimed id, which is not proven yet. */
enum handshake_fault handshake_greeted(struct handshake *h, const struct handshake_self *self,
                                       const struct peer_header *header, struct slice body, uint8_t **p);
/* Asker: handles the CHALLENGE. HANDSHAKE_OK means that the other node has proven its identity. */
enum handshake_fault handshake_challenged(struct handshake *h, const struct handshake_self *self,
                                          const struct peer_header *header, struct slice body, uint8_t **p);
/* Answerer: handles the last frame. HANDSHAKE_OK means that the other node has proven its identity. */
enum handshake_fault handshake_proven(struct handshake *h, const struct handshake_self *self,
                                      const struct peer_header *header, struct slice body);

#endif
