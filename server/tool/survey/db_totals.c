#include "server/tool/survey/db_totals.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/escape.h"
#include "server/tool/survey/node_texts.h"

/* Reads a number from a list such as hits:90,misses:10. */
static double number_in(const char *list, const char *name)
{
    size_t len = strlen(name);

    for (const char *at = list; at != NULL; at = strchr(at, ',')) {
        at += *at == ',';
        if (strncmp(at, name, len) == 0 && at[len] == ':')
            return strtod(at + len + 1, NULL);
    }
    return 0;
}

/* Returns false if the node has no figures for this database. */
static bool add_node(struct db_totals *t, const char *text)
{
    char name[16], list[VALUE_MAX];

    snprintf(name, sizeof name, "db%u", t->db);
    if (!node_text_word(text, name, list))
        return false;
    t->hits += number_in(list, "hits");
    t->misses += number_in(list, "misses");
    t->recent_hits += number_in(list, "recent_hits");
    t->recent_misses += number_in(list, "recent_misses");
    t->evicted += number_in(list, "evicted");
    t->bytes += number_in(list, "bytes");
    t->kept_bytes += number_in(list, "kept_bytes");
    t->reserved_memory += number_in(list, "reserved_memory");
    t->maxmemory += number_in(list, "maxmemory");
    t->keep_memory += number_in(list, "keep_memory");
    return true;
}

unsigned db_totals_read(const redisReply *nodes, struct db_totals out[DB_TOTALS_MAX])
{
    unsigned len = 0;

    for (unsigned db = 0; nodes != NULL && db < DB_TOTALS_MAX; db++) {
        bool is_used = false;

        out[len] = (struct db_totals){.db = db};
        for (size_t i = 0; i < nodes->elements; i++)
            is_used |= add_node(&out[len], nodes->element[i]->str);
        len += is_used;
    }
    return len;
}

static void print_ratio(double hits, double misses, int width)
{
    if (hits + misses > 0)
        printf(" %*.1f%%", width - 1, percent(hits, hits + misses));
    else
        printf(" %*s", width, "-");
}

static void print_size(double bytes)
{
    char text[VALUE_MAX] = "-";

    if (bytes > 0)
        human(bytes, text);
    printf(" %9s", text);
}

static void print_table(const struct db_totals *all, unsigned len)
{
    printf("%-8s %8s %6s %10s %9s %9s %9s %9s %9s\n", "database", "hits now", "in all", "evicted", "memory",
           "reserved", "limit", "kept", "its limit");
    for (const struct db_totals *t = all; t < all + len; t++) {
        printf("%8u", t->db);
        print_ratio(t->recent_hits, t->recent_misses, 8);
        print_ratio(t->hits, t->misses, 6);
        printf(" %10.0f", t->evicted);
        print_size(t->bytes);
        print_size(t->reserved_memory);
        print_size(t->maxmemory);
        print_size(t->kept_bytes);
        print_size(t->keep_memory);
        putchar('\n');
    }
}

static void compare_options(const redisReply *nodes)
{
    char word[VALUE_MAX], first[VALUE_MAX];

    (void)node_text_word(nodes->element[0]->str, "address", first);
    for (size_t i = 1; i < nodes->elements; i++) {
        const char *text = nodes->element[i]->str;

        if (!node_text_word(text, "keys", word) || /* the node is down */
            node_text_number(text, "db_options") == node_text_number(nodes->element[0]->str, "db_options"))
            continue;
        (void)node_text_word(text, "address", word);
        printf(
            "warning   db-reserved-memory, db-maxmemory or db-keep-memory differs between %s and %s. Set it "
            "again: corral config set --all <name> <value>\n",
            LOG_STRING(first), LOG_STRING(word));
        return;
    }
}

void db_totals_print(const redisReply *nodes)
{
    struct db_totals all[DB_TOTALS_MAX];
    unsigned len = db_totals_read(nodes, all);

    if (len > 1 || (len == 1 && all->reserved_memory + all->maxmemory + all->keep_memory > 0))
        print_table(all, len);
    if (len > 0)
        compare_options(nodes);
}
