#include "server/command/users/needs.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/command/handlers.h"
#include "server/command/memcache/lines.h"
#include "server/command/operator/describe_commands.h"
#include "server/command/operator/key_specs.h"

/* ---- the tables ---- */

enum { PLACES_MAX = 4 };

/* The positions of a command's keys, and how the command uses them. */
struct place {
    struct key_spec spec;
    unsigned use;
    bool varies; /* `use` depends on the arguments, so it must be calculated for each request */
};
struct places {
    unsigned len;
    struct place rows[PLACES_MAX];
};

static struct {
    struct catalogue_row rows[CATALOGUE_MAX];
    struct places *places;     /* for each row; NULL: the tables do not exist yet */
    int *numbers;              /* for each command: the number of its row */
    struct usual_needs *usual; /* for each command */
    uint32_t data_categories;  /* their commands use the selected database, even without a key */
    struct catalogue catalogue;
} tables;

static unsigned use_of(const char *flags)
{
    unsigned use = 0;
    struct slice word;

    while ((word = list_word(&flags)).len > 0) {
        if (slice_is(word, "access"))
            use |= KEY_READ;
        if (slice_is(word, "insert") || slice_is(word, "update") || slice_is(word, "delete"))
            use |= KEY_WRITE;
    }
    return use;
}

static void find_places(struct places *places, const struct command_description *d, uint32_t flags)
{
    const char *keys = d->keys;
    struct key_spec spec;

    while (next_key_spec(&keys, &spec)) {
        struct place *place = &places->rows[places->len];

        if (strstr(spec.flags, "not_key") != NULL || (spec.begins != BEGINS_AT && spec.word.len == 0))
            continue;
        CHECK(places->len++ < PLACES_MAX);
        *place = (struct place){.spec = spec, .use = use_of(spec.flags)};
        place->varies = strstr(spec.flags, "variable_flags") != NULL;
        if (d->keys ==
            /* These keys were derived from the flags in the row, which do not say whether a write also
             * returns a value. */
            d->own_keys)
            place->use = flags & CMD_WRITE ? KEY_READ | KEY_WRITE : KEY_READ;
    }
}

static struct catalogue_row *add_row(const struct command_description *d, uint32_t flags)
{
    struct catalogue_row *row = &tables.rows[tables.catalogue.len];
    const char *categories = d->categories;
    struct slice word;

    CHECK(tables.catalogue.len < CATALOGUE_MAX);
    *row = (struct catalogue_row){.name = d->name};
    while ((word = list_word(&categories)).len > 0)
        row->categories |= category_bit(word);
    find_places(&tables.places[tables.catalogue.len++], d, flags);
    return row;
}

static void add_command(const struct command *c)
{
    const struct command_family *family = c->family;
    struct command_description d;
    struct catalogue_row *row;

    describe(&d, c);
    row = add_row(&d, c->flags);
    for (size_t i = 0; i < count_subcommands(family); i++) {
        struct subcommand sub = subcommand_at(family, i);

        describe_subcommand(&d, c, family, &sub);
        add_row(&d, c->flags)->family = ++row->subcommands;
    }
}

/* Adds the commands of redis that Corral does not have, because the rules in an ACL file of redis may name
 * them. */
