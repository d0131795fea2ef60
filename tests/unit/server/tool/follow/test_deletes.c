/* test_deletes.c - names of changed rows on their way to the nodes. Instead of nodes, there are two lists of
 * requests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "server/tool/follow/deletes.c"

static struct wire to_keys = {.state = WIRE_OPEN}, to_groups = {.state = WIRE_OPEN};
static char requests[65536];
static unsigned answered[2];
static const char *answer; /* an error, or NULL */
static struct name_form product = {.prefixes = {"product:"}, .prefixes_len = 1};
static struct name_form category = {.is_tag = true, .prefixes = {"page:", "list:"}, .prefixes_len = 2};

/* ---- the functions of node_wire.c ---- */

bool wire_turn(struct wire *w)
{
    return w->state == WIRE_OPEN;
}

void wire_break(struct wire *w, const char *why)
{
    (void)why;
    w->state = WIRE_CLOSED;
}

void wire_send(struct wire *w, int argc, const char **argv, const size_t *lens)
{
    size_t len = strlen(requests);

    (void)w;
    for (int i = 0; i < argc && len < sizeof requests - 100; i++)
        len += (size_t)sprintf(requests + len, "%s%.*s", i > 0 ? " " : "", (int)lens[i], argv[i]);
    strcpy(requests + len, "\n");
}

redisReply *wire_receive(struct wire *w)
{
    unsigned *left_over = &answered[w == &to_groups];
    redisReply *reply;

    if (*left_over == 0)
        return NULL;
    --*left_over;
    reply = calloc(1, sizeof *reply);
    reply->type = answer != NULL ? REDIS_REPLY_ERROR : REDIS_REPLY_INTEGER;
    reply->str = answer != NULL ? strdup(answer) : NULL;
    return reply;
}

/* ---- tests ---- */

static void change_at(uint64_t lsn, const struct name_form *form, const char *name)
{
    struct name *names = NULL;

    names_add(&names, form, slice_of(name));
    deletes_begin(&names, lsn);
}

static void change(const struct name_form *form, const char *name)
{
    change_at(1, form, name);
}

/* Lets the nodes answer all requests, sends the next ones, and compares them. */
static void sends(const char *wanted)
{
    requests[0] = '\0';
    answered[0] = (unsigned)keys.sent_len;
    answered[1] = groups.sent != NULL;
    keys.pause_ms = groups.pause_ms = 0;
    deletes_turn(&to_keys, &to_groups);
    assert_string_equal(requests, wanted);
}

static void each_name_is_sent_once_until_it_changes_again(void **state)
{
    (void)state;
    change(&product, "product:1");
    change(&product, "product:2");
    change(&product, "product:1");
    change(&category, "a");
    change(&category, "b");
    deletes_mark();
    assert_false(deletes_done());
    sends("DEL product:1\nDEL product:2\nINVALIDATE TAG a b\n");
    change(&product, "product:1"); /* after the mark */
    assert_false(deletes_done());
    sends("DEL product:1\n");
    assert_true(deletes_done());
    deletes_mark();
    assert_false(deletes_done());
    sends("");
    assert_true(deletes_done());
    assert_int_equal(left[0] + left[1], 0);
}

static void a_command_that_waits_forgets_only_what_the_other_one_has_deleted(void **state)
{
    (void)state;
    deletes_hold(true);
    change_at(1, &product, "product:1");
    change_at(2, &product, "product:2");
    change_at(2, &category, "a");
    change_at(3, &product, "product:1");
    change_at(4, &product, "product:4");
    sends("");
    deletes_forget(2);
    deletes_mark();
    assert_false(deletes_done());
    sends("");
    deletes_hold(false);
    sends("DEL product:1\nDEL product:4\n");
    sends("");
    assert_true(deletes_done());
}

static void what_fails_is_repeated(void **state)
{
    (void)state;
    change(&product, "product:1");
    change(&category, "a");
    deletes_mark();
    sends("DEL product:1\nINVALIDATE TAG a\n");
    change(&product, "product:1");
    answer = "CLUSTERDOWN";
    requests[0] = '\0';
    answered[0] = answered[1] = 1;
    deletes_turn(&to_keys, &to_groups); /* it waits before it tries again */
    assert_string_equal(requests, "");
    assert_string_equal(deletes_refused(), "CLUSTERDOWN");
    answer = NULL;
    assert_int_equal(left[0] + left[1], 2);
    sends("DEL product:1\nINVALIDATE TAG a\n");
    assert_false(deletes_done());

    to_keys.opened++; /* the connection was lost */
    answered[0] = 0;
    requests[0] = '\0';
    deletes_turn(&to_keys, &to_groups);
    assert_string_equal(requests, "DEL product:1\n");
    assert_false(deletes_done());
    sends("");
    assert_true(deletes_done());
}

