#include "server/nodes/remote/link/handshake.h"

#include <sodium.h>

#include "protocol/key_names.h"
#include "server/core/state.h"
#include "server/nodes/control/control.h"
#include "server/tls/seal.h"

enum prover {
    ASKER = 'a',
    ANSWERER = 'b',
    NOBODY_HEARS = 's' /* not a proof, but the key for the encryption */
};

bool handshake_must_seal(const struct server *server)
{
    return option_live(&server->options, cluster_links) == LINKS_SEALED;
}

/* Without a secret file, the key follows from the cluster's name, so encryption would hide nothing. Links
 * are then only encrypted if cluster-links requires it. */
struct handshake_self handshake_self_of(const struct server *server, instant steady)
{
    const struct control *control = server->control;
    int links = option_live(&server->options, cluster_links);
    struct handshake_self self = {.id = *control_self(control),
                                  .secrets = control_secrets(control),
                                  .steady = steady,
                                  .features = PEER_FEATURES};

    memcpy(self.cluster, control_identity(control)->id, sizeof self.cluster);
    self.must_seal = links == LINKS_SEALED;
    self.may_seal =
        self.must_seal || (links == LINKS_EITHER && server->options.cluster_secret_file[0] != '\0');
    return self;
}

const char *handshake_fault_text(enum handshake_fault fault)
{
    switch (fault) {
    case HANDSHAKE_OK: return "none";
    case HANDSHAKE_NO_FRAME: return "it speaks something else";
    case HANDSHAKE_VERSION: return "it speaks another version of the protocol";
    case HANDSHAKE_TOO_OLD: return "it runs a version before 0.4.0: upgrade all nodes to 0.4.0 first";
    case HANDSHAKE_CLUSTER: return "it belongs to another cluster";
    case HANDSHAKE_NODE: return "it is another node than expected";
    case HANDSHAKE_KEY: return "it uses a key that is not in our ring";
    case HANDSHAKE_PROOF:
        return "its proof is wrong: it has another key under the same id, or somebody between the nodes "
               "changes what they say";
    case HANDSHAKE_CLEAR:
        return "it does not seal what it says, and cluster-links is 'sealed' here: its cluster-links is "
               "'clear', or it has no cluster-secret-file";
    }
    return "?";
}

/* The key of the links also encrypts gossip. So the hashed data begins with a text that is used only here. */
static void prove(const struct handshake *h, const struct handshake_self *self, const uint8_t *key,
                  enum prover who, const struct node_id *asker, const struct node_id *answerer,
                  uint8_t proof[PEER_PROOF_BYTES])
{
    static const char purpose[] = "corral data link 1";
    uint8_t side = (uint8_t)who, features[8];
    crypto_generichash_state state;

    crypto_generichash_init(&state, key, KEY_BYTES, PEER_PROOF_BYTES);
    crypto_generichash_update(&state, (const uint8_t *)purpose, sizeof purpose);
    crypto_generichash_update(&state, &side, 1);
    crypto_generichash_update(&state, self->cluster, sizeof self->cluster);
    crypto_generichash_update(&state, asker->bytes, sizeof asker->bytes);
    crypto_generichash_update(&state, answerer->bytes, sizeof answerer->bytes);
    crypto_generichash_update(&state, h->asker_nonce, sizeof h->asker_nonce);
    crypto_generichash_update(&state, h->answerer_nonce, sizeof h->answerer_nonce);
    number_put(features, h->features, sizeof features);
    crypto_generichash_update(&state, features, sizeof features);
    crypto_generichash_update(&state, h->salt, sizeof h->salt);
    crypto_generichash_final(&state, proof, PEER_PROOF_BYTES);
}

void handshake_begin(struct handshake *h, const struct handshake_self *self, uint8_t **p)
{
    struct peer_hello hello = {.version = PEER_VERSION};

    randombytes_buf(h->asker_nonce, sizeof h->asker_nonce);
    peer_nonce_ask_features(h->asker_nonce);
    if (self->may_seal)
        peer_nonce_put_seal(h->asker_nonce);
    memcpy(hello.cluster, self->cluster, sizeof hello.cluster);
    memcpy(hello.node, self->id.bytes, sizeof hello.node);
    memcpy(hello.nonce, h->asker_nonce, sizeof hello.nonce);
    *p = peer_put_hello(*p, &hello);
}