static void add_foreign(void)
{
    static const char *const names[] = {
        "cluster|addslots",
        "cluster|addslotsrange",
        "cluster|bumpepoch",
        "cluster|count-failure-reports",
        "cluster|delslots",
        "cluster|delslotsrange",
        "cluster|failover",
        "cluster|flushslots",
        "cluster|replicate",
        "cluster|reset",
        "cluster|saveconfig",
        "cluster|set-config-epoch",
        "cluster|setslot",
        "failover",
        "migrate",
        "module|load",
        "module|loadex",
        "module|unload",
        "pfdebug",
        "pfselftest",
        "psync",
        "replconf",
        "sync",
        /* redis 8 */
        "arcount",
        "ardel",
        "ardelrange",
        "arget",
        "argetrange",
        "argrep",
        "arinfo",
        "arinsert",
        "arlastitems",
        "arlen",
        "armget",
        "armset",
        "arnext",
        "arop",
        "arring",
        "arscan",
        "arseek",
        "arset",
        "cluster|migration",
        "cluster|slot-stats",
        "cluster|syncslots",
        "trimslots",
        "vadd",
        "vcard",
        "vdim",
        "vemb",
        "vgetattr",
        "vinfo",
        "vismember",
        "vlinks",
        "vrandmember",
        "vrange",
        "vrem",
        "vsetattr",
        "vsim",
        "xcfgset",
        "xidmprecord",
        /* Valkey 8 and 9 */
        "client|import-source",
        "clusterscan",
        "cluster|cancelslotmigrations",
        "cluster|flushslot",
        "cluster|getslotmigrations",
        "cluster|migrateslots",
        "commandlog",
        "commandlog|get",
        "commandlog|help",
        "commandlog|len",
        "commandlog|reset",
        "script|show",
    };

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        CHECK(tables.catalogue.len < CATALOGUE_MAX);
        tables.rows[tables.catalogue.len++] = (struct catalogue_row){.name = names[i]};
    }
}

/* Takes the strictest use that use_at() may find. */
static struct usual_needs find_usual(const struct command *c, int row)
{
    const struct places *places = &tables.places[row];
    struct usual_needs usual = {row, c->flags & CMD_WRITE ? KEY_READ | KEY_WRITE : KEY_READ};

    /* SORT may read keys that are not among its arguments. */
    if (c->family != NULL || c->row_with != NULL || c->database_with != NULL || c->asks == ASK_ALL_AGREED ||
        strncmp(c->name, "sort", 4) == 0)
        usual.row = -1;
    for (unsigned i = 0; i < places->len; i++)
        usual.use |= places->rows[i].varies ? KEY_READ | KEY_WRITE : places->rows[i].use;
    return usual;
}

const struct catalogue *needs_catalogue(void)
{
    if (tables.numbers != NULL)
        return &tables.catalogue;
    tables.places = calloc(CATALOGUE_MAX, sizeof *tables.places);
    tables.numbers = calloc(command_count(), sizeof *tables.numbers);
    tables.usual = calloc(command_count(), sizeof *tables.usual);
    if (tables.places == NULL || tables.numbers == NULL || tables.usual == NULL)
        return NULL;
    tables.catalogue.rows = tables.rows;
    tables.data_categories =
        category_bit(slice_of("keyspace")) | category_bit(slice_of("read")) | category_bit(slice_of("write"));
    for (size_t i = 0; i < command_count(); i++) {
        tables.numbers[i] = (int)tables.catalogue.len;
        add_command(command_at(i));
        tables.usual[i] = find_usual(command_at(i), tables.numbers[i]);
    }
    add_foreign();
    return &tables.catalogue;
}

/* ---- finding the command ---- */

/* Returns the row of the subcommand if the second word is one. Otherwise, returns `row`. */
static int row_with(int row, const struct request *rq)
{
    const struct catalogue_row *family = &tables.rows[row];
    size_t len = strlen(family->name) + 1;

    for (unsigned i = 1; i <= family->subcommands && rq->argc > 1; i++) {
        if (slice_is(rq->argv[1], family[i].name + len))
            return row + (int)i;
    }
    return row;
}

/* Returns true if the second word is in the list. In a packet, more words may follow in the same argument. */
static bool is_about(const struct request *rq, const char *const *words)
{
    struct slice word = rq->argc > 1 ? rq->argv[1] : (struct slice){0};
    const uint8_t *blank = word.len > 0 ? memchr(word.data, ' ', word.len) : NULL;

    if (blank != NULL)
        word.len = (size_t)(blank - word.data);
    while (*words != NULL && !slice_is(word, *words))
        words++;
    return *words != NULL;
}

/* Returns the redis command that needs the same rights as a memcached request, or "" if there is none. */
static const char *rights_of_line(const struct command *c, const struct request *rq)
{
    static const char *const lists[] = {"cachedump", "detail", "metadump", "mgdump", NULL};
    static const char *const resets[] = {"reset", NULL};
    /* the row of a binary opcode does not contain all columns */
    const struct command *row = memcache_command(slice_of(c->name));

    if (strcmp(c->name, "mg") == 0 && (command_flags(c, rq) & CMD_WRITE))
        return "getlease";
    if (strcmp(c->name, "stats") == 0 || strcmp(c->name, "lru_crawler") == 0) {
        if (is_about(rq, lists))
            return "keys";
        if (c->name[0] == 's' && is_about(rq, resets))
            return "config|resetstat";
    }
    return row != NULL && row->rights != NULL ? row->rights : "shutdown";
}

