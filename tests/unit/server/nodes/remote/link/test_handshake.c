/* test_handshake.c - only nodes with a key of the ring get a link, even if packets are replayed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sodium.h>

#include "server/nodes/remote/link/handshake.h"

struct side {
    struct handshake_self self;
    struct handshake handshake;
};

static struct side side_of(char name, const char *cluster)
{
    struct side s = {.self = {.secrets = secrets_new(), .features = UINT64_C(1) << 63 | PEER_FEATURES}};

    assert_non_null(s.self.secrets);
    assert_true(secrets_derive(s.self.secrets, cluster, "", true, 1));
    memset(s.self.id.bytes, name, sizeof s.self.id.bytes);
    memcpy(s.self.cluster, "our own cluster!", sizeof s.self.cluster);
    return s;
}

/* A frame that one side has written, in the form in which the other side reads it. */
struct frame {
    uint8_t bytes[PEER_GREETING_MAX], *end;
    struct peer_header header;
    struct slice body;
};

static void deliver(struct frame *f)
{
    assert_int_equal(peer_cut(f->bytes, (size_t)(f->end - f->bytes), &f->header, &f->body), PEER_FRAME);
}

static void say_hello(struct side *asker, const struct side *to, struct frame *hello)
{
    asker->handshake.other = to->self.id;
    hello->end = hello->bytes;
    handshake_begin(&asker->handshake, &asker->self, &hello->end);
    deliver(hello);
}

static enum handshake_fault greet(struct side *answerer, const struct frame *hello, struct frame *challenge)
{
    enum handshake_fault fault;

    challenge->end = challenge->bytes;
    fault = handshake_greeted(&answerer->handshake, &answerer->self, &hello->header, hello->body,
                              &challenge->end);
    if (fault == HANDSHAKE_OK)
        deliver(challenge);
    return fault;
}

static enum handshake_fault challenge(struct side *asker, const struct frame *challenge, struct frame *proof)
{
    enum handshake_fault fault;

    proof->end = proof->bytes;
    fault = handshake_challenged(&asker->handshake, &asker->self, &challenge->header, challenge->body,
                                 &proof->end);
    if (fault == HANDSHAKE_OK)
        deliver(proof);
    return fault;
}

static enum handshake_fault prove(struct side *answerer, const struct frame *proof)
{
    return handshake_proven(&answerer->handshake, &answerer->self, &proof->header, proof->body);
}

static void two_nodes_of_a_cluster_connect(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "ours");
    struct frame f[3];

    (void)state;
    say_hello(&a, &b, &f[0]);
    assert_int_equal(greet(&b, &f[0], &f[1]), HANDSHAKE_OK);
    assert_int_equal(challenge(&a, &f[1], &f[2]), HANDSHAKE_OK);
    assert_int_equal(prove(&b, &f[2]), HANDSHAKE_OK);
    assert_memory_equal(&b.handshake.other, &a.self.id, sizeof a.self.id);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
}

static void the_other_node_reports_its_clock(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "ours");
    struct frame f[3];

    (void)state;
    b.self.steady.ms = (INT64_C(7) << 32) + 12345;
    say_hello(&a, &b, &f[0]);
    assert_int_equal(greet(&b, &f[0], &f[1]), HANDSHAKE_OK);
    assert_int_equal(challenge(&a, &f[1], &f[2]), HANDSHAKE_OK);
    assert_int_equal(peer_nonce_clock(a.handshake.answerer_nonce), 12345);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
}

static void another_key_is_refused(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "theirs");
    struct frame f[3];

    (void)state;
    say_hello(&a, &b, &f[0]);
    assert_int_equal(greet(&b, &f[0], &f[1]), HANDSHAKE_OK); /* the asker has not proven anything yet */
    assert_int_equal(challenge(&a, &f[1], &f[2]), HANDSHAKE_KEY);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
}

