/* test_secrets.c - keys from a file, and how they change while a node runs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <unistd.h>

#include "server/nodes/control/secrets.h"

static char path[] = "/tmp/test_secrets.XXXXXX";

static int set_up(void **state)
{
    int fd = mkstemp(path);

    (void)state;
    return fd >= 0 ? close(fd) : -1;
}

static int tear_down(void **state)
{
    (void)state;
    return unlink(path);
}

static void write_file(const char *text)
{
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void key_of(uint8_t byte, char text[KEY_TEXT_MAX])
{
    uint8_t key[KEY_BYTES];

    memset(key, byte, sizeof key);
    key_print(key, text);
}

/* Loads a file with these keys, in this order. Each character stands for a key. */
static bool load(struct secrets *s, const char *bytes, char *err, size_t err_len)
{
    char text[1024] = "# keys\n\n", key[KEY_TEXT_MAX];

    for (; *bytes != '\0'; bytes++) {
        key_of((uint8_t)*bytes, key);
        strcat(strcat(strcat(text, "  "), key), " \r\n");
    }
    write_file(text);
    return secrets_load(s, path, err, err_len);
}

/* Checks which keys are in the ring: first the one in use, then the others in sorted order. */
static void expect(struct secrets *s, const char *bytes)
{
    uint32_t ids[KEYS_MAX];
    size_t count = keyring_list(secrets_ring(s), ids);
    uint8_t key[KEY_BYTES];
    uint32_t current;

    assert_int_equal(count, strlen(bytes));
    secrets_current(s, &current, key); /* the copy that other threads get */
    assert_int_equal(current, ids[0]);
    assert_int_equal(key[0], bytes[0]);
    assert_true(secrets_find(s, ids[count - 1], key));
    assert_false(secrets_find(s, ~ids[0], key));
    assert_int_equal(keyring_current(secrets_ring(s), &current)[0], bytes[0]);
    for (size_t i = 0; i < count; i++)
        assert_non_null(strchr(bytes, keyring_find(secrets_ring(s), ids[i])[0]));
}

static void keys_change_in_steps(void **state)
{
    static const char *const steps[] = {"a",        "ab",       "ba",       "b",        "abcdefgh",
                                        "ijklmnop", "pabcdefg", "qabcdefg", "habcdefg", "x"};
    struct secrets *s = secrets_new();
    char err[160];

    (void)state;
    assert_non_null(s);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        assert_true(load(s, steps[i], err, sizeof err));
        expect(s, steps[i]);
    }
    secrets_free(&s);
}

static void a_bad_file_changes_nothing(void **state)
{
    struct secrets *s = secrets_new();
    char err[160];

    (void)state;
    assert_non_null(s);
    assert_true(load(s, "ab", err, sizeof err));
    assert_false(load(s, "", err, sizeof err));
    assert_non_null(strstr(err, "corral keygen"));
    assert_false(load(s, "abcdefghi", err, sizeof err));
    assert_non_null(strstr(err, "more than 8 keys"));
    write_file("secret\n");
    assert_false(secrets_load(s, path, err, sizeof err));
    assert_non_null(strstr(err, "line 1 is no key"));
    assert_false(secrets_load(s, "/nonexistent/file", err, sizeof err));
    assert_non_null(strstr(err, "No such file"));
    expect(s, "ab");
    secrets_free(&s);
}

static void the_cluster_name_gives_a_key_and_an_identity(void **state)
{
    struct secrets *a = secrets_new(), *b = secrets_new();
    struct cluster_identity one = secrets_identity("corral"), other = secrets_identity("corrals");
    uint32_t a_id, b_id;

    (void)state;
    assert_true(a != NULL && b != NULL);
    assert_true(secrets_derive(a, "corral", "", true, 1));
    assert_true(secrets_derive(b, "corral", "", true, 1));
    assert_memory_equal(keyring_current(secrets_ring(a), &a_id), keyring_current(secrets_ring(b), &b_id),
                        KEY_BYTES);
    assert_int_equal(a_id, b_id);
    secrets_free(&b);
    b = secrets_new();
    assert_non_null(b);
    assert_true(secrets_derive(b, "corrals", "", true, 1));
    keyring_current(secrets_ring(b), &b_id);
    assert_int_not_equal(a_id, b_id);
    assert_memory_not_equal(one.id, other.id, sizeof one.id);
    secrets_free(&a);
    secrets_free(&b);
}

/* The key must never change, so that nodes of different versions can authenticate each other. */
static void the_key_of_a_name_never_changes(void **state)
{
    struct secrets *s = secrets_new();
    char text[KEY_TEXT_MAX];
    uint32_t id;

    (void)state;
    assert_true(secrets_derive(s, "corral", "", true, 1));
    key_print(keyring_current(secrets_ring(s), &id), text);
    assert_string_equal(text, "LdKMzopz5VTn+yuKFOATjZU0enKBFNVLkbUVA3uYA5Y=");
    secrets_free(&s);
}