/* Like catalogue_find(), for a constant string. A search through all rows would take many times as long as
 * the request, so each thread remembers its results. */
static int row_of_constant(const char *name)
{
    enum { PLACES = 31 };
    static thread_local struct known_row {
        const char *name;
        int row;
    } known[PLACES];
    struct known_row *k = &known[(uintptr_t)name % PLACES];

    if (k->name != name)
        *k = (struct known_row){name, catalogue_find(&tables.catalogue, slice_of(name))};
    CHECK(k->row >= 0);
    return k->row;
}

static int find_row(const struct command *c, const struct request *rq)
{
    const char *name;

    if (!(c->flags & CMD_MEMCACHED))
        return row_with(tables.numbers[command_number(c)], rq);
    name = rights_of_line(c, rq);
    return name[0] != '\0' ? row_of_constant(name) : -1;
}

struct usual_needs needs_usually(const struct command *c, const struct request *rq)
{
    if ((c->flags & CMD_MEMCACHED) || !command_is_of_one_key(c, rq))
        return (struct usual_needs){.row = -1};
    return tables.usual[command_number(c)];
}

/* ---- finding keys and channels ---- */

static bool make_room(struct needs *n, size_t words)
{
    if (words > NEEDS_FEW && (n->words = calloc(words, sizeof *n->words)) == NULL)
        return false;
    n->rights.keys = n->rights.channels = n->words != NULL ? n->words : n->few;
    return true;
}

static void add(struct needs *n, uint32_t at, struct slice name, unsigned use)
{
    struct request_word *words = n->words != NULL ? n->words : n->few;

    words[n->rights.keys_len++] = (struct request_word){.word = at, .name = name, .use = use};
}

/* Returns the use of a key for SET and BITFIELD, where it depends on the arguments. The flags begin with
 * "RW", "OW" or "RO". */
static unsigned use_now(const struct command *c, const struct key_spec *spec, const struct request *rq)
{
    const char *flags = key_spec_flags(c->name, spec, rq->argv, rq->argc);

    return (flags[0] == 'R' ? KEY_READ : 0u) | (flags[1] == 'W' ? KEY_WRITE : 0u);
}

/* Returns how the request uses the key at argument `at`. If command_notes.def does not mention this key, but
 * the command's handler uses it, the strictest rights are needed. */
static unsigned use_at(const struct places *places, const struct command *c, const struct request *rq,
                       uint32_t at)
{
    unsigned use = c->flags & CMD_WRITE ? KEY_READ | KEY_WRITE : KEY_READ;
    bool found = false;

    if ((c->flags & CMD_MEMCACHED) &&
        /* its arguments have other positions than in redis, and memcached's set never returns the old
         * value */
        places->len > 0)
        return places->rows[0].varies ? KEY_WRITE : places->rows[0].use;
    if (c->flags & CMD_MEMCACHED)
        return use;
    for (unsigned i = 0; i < places->len; i++) {
        const struct place *p = &places->rows[i];
        int64_t first, last;

        key_spec_find(&p->spec, rq->argv, rq->argc, &first, &last);
        if (at < first || at > last || (at - first) % p->spec.step != 0)
            continue;
        use = (found ? use : 0) | (p->varies ? use_now(c, &p->spec, rq) : p->use);
        found = true;
    }
    return use;
}

static bool add_keys(struct needs *n, const struct command *c, const struct request *rq, int row)
{
    static const struct places none;
    const struct places *places = row >= 0 ? &tables.places[row] : &none;
    struct key_words keys = command_keys(c, rq);

    if (!make_room(n, keys_count(keys)))
        return false;
    for (uint32_t i = 0; i < keys_count(keys); i++) {
        uint32_t at = keys_word(keys, i);
        struct slice name = command_key(c, rq, at, n->decoded);

        if (name.data != NULL)
            add(n, at, name, use_at(places, c, rq, at));
    }
    return true;
}