static void the_node_id_and_the_cluster_must_be_right(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "ours"), c = side_of('c', "ours");
    struct frame f[3];

    (void)state;
    say_hello(&a, &c, &f[0]); /* the asker expected c, but b answers */
    assert_int_equal(greet(&b, &f[0], &f[1]), HANDSHAKE_OK);
    assert_int_equal(challenge(&a, &f[1], &f[2]), HANDSHAKE_NODE);
    say_hello(&a, &a, &f[0]);
    assert_int_equal(greet(&a, &f[0], &f[1]), HANDSHAKE_NODE);
    say_hello(&a, &b, &f[0]);
    memset(b.self.cluster, 'x', sizeof b.self.cluster);
    assert_int_equal(greet(&b, &f[0], &f[1]), HANDSHAKE_CLUSTER);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
    secrets_free(&c.self.secrets);
}

static void another_version_is_refused(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "ours");
    struct frame f[3];

    (void)state;
    say_hello(&a, &b, &f[0]);
    f[0].bytes[PEER_HEADER]++;
    assert_int_equal(greet(&b, &f[0], &f[1]), HANDSHAKE_VERSION);
    f[0].bytes[PEER_HEADER]--;
    assert_int_equal(greet(&b, &f[0], &f[1]), HANDSHAKE_OK);
    f[1].bytes[PEER_HEADER]++;
    assert_int_equal(challenge(&a, &f[1], &f[2]), HANDSHAKE_VERSION);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
}

static void any_changed_bit_is_noticed(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "ours");
    struct frame f[3];

    (void)state;
    say_hello(&a, &b, &f[0]);
    assert_int_equal(greet(&b, &f[0], &f[1]), HANDSHAKE_OK);
    for (size_t i = PEER_HEADER; i < PEER_HEADER + PEER_CHALLENGE_BYTES; i++) {
        f[1].bytes[i] ^= 4;
        assert_int_not_equal(challenge(&a, &f[1], &f[2]), HANDSHAKE_OK);
        f[1].bytes[i] ^= 4;
    }
    assert_int_equal(challenge(&a, &f[1], &f[2]), HANDSHAKE_OK);
    for (size_t i = PEER_HEADER; i < PEER_HEADER + PEER_PROOF_BODY_BYTES; i++) {
        f[2].bytes[i] ^= 4;
        assert_int_not_equal(prove(&b, &f[2]), HANDSHAKE_OK);
        f[2].bytes[i] ^= 4;
    }
    assert_int_equal(prove(&b, &f[2]), HANDSHAKE_OK);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
}

static void recorded_messages_cannot_be_used_again(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "ours"), again = side_of('b', "ours");
    struct frame f[3], other;
    struct peer_challenge heard;
    struct peer_proof mirrored;

    (void)state;
    say_hello(&a, &b, &f[0]);
    assert_int_equal(greet(&b, &f[0], &f[1]), HANDSHAKE_OK);
    assert_int_equal(challenge(&a, &f[1], &f[2]), HANDSHAKE_OK);
    /* the asker's PROOF is replayed in a new handshake of the answerer */
    assert_int_equal(greet(&again, &f[0], &other), HANDSHAKE_OK);
    assert_int_equal(prove(&again, &f[2]), HANDSHAKE_PROOF);
    /* the answerer's CHALLENGE is replayed in a new handshake of the asker */
    say_hello(&a, &b, &f[0]);
    assert_int_equal(challenge(&a, &f[1], &other), HANDSHAKE_PROOF);
    /* the answerer's own proof is sent back to it */
    assert_true(peer_challenge_decode(f[1].body, &heard));
    mirrored.key = heard.key;
    memcpy(mirrored.proof, heard.proof, sizeof mirrored.proof);
    other.end = peer_put_proof(other.bytes, &mirrored);
    deliver(&other);
    assert_int_equal(prove(&b, &other), HANDSHAKE_PROOF);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
    secrets_free(&again.self.secrets);
}

/* Runs a whole handshake, in which `between` may change the HELLO. Returns its result. */
static enum handshake_fault shake(struct side *a, struct side *b, void (*between)(struct frame *))
{
    struct frame f[3];
    enum handshake_fault fault;

    say_hello(a, b, &f[0]);
    if (between != NULL)
        between(&f[0]);
    if ((fault = greet(b, &f[0], &f[1])) != HANDSHAKE_OK ||
        (fault = challenge(a, &f[1], &f[2])) != HANDSHAKE_OK)
        return fault;
    return prove(b, &f[2]);
}

