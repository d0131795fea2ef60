#include "server/tool/survey/keys_tool.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "server/base/escape.h"
#include "server/tool/import/must.h"
#include "server/tool/survey/node_texts.h"

enum { ROWS_SHOWN = 10, COUNTING_S = 2 };
enum kind { KIND_HOT, KIND_LARGE, KIND_PREFIX, KINDS };

/* A line of NODES KEYS, see command/operator/keys/node_keys.h. */
struct row {
    unsigned db;
    enum kind kind;
    double amount, keys, read;
    struct slice name; /* points into the reply */
};

struct rows {
    struct row *all;
    size_t len;
};

/* Returns false for other lines, such as advice. */
static bool read_row(const char *line, struct row *row)
{
    static const char *const kinds[KINDS] = {"hot", "large", "prefix"};
    char kind[8];
    int at = 0;

    if (sscanf(line, "%7[a-z] %3u %lf %lf %lf%n", kind, &row->db, &row->amount, &row->keys, &row->read,
               &at) != 5 ||
        line[at++] != ' ')
        return false;
    row->name = (struct slice){(const uint8_t *)line + at, strcspn(line + at, "\n")};
    for (row->kind = 0; row->kind < KINDS && strcmp(kind, kinds[row->kind]) != 0;)
        row->kind++;
    return row->kind < KINDS;
}

static struct rows read_rows(const redisReply *nodes)
{
    struct rows rows = {0};
    struct row row;

    for (size_t i = 0; i < nodes->elements; i++) {
        for (const char *line = nodes->element[i]->str; (line = strchr(line, '\n')) != NULL;) {
            if (!read_row(++line, &row))
                continue;
            rows.all = must_have(realloc(rows.all, (rows.len + 1) * sizeof row));
            rows.all[rows.len++] = row;
        }
    }
    return rows;
}

static int by_table(const struct row *a, const struct row *b)
{
    return a->db != b->db ? (int)a->db - (int)b->db : (int)a->kind - (int)b->kind;
}

static int by_name(const void *one, const void *other)
{
    const struct row *a = one, *b = other;

    if (by_table(a, b) != 0 || a->name.len != b->name.len)
        return by_table(a, b) != 0 ? by_table(a, b) : (int)a->name.len - (int)b->name.len;
    return memcmp(a->name.data, b->name.data, a->name.len);
}

static int by_amount(const void *one, const void *other)
{
    const struct row *a = one, *b = other;

    if (by_table(a, b) != 0 || a->amount == b->amount)
        return by_name(a, b);
    return a->amount < b->amount ? 1 : -1;
}

/* Each node has a part of a prefix, and several nodes may serve a hot key. */
static void add_up(struct rows *rows)
{
    size_t len = 0;

    qsort(rows->all, rows->len, sizeof *rows->all, by_name);
    for (const struct row *row = rows->all; row < rows->all + rows->len; row++) {
        if (len == 0 || row->kind == KIND_LARGE || by_name(&rows->all[len - 1], row) != 0) {
            rows->all[len++] = *row;
            continue;
        }
        rows->all[len - 1].amount += row->amount;
        rows->all[len - 1].keys += row->keys;
        rows->all[len - 1].read += row->read;
    }
    qsort(rows->all, rows->len = len, sizeof *rows->all, by_amount);
}

static void print_head(enum kind kind)
{
    if (kind == KIND_HOT)
        printf("  %10s  hot key\n", "requests/s");
    else if (kind == KIND_LARGE)
        printf("  %10s  large key\n", "memory");
    else
        printf("  %10s %10s %5s  prefix\n", "memory", "keys", "read");
}

static void print_row(const struct row *row)
{
    char amount[VALUE_MAX];

    if (row->kind == KIND_HOT)
        snprintf(amount, sizeof amount, "%.0f", row->amount);
    else
        human(row->amount, amount);
    printf("  %10s", amount);
    if (row->kind == KIND_PREFIX)
        printf(" %10.0f %4.0f%%", row->keys, percent(row->read, row->keys));
    printf("  ");
    escape_print(stdout, row->name, false);
    putchar('\n');
}

static void print_rows(const struct rows *rows, const struct arg *only_db)
{
    const struct row *table = NULL; /* its first row */

    for (const struct row *row = rows->all; row < rows->all + rows->len; row++) {
        if (only_db->is_set && row->db != only_db->integer)
            continue;
        if (table == NULL || table->db != row->db)
            printf("%sdatabase %u\n", table != NULL ? "\n" : "", row->db);
        if (table == NULL || by_table(table, row) != 0)
            print_head((table = row)->kind);
        if (row - table < ROWS_SHOWN)
            print_row(row);
    }
    if (table == NULL)
        printf("There are no keys\n");
}

/* Returns true if a living node has not answered, for example because it has an older version. */
static bool warn_of_silent(struct node *node, const redisReply *nodes)
{
    redisReply *info = ask_info(node);
    double members = figure(info, "cluster_members_alive") + figure(info, "cluster_members_suspect"),
           answered = 0;
    char keys[VALUE_MAX];

    freeReplyObject(info);
    for (size_t i = 0; i < nodes->elements; i++)
        answered += node_text_word(nodes->element[i]->str, "keys", keys);
    if (answered < members)
        fprintf(stderr, "corral: only %.0f of %.0f nodes have answered, so keys are missing\n", answered,
                members);
    return answered < members;
}

int do_keys(struct node *node, const struct args *args)
{
    redisReply *nodes;
    struct rows rows;
    bool is_incomplete;

    freeReplyObject(ask(node, 3, (const char *[]){"NODES", "KEYS", "START"}));
    nanosleep(&(struct timespec){.tv_sec = COUNTING_S}, NULL);
    if ((nodes = try_asking_for_texts(node, 2, (const char *[]){"NODES", "KEYS"})) == NULL) {
        fprintf(stderr, "corral: %s does not answer\n", node_label(node));
        return 1;
    }
    rows = read_rows(nodes);
    if (rows.len > 0)
        add_up(&rows);
    print_rows(&rows, &args->keys_db);
    is_incomplete = warn_of_silent(node, nodes);
    free(rows.all);
    freeReplyObject(nodes);
    return is_incomplete;
}