/* Adds the channels of SUBSCRIBE, PUBLISH and similar commands. Unsubscribing is always allowed. */
static bool add_channels(struct needs *n, const struct command *c, const struct request *rq)
{
    bool publishes = strstr(c->name, "publish") != NULL, is_pattern = c->name[0] == 'p' && c->name[1] == 's';
    uint32_t last = publishes ? 1 : rq->argc - 1;

    if (strstr(c->name, "unsubscribe") != NULL)
        return true;
    if (!make_room(n, last))
        return false;
    for (uint32_t at = 1; at <= last && at < rq->argc; at++)
        add(n, at, rq->argv[at], 0);
    n->rights.channels_len = n->rights.keys_len;
    n->rights.keys_len = 0;
    for (uint32_t i = 0; i < n->rights.channels_len; i++)
        (n->words != NULL ? n->words : n->few)[i].is_pattern = is_pattern;
    return true;
}

/* Adds the names of INVALIDATE PREFIX and TAG. With PREFIX, a user may only drop keys that the user may also
 * write. A tag is treated like the name of a key. So if a client gives a tag to a key, all users who may
 * write a key with the tag's name may drop it. */
static bool add_groups(struct needs *n, const struct request *rq)
{
    if (!make_room(n, rq->argc))
        return false;
    for (uint32_t at = 2; at < rq->argc; at++) {
        add(n, at, rq->argv[at], KEY_WRITE);
        (n->words != NULL ? n->words : n->few)[at - 2].is_prefix = slice_is(rq->argv[1], "prefix");
    }
    return true;
}

/* ---- finding databases ---- */

/* If the word names no database, the handler refuses the request. */
static void add_named_database(struct request_rights *r, const struct request *rq, uint32_t at)
{
    int64_t db;

    if (at > 0 && at < rq->argc && slice_to_i64(rq->argv[at], &db) && db >= 0 && db < SELECTOR_DATABASES)
        r->databases[r->databases_len++] = (uint8_t)db;
}

/* A new connection is in database 0, so a user may send requests that use no data in any database. */
static void add_databases(struct request_rights *r, int db, int row, const struct command *c,
                          const struct request *rq)
{
    if (c->handler == cmd_flushall) {
        r->uses_all_databases = true;
    } else if (c->handler == cmd_select || c->handler == cmd_swapdb) {
        add_named_database(r, rq, 1);
        add_named_database(r, rq, 2);
    } else if (r->keys_len > 0 || (row >= 0 && (tables.rows[row].categories & tables.data_categories))) {
        r->databases[r->databases_len++] = (uint8_t)db;
        add_named_database(r, rq, c->database_with != NULL ? c->database_with(rq) : 0);
    }
}

bool needs_find(struct needs *n, int db, const struct command *c, const struct request *rq)
{
    int row = find_row(c, rq);
    bool ok;

    n->words = NULL; /* do not clear `few` and `decoded`, because they are large */
    n->rights = (struct request_rights){.command = c->flags & CMD_NO_AUTH ? -1 : row, .name = c->name};
    if (row >= 0)
        n->rights.name = tables.rows[row - (int)tables.rows[row].family].name;
    if (rq->argc > 1 && !(c->flags & CMD_MEMCACHED))
        n->rights.first_word = rq->argv[1];
    if (c->handler == cmd_nodes && slice_is(n->rights.first_word, "keys")) /* it shows the names of keys */
        n->rights.also = row_of_constant("hotkeys|get");
    if (c->asks == ASK_ALL_AGREED) {
        n->rights.also = tables.numbers[command_number(command_find(slice_of("invalidate")))];
        ok = add_groups(n, rq);
    } else {
        ok = c->flags & CMD_PUBSUB ? add_channels(n, c, rq) : add_keys(n, c, rq, row);
    }
    add_databases(&n->rights, db, row, c, rq);
    return ok;
}

void needs_free(struct needs *n)
{
    if (n->words != NULL)
        free(n->words);
    n->words = NULL;
}

const char *needs_name(const struct needs *n)
{
    return n->rights.command >= 0 ? tables.rows[n->rights.command].name : n->rights.name;
}
