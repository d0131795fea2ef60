#include "server/tool/status_json.h"

#include <jansson.h>
#include <string.h>

#include "server/base/escape.h"
#include "server/tool/survey/db_totals.h"
#include "server/tool/survey/node_texts.h"
#include "server/tool/survey/totals.h"

/* JSON needs valid UTF-8. Other bytes, and control characters, become text such as \x1b. */
static json_t *text_of(struct slice bytes)
{
    char text[4096], *to = text;

    for (const char *at = escape_log(bytes, text, sizeof text); *at != '\0'; *to++ = *at++)
        at += at[0] == '\\' && (at[1] == '"' || at[1] == '\\');
    return json_stringn(text, (size_t)(to - text));
}

static void set_text(json_t *object, const char *name, const char *text)
{
    json_object_set_new(object, name, text_of(slice_of(text)));
}

static void set_number(json_t *object, const char *name, double number)
{
    json_object_set_new(object, name, json_integer((json_int_t)(number + .5)));
}

static json_t *totals(const struct status_replies *r)
{
    struct totals t = r->nodes != NULL ? totals_of_cluster(r->nodes) : (struct totals){0};
    json_t *o = json_object();

    if (t.nodes <= 1)
        t = totals_of_node(r->info);
    set_number(o, "nodes", t.nodes);
    set_number(o, "memory_bytes", t.memory);
    set_number(o, "maxmemory_bytes", t.maxmemory);
    set_number(o, "resident_bytes", t.resident);
    set_number(o, "keys", t.keys);
    set_number(o, "keys_with_ttl", t.expiring);
    set_number(o, "kept_keys", t.kept - t.kept_replicas);
    set_number(o, "kept_replicas", t.kept_replicas);
    set_number(o, "kept_bytes", t.kept_bytes);
    set_number(o, "hits", t.hits);
    set_number(o, "misses", t.misses);
    set_number(o, "queries", t.fetches);
    set_number(o, "queries_avoided", t.avoided);
    set_number(o, "evicted", t.evicted);
    set_number(o, "expired", t.expired);
    set_number(o, "clients", t.clients);
    set_number(o, "clients_rejected", t.rejected);
    set_number(o, "requests", t.requests);
    set_number(o, "requests_per_second", t.rate);
    set_number(o, "errors", t.errors);
    return o;
}

static json_t *databases(const struct status_replies *r)
{
    struct db_totals all[DB_TOTALS_MAX];
    unsigned len = db_totals_read(r->nodes, all);
    json_t *list = json_array();

    for (const struct db_totals *t = all; t < all + len; t++) {
        json_t *o = json_object();

        set_number(o, "db", t->db);
        set_number(o, "hits", t->hits);
        set_number(o, "misses", t->misses);
        set_number(o, "evicted", t->evicted);
        set_number(o, "bytes", t->bytes);
        set_number(o, "kept_bytes", t->kept_bytes);
        set_number(o, "reserved_bytes", t->reserved_memory);
        set_number(o, "maxmemory_bytes", t->maxmemory);
        set_number(o, "keep_memory_bytes", t->keep_memory);
        json_array_append_new(list, o);
    }
    return list;
}

static json_t *member(const struct node *asked, const char *text)
{
    char word[VALUE_MAX];
    json_t *o = json_object();

    (void)node_text_word(text, "node", word);
    set_text(o, "id", word);
    (void)node_text_word(text, "address", word);
    set_text(o, "address", word[0] != ':' ? word : node_label(asked));
    (void)node_text_word(text, "state", word);
    set_text(o, "state", word);
    set_number(o, "slots", node_text_number(text, "slots"));
    set_number(o, "keys", node_text_number(text, "keys"));
    return o;
}

static json_t *cluster(const struct node *asked, const struct status_replies *r)
{
    char consistency[VALUE_MAX];
    json_t *o = json_object(), *nodes = json_array();

    field(r->info, "cluster_consistency", consistency);
    set_text(o, "consistency", consistency[0] != '\0' ? consistency : "available");
    set_number(o, "nodes_up", figure(r->info, "cluster_members_alive"));
    set_number(o, "voters", figure(r->info, "cluster_seats"));
    set_number(o, "voters_answering", figure(r->info, "cluster_seats_answering"));
    for (size_t i = 0; r->nodes != NULL && i < r->nodes->elements; i++)
        json_array_append_new(nodes, member(asked, r->nodes->element[i]->str));
    json_object_set_new(o, "nodes", nodes);
    return o;
}

static void add_advice(json_t *list, const char *node, const char *line)
{
    json_array_append_new(list,
                          json_pack("{so so}", "node", text_of(slice_of(node)), "text",
                                    text_of((struct slice){(const uint8_t *)line, strcspn(line, "\r\n")})));
}

static json_t *advice(const struct node *asked, const struct status_replies *r)
{
    char address[VALUE_MAX];
    json_t *list = json_array();

    for (const char *line = r->info->str; (line = strchr(line, '\n')) != NULL;) {
        size_t name = strcspn(++line, ":\n");

        if (memmem(line, name, "_advice", strlen("_advice")) != NULL && line[name] == ':' &&
            line[name + 1] != '\r')
            add_advice(list, node_label(asked), line + name + 1);
    }
    for (size_t i = 1; r->nodes != NULL && i < r->nodes->elements; i++) {
        const char *text = r->nodes->element[i]->str;

        (void)node_text_word(text, "address", address);
        while ((text = strstr(text, "\n! ")) != NULL)
            add_advice(list, address, text += strlen("\n! "));
    }
    return list;
}

void status_json_print(const struct node *node, const struct status_replies *r,
                       const struct health_verdict *verdict)
{
    static const char *const states[] = {"ok", "degraded", "down", "unknown"};
    char version[VALUE_MAX];
    json_t *o = json_object();

    set_text(o, "state", states[verdict->state]);
    set_text(o, "reason", verdict->reason);
    if (r->info != NULL) {
        field(r->info, "corral_version", version);
        set_text(o, "version", version);
        set_number(o, "uptime_seconds", figure(r->info, "uptime_in_seconds"));
        json_object_set_new(o, "cluster",
                            figure(r->info, "cluster_members_alive") > 0 ? cluster(node, r) : json_null());
        json_object_set_new(o, "totals", totals(r));
        json_object_set_new(o, "databases", databases(r));
        json_object_set_new(o, "advice", advice(node, r));
    }
    json_dumpf(o, stdout, JSON_INDENT(2));
    putchar('\n');
    json_decref(o);
}