static void many_names_become_prefixes(void **state)
{
    struct name *names = NULL;
    char name[32];

    (void)state;
    for (int i = 0; i < 3 * NAMES_MAX; i++) {
        names_add(&names, &product,
                  (struct slice){(const uint8_t *)name, (size_t)sprintf(name, "product:%d", i)});
        names_add(&names, &category,
                  (struct slice){(const uint8_t *)name, (size_t)sprintf(name, "%d", i % 9)});
    }
    assert_int_equal(HASH_COUNT(names), 3);
    deletes_begin(&names, 1);
    deletes_mark();
    sends("INVALIDATE PREFIX product: page: list:\n");
    sends("");
    assert_true(deletes_done());

    for (int i = 0; i <= NAMES_MAX; i++) {
        sprintf(name, "product:%d", i);
        change(&product, name);
    }
    for (int i = 0; i <= TAGS_A_SECOND; i++) {
        sprintf(name, "%d", i);
        change(&category, name);
    }
    deletes_mark();
    sends("INVALIDATE PREFIX product: page: list:\n");
    sends("");
    assert_true(deletes_done());
    change(&product, "product:1");
    sends("DEL product:1\n");
    sends("");
}

static void commit(uint32_t xid, const struct name_form *form, const char *name)
{
    struct name *names = NULL;

    if (name != NULL)
        names_add(&names, form, slice_of(name));
    else
        names_add_all(&names, form);
    deletes_commit(&names, xid, xid);
}

static bool is_not(const void *hidden, uint32_t xid)
{
    return xid != *(const uint32_t *)hidden;
}

static void show_all_except(uint32_t xid)
{
    deletes_repeat(is_not, &xid);
}

static void names_are_deleted_again_when_their_transaction_is_visible(void **state)
{
    (void)state;
    commit(1, &product, "product:1");
    commit(2, &product, "product:2");
    commit(3, &category, "a");
    commit(4, &product, NULL);
    deletes_mark();
    sends("DEL product:1\nDEL product:2\nINVALIDATE TAG a\n");
    sends("");
    show_all_except(1);
    commit(5, &product, "product:5");
    sends("DEL product:5\nDEL product:2\nINVALIDATE TAG a\n");
    sends("INVALIDATE PREFIX product:\n");
    sends("");
    assert_false(deletes_done());
    assert_int_equal(deletes_invisible(), 2);
    show_all_except(5);
    sends("DEL product:1\n");
    sends("");
    assert_true(deletes_done()); /* the last transaction came after the mark */

    commit(6, &product, "product:6");
    show_all_except(0);
    sends("DEL product:6\nDEL product:5\n");
    sends("");
    assert_int_equal(left[0] + left[1], 0);
}

static void second_deletes_do_not_turn_names_into_prefixes(void **state)
{
    char name[32];

    (void)state;
    for (uint32_t i = 1; i <= 2 * NAMES_MAX; i++) {
        sprintf(name, "product:%u", i);
        commit(i, &product, name);
        if (i <= TAGS_A_SECOND)
            commit(i, &category, name);
        names_free(&keys.waiting); /* as if the nodes had deleted them */
        names_free(&groups.waiting);
    }
    show_all_except(0);
    assert_int_equal(HASH_COUNT(repeated_keys), 2 * NAMES_MAX);
    assert_int_equal(HASH_COUNT(groups.waiting), TAGS_A_SECOND);
    assert_false(has_too_many_tags((unsigned[]){TAGS_A_SECOND, 0}));
    deletes_forget(UINT64_MAX);
    assert_int_equal(left[0] + left[1], 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_name_is_sent_once_until_it_changes_again),
        cmocka_unit_test(a_command_that_waits_forgets_only_what_the_other_one_has_deleted),
        cmocka_unit_test(what_fails_is_repeated),
        cmocka_unit_test(many_names_become_prefixes),
        cmocka_unit_test(names_are_deleted_again_when_their_transaction_is_visible),
        cmocka_unit_test(second_deletes_do_not_turn_names_into_prefixes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
