#include "server/tool/config_tool.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cluster/slot.h"
#include "server/base/escape.h"
#include "server/base/process/secret_file.h"
#include "server/options/options_table.h"
#include "server/tool/node_list.h"

static void print_option(const char *name, const char *between, const char *value)
{
    escape_print(stdout, slice_of(name), false);
    fputs(between, stdout);
    escape_print(stdout, slice_of(value), false);
}

static int get_option(struct node *node, const char *glob)
{
    redisReply *reply = ask(node, 3, (const char *[]){"CONFIG", "GET", glob});
    bool found = reply->elements > 0;

    for (size_t i = 0; i + 1 < reply->elements; i += 2) {
        print_option(reply->element[i]->str, " ", reply->element[i + 1]->str);
        putchar('\n');
    }
    if (!found)
        fprintf(stderr, "corral: there is no option %s\n", LOG_STRING(glob));
    freeReplyObject(reply);
    return !found;
}

static int show_sources(struct node *node)
{
    redisReply *reply = ask(node, 3, (const char *[]){"CORRAL", "CONFIG", "SOURCES"});
    bool some_differ = false;

    for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i < reply->elements; i++) {
        const redisReply *row = reply->element[i];

        if (row->elements != 4 || row->element[0]->str == NULL || row->element[1]->str == NULL ||
            row->element[2]->str == NULL)
            continue;
        print_option(row->element[0]->str, " ", row->element[1]->str);
        print_option("  # ", "", row->element[2]->str);
        if (row->element[3]->str != NULL) {
            print_option("; configured:", " ", row->element[3]->len > 0 ? row->element[3]->str : "nothing");
            some_differ = true;
        }
        putchar('\n');
    }
    puts("All other options have their default values.");
    if (some_differ)
        puts("To return to a configured value, run: corral config reset NAME");
    freeReplyObject(reply);
    return 0;
}

/* ---- changing ---- */

static int reset_option(struct node *node, const char *name)
{
    freeReplyObject(ask(node, 4, (const char *[]){"CORRAL", "CONFIG", "RESET", name}));
    print_option(name, " has its configured value again", "");
    putchar('\n');
    return 0;
}

static void print_change(const char *name, const char *value)
{
    if (options_is_secret(name))
        print_option(name, " has changed", "");
    else
        print_option(name, " is now ", value);
}

/* Exits if the node refuses. */
static void set_here(struct node *node, const char *name, const char *value)
{
    freeReplyObject(ask(node, 4, (const char *[]){"CONFIG", "SET", name, value}));
}

static bool set_at_member(struct node *node, const char *name, const char *value)
{
    char why[VALUE_MAX] = "it does not answer";
    redisReply *reply =
        node->link != NULL ? try_asking(node, 4, (const char *[]){"CONFIG", "SET", name, value}, why) : NULL;
    bool is_set = reply != NULL;

    if (!is_set)
        fprintf(stderr, "corral: %s: %s\n", node->label, LOG_STRING(why));
    freeReplyObject(reply);
    redisFree(node->link);
    return is_set;
}

/* Returns the number of dead nodes. They may only be cut off, and then return with their old value. */
static size_t report_absent(struct node *node, const redisReply *info, bool is_shared)
{
    redisReply *names = names_ask(node);
    struct absent_member m;

    for (unsigned i = 0; absent_member_read(info, names, i, &m); i++) {
        if (strcmp(m.state, "dead") == 0)
            fprintf(stderr, "corral: %s: it is down\n", m.label);
        else if (strcmp(m.state, "left") == 0)
            fprintf(stderr, "corral: %s is stopped, and %s\n", m.label,
                    is_shared ? "gets the change when it starts" : "will start with its configured value");
    }
    freeReplyObject(names);
    return (size_t)figure(info, "cluster_members_dead");
}

/* The node that was asked comes first, so a wrong value changes no node. */
static int set_everywhere(struct node *node, const char *name, const char *value)
{
    redisReply *info = ask(node, 2, (const char *[]){"INFO", "cluster"});
    struct listed_members members = {NULL, 0};
    struct node *others;
    size_t done = 1, all = 1;

    if (figure(info, "cluster_members_alive") > 0) {
        members = members_ask_named(node, SLOTS);
        all = members.len + report_absent(node, info, options_is_shared(name));
    }
    freeReplyObject(info);
    others = calloc(members.len + 1, sizeof *others);
    /* Log in first, because the change may replace the password at these nodes, too. */
    for (size_t i = 0; others != NULL && i < members.len; i++) {
        others[i] = member_node(&members.all[i], node->password);
        if (member_is_asked(&members.all[i]) || !try_link(&others[i])) {
            redisFree(others[i].link);
            others[i].link = NULL;
        }
    }
    set_here(node, name, value);
    for (size_t i = 0; others != NULL && i < members.len; i++) {
        if (!member_is_asked(&members.all[i]))
            done += set_at_member(&others[i], name, value);
    }
    free(others);
    print_change(name, value);
    printf(" at %zu of %zu node%s\n", done, all, all == 1 ? "" : "s");
    free(members.all);
    return done < all;
}

static int set_at_one(struct node *node, const char *name, const char *value)
{
    char why[VALUE_MAX];
    redisReply *info;

    set_here(node, name, value);
    print_change(name, value);
    putchar('\n');
    info = try_asking(node, 2, (const char *[]){"INFO", "cluster"}, why);
    if (!options_is_shared(name) && info != NULL && figure(info, "cluster_members_alive") > 1)
        fprintf(stderr, "corral: only this node has changed. To change the whole cluster, add --all\n");
    freeReplyObject(info);
    return 0;
}

/* memcached's -m counts megabytes, so it is easy to forget the unit. */
static void warn_of_missing_unit(const char *name, const char *value)
{
    const struct option_row *row = option_row_find(name);
    uint64_t bytes, usual;

    if (row == NULL || (row->kind != KIND_SIZE && row->kind != KIND_SHARE) ||
        !option_parse_digits(value, strlen(value), 10, &bytes))
        return;
    if (!option_parse_size(row->value, &usual) || usual == 0)
        usual = 64 << 20;
    if (bytes > 0 && bytes <= usual / 1024)
        fprintf(stderr, "corral: warning: %s %s means %s bytes. For megabytes, write %smb\n", row->name,
                value, value, value);
}

/* A secret value is not printed, and is hidden in the list of processes. */
static int set_option(struct node *node, const char *name, char *value, bool everywhere)
{
    char *copy = strdup(value);
    int code;

    if (copy == NULL)
        return 1;
    if (options_is_secret(name))
        secret_word_hide(value);
    warn_of_missing_unit(name, copy);
    code = everywhere ? set_everywhere(node, name, copy) : set_at_one(node, name, copy);
    free(copy);
    return code;
}

int do_config(struct node *node, const struct args *args)
{
    bool reads = args->count == 0 || (args->count == 2 && strcasecmp(args->words[0], "get") == 0);
    bool resets = args->count == 2 && strcasecmp(args->words[0], "reset") == 0;

    if (reads || resets ? args->config_all.is_set
                        : args->count != 3 || strcasecmp(args->words[0], "set") != 0)
        return WRONG_ARGUMENTS;
    open_link(node);
    if (reads)
        return args->count == 0 ? show_sources(node) : get_option(node, args->words[1]);
    if (resets)
        return reset_option(node, args->words[1]);
    return set_option(node, args->words[1], args->words[2], args->config_all.is_set);
}