static void both_nodes_encrypt_with_the_same_key_or_not_at_all(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "ours");
    uint8_t before[PEER_PROOF_BYTES];

    (void)state;
    for (int i = 0; i < 4; i++) {
        a.self.may_seal = i & 1;
        b.self.may_seal = i & 2;
        assert_int_equal(shake(&a, &b, NULL), HANDSHAKE_OK);
        assert_int_equal(a.handshake.seals, i == 3);
        assert_int_equal(b.handshake.seals, i == 3);
    }
    assert_memory_equal(a.handshake.seal, b.handshake.seal, sizeof a.handshake.seal);
    memcpy(before, a.handshake.seal, sizeof before);
    assert_int_equal(shake(&a, &b, NULL), HANDSHAKE_OK);
    assert_memory_not_equal(a.handshake.seal, before, sizeof before);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
}

static void a_node_that_must_encrypt_refuses_others(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "ours");

    (void)state;
    a.self.may_seal = a.self.must_seal = true;
    assert_int_equal(shake(&a, &b, NULL), HANDSHAKE_CLEAR);
    assert_int_equal(shake(&b, &a, NULL), HANDSHAKE_CLEAR);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
}

static void take_out_the_seal(struct frame *hello)
{
    uint8_t *nonce = hello->bytes + PEER_HEADER + PEER_HELLO_BYTES - PEER_NONCE_BYTES;

    assert_true(peer_nonce_seals(nonce));
    memset(nonce, 'x', PEER_NONCE_BYTES);
    peer_nonce_ask_features(nonce);
}

static void an_attacker_cannot_turn_encryption_off(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "ours");

    (void)state;
    a.self.may_seal = b.self.may_seal = true;
    assert_int_equal(shake(&a, &b, take_out_the_seal), HANDSHAKE_PROOF);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
}

static void take_out_all_marks(struct frame *hello)
{
    memset(hello->bytes + PEER_HEADER + PEER_HELLO_BYTES - PEER_NONCE_BYTES, 'x', PEER_NONCE_BYTES);
}

static void features_are_exchanged_and_old_nodes_are_refused(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "ours");

    (void)state;
    assert_int_equal(shake(&a, &b, NULL), HANDSHAKE_OK);
    assert_int_equal(a.handshake.features, b.self.features);
    assert_int_equal(shake(&a, &b, take_out_all_marks), HANDSHAKE_TOO_OLD);
    b.self.features = PEER_KNOWS_BASICS & ~0x8000;
    assert_int_equal(shake(&a, &b, NULL), HANDSHAKE_TOO_OLD);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
}

static void messages_in_a_wrong_order_are_refused(void **state)
{
    struct side a = side_of('a', "ours"), b = side_of('b', "ours");
    struct frame f[3];

    (void)state;
    say_hello(&a, &b, &f[0]);
    assert_int_equal(prove(&b, &f[0]), HANDSHAKE_NO_FRAME);
    assert_int_equal(challenge(&a, &f[0], &f[2]), HANDSHAKE_NO_FRAME);
    assert_int_equal(greet(&b, &f[0], &f[1]), HANDSHAKE_OK);
    assert_int_equal(greet(&b, &f[1], &f[2]), HANDSHAKE_NO_FRAME);
    secrets_free(&a.self.secrets);
    secrets_free(&b.self.secrets);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_nodes_of_a_cluster_connect),
        cmocka_unit_test(the_other_node_reports_its_clock),
        cmocka_unit_test(another_key_is_refused),
        cmocka_unit_test(the_node_id_and_the_cluster_must_be_right),
        cmocka_unit_test(another_version_is_refused),
        cmocka_unit_test(any_changed_bit_is_noticed),
        cmocka_unit_test(recorded_messages_cannot_be_used_again),
        cmocka_unit_test(both_nodes_encrypt_with_the_same_key_or_not_at_all),
        cmocka_unit_test(a_node_that_must_encrypt_refuses_others),
        cmocka_unit_test(an_attacker_cannot_turn_encryption_off),
        cmocka_unit_test(features_are_exchanged_and_old_nodes_are_refused),
        cmocka_unit_test(messages_in_a_wrong_order_are_refused),
    };

    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