static uint32_t id_of(const char *name, const char *password)
{
    struct secrets *s = secrets_new();
    uint32_t id;

    assert_true(secrets_derive(s, name, password, true, 1));
    assert_non_null(keyring_current(secrets_ring(s), &id));
    secrets_free(&s);
    return id;
}

static void a_password_is_part_of_the_key(void **state)
{
    (void)state;
    assert_int_equal(id_of("corral", "a"), id_of("corral", "a"));
    assert_int_not_equal(id_of("corral", "a"), id_of("corral", ""));
    assert_int_not_equal(id_of("corral", "a"), id_of("corral", "b"));
    assert_int_not_equal(id_of("corral", "a"), id_of("corrals", "a"));
}

/* Checks the ids of the keys: first the one in use, then the others in the ring. */
static void has_ids(const struct secrets *s, const uint32_t *ids, size_t count)
{
    uint32_t had[KEYS_MAX];

    assert_int_equal(keyring_list(secrets_ring(s), had), count);
    assert_memory_equal(had, ids, count * sizeof *ids);
}

static void a_new_password_is_used_in_steps_if_there_are_other_nodes(void **state)
{
    struct secrets *s = secrets_new();
    uint32_t none = id_of("corral", ""), a = id_of("corral", "a"), b = id_of("corral", "b");
    uint64_t version = secrets_version(s);

    (void)state;
    assert_true(secrets_derive(s, "corral", "", false, 1000));
    has_ids(s, (uint32_t[]){none}, 1);
    assert_true(secrets_derive(s, "corral", "a", false, 1000));
    assert_false(secrets_step(s, 0, 9000)); /* other nodes may not have the password */
    secrets_agree(s, 9000);
    assert_false(secrets_step(s, 0, 9000 + SECRETS_STEP_MS - 1));
    has_ids(s, (uint32_t[]){none, a}, 2);
    assert_true(secrets_step(s, 0, 9000 + SECRETS_STEP_MS));
    assert_false(secrets_step(s, none, 9000 + SECRETS_STEP_MS)); /* there is no way back */
    has_ids(s, (uint32_t[]){a, none}, 2);
    assert_int_equal(secrets_version(s), version);
    assert_false(secrets_step(s, 0, 9000 + 2 * SECRETS_STEP_MS));
    has_ids(s, (uint32_t[]){a}, 1);
    assert_true(secrets_version(s) > version);

    /* Returning to the old password ends the change. */
    assert_true(secrets_derive(s, "corral", "b", false, 20000));
    assert_true(secrets_derive(s, "corral", "a", false, 20001));
    secrets_agree(s, 20001);
    assert_false(secrets_step(s, 0, 30000));
    assert_false(secrets_step(s, 0, 40000));
    has_ids(s, (uint32_t[]){a}, 1);

    assert_true(secrets_derive(s, "corral", "b", true, 40000));
    has_ids(s, (uint32_t[]){b}, 1);
    secrets_free(&s);
}

static struct secrets *restarted(const char *password, const char *text)
{
    struct secrets *s = secrets_new();

    assert_true(secrets_derive(s, "corral", password, true, 1));
    secrets_recall(s, text);
    return s;
}

static void a_node_follows_the_key_of_another_one_and_remembers_it(void **state)
{
    struct secrets *s = restarted("a", ""), *same, *edited;
    uint32_t b = id_of("corral", "b"), c = id_of("corral", "c");
    char text[SECRETS_TEXT_MAX];

    (void)state;
    assert_true(secrets_derive(s, "corral", "b", false, 1000));
    assert_true(secrets_derive(s, "corral", "c", false, 1000));
    assert_true(secrets_step(s, b, 1000));
    secrets_print(s, text);
    has_ids(same = restarted("a", text), (uint32_t[]){b, c}, 2);
    has_ids(edited = restarted("c", text), (uint32_t[]){c}, 1);
    secrets_free(&s);
    secrets_free(&same);
    secrets_free(&edited);
}

static void more_passwords_than_the_key_ring_has_places(void **state)
{
    struct secrets *s = secrets_new();
    char password[] = "a";

    (void)state;
    for (; password[0] < 'a' + KEYS_MAX + 1; password[0]++)
        assert_true(secrets_derive(s, "corral", password, false, 1000));
    secrets_agree(s, 1000);
    assert_true(secrets_step(s, 0, 1000 + SECRETS_STEP_MS));
    assert_false(secrets_step(s, 0, 1000 + 2 * SECRETS_STEP_MS));
    password[0]--;
    has_ids(s, (uint32_t[]){id_of("corral", password)}, 1);
    secrets_free(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_change_in_steps),
        cmocka_unit_test(a_bad_file_changes_nothing),
        cmocka_unit_test(the_cluster_name_gives_a_key_and_an_identity),
        cmocka_unit_test(the_key_of_a_name_never_changes),
        cmocka_unit_test(a_password_is_part_of_the_key),
        cmocka_unit_test(a_new_password_is_used_in_steps_if_there_are_other_nodes),
        cmocka_unit_test(a_node_follows_the_key_of_another_one_and_remembers_it),
        cmocka_unit_test(more_passwords_than_the_key_ring_has_places),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