enum handshake_fault handshake_greeted(struct handshake *h, const struct handshake_self *self,
                                       const struct peer_header *header, struct slice body, uint8_t **p)
{
    struct peer_challenge challenge = {.version = PEER_VERSION};
    struct peer_hello hello;
    uint8_t key[KEY_BYTES];

    if (header->kind != PEER_HELLO || !peer_hello_decode(body, &hello))
        return HANDSHAKE_NO_FRAME;
    if (hello.version != PEER_VERSION)
        return HANDSHAKE_VERSION;
    if (memcmp(hello.cluster, self->cluster, sizeof hello.cluster) != 0)
        return HANDSHAKE_CLUSTER;
    if (memcmp(hello.node, self->id.bytes, sizeof hello.node) == 0)
        return HANDSHAKE_NODE;
    if (!peer_nonce_asks_features(hello.nonce))
        return HANDSHAKE_TOO_OLD;
    h->seals = self->may_seal && peer_nonce_seals(hello.nonce);
    if (self->must_seal && !h->seals)
        return HANDSHAKE_CLEAR;
    memcpy(h->other.bytes, hello.node, sizeof hello.node);
    memcpy(h->asker_nonce, hello.nonce, sizeof hello.nonce);
    randombytes_buf(h->answerer_nonce, sizeof h->answerer_nonce);
    peer_nonce_put_clock(h->answerer_nonce, (uint32_t)self->steady.ms);
    if (h->seals)
        peer_nonce_put_seal(h->answerer_nonce);
    challenge.features = h->features = self->features;
    randombytes_buf(h->salt, sizeof h->salt);
    memcpy(challenge.salt, h->salt, sizeof challenge.salt);
    memcpy(challenge.node, self->id.bytes, sizeof challenge.node);
    memcpy(challenge.nonce, h->answerer_nonce, sizeof challenge.nonce);
    secrets_current(self->secrets, &challenge.key, key);
    prove(h, self, key, ANSWERER, &h->other, &self->id, challenge.proof);
    if (h->seals)
        prove(h, self, key, NOBODY_HEARS, &h->other, &self->id, h->seal);
    sodium_memzero(key, sizeof key);
    *p = peer_put_challenge(*p, &challenge);
    return HANDSHAKE_OK;
}

enum handshake_fault handshake_challenged(struct handshake *h, const struct handshake_self *self,
                                          const struct peer_header *header, struct slice body, uint8_t **p)
{
    struct peer_challenge challenge;
    struct peer_proof proof;
    uint8_t expected[PEER_PROOF_BYTES];
    uint8_t key[KEY_BYTES];

    if (header->kind != PEER_CHALLENGE || !peer_challenge_decode(body, &challenge))
        return HANDSHAKE_NO_FRAME;
    if (challenge.version != PEER_VERSION)
        return HANDSHAKE_VERSION;
    if (memcmp(challenge.node, h->other.bytes, sizeof challenge.node) != 0)
        return HANDSHAKE_NODE;
    if (!secrets_find(self->secrets, challenge.key, key))
        return HANDSHAKE_KEY;
    memcpy(h->answerer_nonce, challenge.nonce, sizeof challenge.nonce);
    memcpy(h->salt, challenge.salt, sizeof challenge.salt);
    h->features = challenge.features;
    prove(h, self, key, ANSWERER, &self->id, &h->other, expected);
    proof.key = challenge.key;
    prove(h, self, key, ASKER, &self->id, &h->other, proof.proof);
    h->seals = self->may_seal && peer_nonce_seals(challenge.nonce);
    if (h->seals)
        prove(h, self, key, NOBODY_HEARS, &self->id, &h->other, h->seal);
    sodium_memzero(key, sizeof key);
    if (sodium_memcmp(expected, challenge.proof, sizeof expected) != 0)
        return HANDSHAKE_PROOF;
    if ((h->features & PEER_KNOWS_BASICS) != PEER_KNOWS_BASICS)
        return HANDSHAKE_TOO_OLD;
    if (self->must_seal && !h->seals)
        return HANDSHAKE_CLEAR;
    h->key = proof.key;
    *p = peer_put_proof(*p, &proof);
    return HANDSHAKE_OK;
}

enum handshake_fault handshake_proven(struct handshake *h, const struct handshake_self *self,
                                      const struct peer_header *header, struct slice body)
{
    struct peer_proof proof;
    uint8_t expected[PEER_PROOF_BYTES];
    uint8_t key[KEY_BYTES];

    if (header->kind != PEER_PROOF || !peer_proof_decode(body, &proof))
        return HANDSHAKE_NO_FRAME;
    if (!secrets_find(self->secrets, proof.key, key))
        return HANDSHAKE_KEY;
    prove(h, self, key, ASKER, &h->other, &self->id, expected);
    sodium_memzero(key, sizeof key);
    h->key = proof.key;
    return sodium_memcmp(expected, proof.proof, sizeof expected) == 0 ? HANDSHAKE_OK : HANDSHAKE_PROOF;
}
