/* test_slot_waits.c - `corral status` shows the waits that only other nodes know. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

/* The files of the tool are not in the library. */
#include "server/tool/node.c"
#include "server/tool/survey/node_texts.c"
#include "server/tool/survey/slot_waits.c"
#include "server/tool/tunnel.c"

static const char *printed(const char *own, const char *second, const char *third)
{
    static char text[1024];
    redisReply *texts[] = {&(redisReply){.str = strdup(own)}, &(redisReply){.str = strdup(second)},
                           &(redisReply){.str = strdup(third)}};
    FILE *to = fmemopen(text, sizeof text, "w");

    text[0] = '\0';
    slot_waits_print(to, &(redisReply){.elements = 3, .element = texts});
    fclose(to);
    for (unsigned i = 0; i < 3; i++)
        free(texts[i]->str);
    return text;
}

static void the_next_holder_gives_the_deadline(void **state)
{
    (void)state;
    assert_string_equal(printed("address=a WAIT_NEXT_HOLDER=64,0", "address=b WAIT_NEXT_HOLDER=64,0",
                                "address=c WAIT_VOTERS=64,7000001\n! advice"),
                        "unserved  at c, 64 slots wait for more voters to confirm them, for up to 8 s more. "
                        "Then the voters that answer decide\n");
}

static void only_the_longest_wait_of_a_kind_is_shown(void **state)
{
    (void)state;
    assert_string_equal(printed("address=a WAIT_NEXT_HOLDER=48,0", "address=b WAIT_STANDBY=32,1000000",
                                "address=c WAIT_STANDBY=16,2000000"),
                        "unserved  at c (one of 2 such nodes), 16 slots wait for a standby to take over, "
                        "for up to 2 s more. Then they begin empty, unless a donor offers their keys or "
                        "the holder may return with kept keys\n");
}

static void known_waits_are_not_repeated(void **state)
{
    (void)state;
    assert_string_equal(
        printed("address=a WAIT_HOLDER=64,5", "address=b WAIT_HOLDER=64,5", "address=c WAIT_MANIFEST=64,0"),
        "unserved  at c, 64 slots wait for the standby of this node to confirm them, "
        "for as long as it takes\n");
}

static void words_of_other_versions_are_ignored(void **state)
{
    (void)state;
    assert_string_equal(printed("WAIT_NEXT_HOLDER=64,0", "WAIT_UNKNOWN=64,5", "WAIT_VOTERS=64"), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_next_holder_gives_the_deadline),
        cmocka_unit_test(only_the_longest_wait_of_a_kind_is_shown),
        cmocka_unit_test(known_waits_are_not_repeated),
        cmocka_unit_test(words_of_other_versions_are_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
