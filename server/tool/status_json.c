#include "server/tool/status_json.h"

#include <string.h>

#include "server/base/escape.h"
#include "server/tool/survey/node_texts.h"
#include "server/tool/survey/totals.h"

/* JSON has no \x1b, so such escapes become text. */
static void print_string(struct slice text)
{
    char escaped[4096];

    putchar('"');
    for (const char *at = escape_log(text, escaped, sizeof escaped); *at != '\0'; at++) {
        if (*at == '\\')
            fputs(strchr("\"\\", *++at) != NULL ? "\\" : "\\\\", stdout);
        putchar(*at);
    }
    putchar('"');
}

static void print_field(const char *before, const char *name, const char *text)
{
    printf("%s\"%s\": ", before, name);
    print_string(slice_of(text));
}

static void print_totals(const struct status_replies *r)
{
    struct totals t = r->nodes != NULL ? totals_of_cluster(r->nodes) : (struct totals){0};

    if (t.nodes <= 1)
        t = totals_of_node(r->info);
    const struct {
        const char *name;
        double value;
    } all[] = {
        {"memory_bytes", t.memory},
        {"maxmemory_bytes", t.maxmemory},
        {"resident_bytes", t.resident},
        {"keys", t.keys},
        {"keys_with_ttl", t.expiring},
        {"kept_keys", t.kept - t.kept_replicas},
        {"kept_replicas", t.kept_replicas},
        {"kept_bytes", t.kept_bytes},
        {"hits", t.hits},
        {"misses", t.misses},
        {"queries", t.fetches},
        {"queries_avoided", t.avoided},
        {"evicted", t.evicted},
        {"expired", t.expired},
        {"clients", t.clients},
        {"clients_rejected", t.rejected},
        {"requests", t.requests},
        {"requests_per_second", t.rate},
        {"errors", t.errors},
    };

    printf(",\n  \"totals\": {\n    \"nodes\": %u", t.nodes);
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        printf(",\n    \"%s\": %.0f", all[i].name, all[i].value);
    printf("\n  }");
}

static void print_member(const struct node *asked, const char *text)
{
    char word[VALUE_MAX];

    (void)node_text_word(text, "node", word);
    print_field("{", "id", word);
    (void)node_text_word(text, "address", word);
    print_field(", ", "address", word[0] != ':' ? word : node_label(asked));
    (void)node_text_word(text, "state", word);
    print_field(", ", "state", word);
    printf(", \"slots\": %.0f, \"keys\": %.0f}", node_text_number(text, "slots"),
           node_text_number(text, "keys"));
}

static void print_cluster(const struct node *asked, const struct status_replies *r)
{
    char consistency[VALUE_MAX];

    field(r->info, "cluster_consistency", consistency);
    print_field("{\n    ", "consistency", consistency[0] != '\0' ? consistency : "available");
    printf(",\n    \"nodes_up\": %.0f,\n    \"voters\": %.0f,\n    \"voters_answering\": %.0f,\n    "
           "\"nodes\": [",
           figure(r->info, "cluster_members_alive"), figure(r->info, "cluster_seats"),
           figure(r->info, "cluster_seats_answering"));
    for (size_t i = 0; r->nodes != NULL && i < r->nodes->elements; i++) {
        printf("%s\n      ", i > 0 ? "," : "");
        print_member(asked, r->nodes->element[i]->str);
    }
    printf("\n    ]\n  }");
}

static void print_one_advice(const char *node, const char *line, unsigned *count)
{
    print_field((*count)++ > 0 ? ",\n    {" : "\n    {", "node", node);
    printf(", \"text\": ");
    print_string((struct slice){(const uint8_t *)line, strcspn(line, "\r\n")});
    putchar('}');
}

static void print_advice(const struct node *asked, const struct status_replies *r)
{
    char address[VALUE_MAX];
    unsigned count = 0;

    printf(",\n  \"advice\": [");
    for (const char *line = r->info->str; (line = strchr(line, '\n')) != NULL;) {
        size_t name = strcspn(++line, ":\n");

        if (memmem(line, name, "_advice", strlen("_advice")) != NULL && line[name] == ':' &&
            line[name + 1] != '\r')
            print_one_advice(node_label(asked), line + name + 1, &count);
    }
    for (size_t i = 1; r->nodes != NULL && i < r->nodes->elements; i++) {
        const char *text = r->nodes->element[i]->str;

        (void)node_text_word(text, "address", address);
        while ((text = strstr(text, "\n! ")) != NULL)
            print_one_advice(address, text += strlen("\n! "), &count);
    }
    printf(count > 0 ? "\n  ]" : "]");
}

void status_json_print(const struct node *node, const struct status_replies *r,
                       const struct health_verdict *verdict)
{
    static const char *const states[] = {"ok", "degraded", "down", "unknown"};
    char version[VALUE_MAX];

    print_field("{\n  ", "state", states[verdict->state]);
    print_field(",\n  ", "reason", verdict->reason);
    if (r->info != NULL) {
        field(r->info, "corral_version", version);
        print_field(",\n  ", "version", version);
        printf(",\n  \"uptime_seconds\": %.0f,\n  \"cluster\": ", figure(r->info, "uptime_in_seconds"));
        if (figure(r->info, "cluster_members_alive") > 0)
            print_cluster(node, r);
        else
            printf("null");
        print_totals(r);
        print_advice(node, r);
    }
    printf("\n}\n");
}
