#include "server/tool/import/verdict.h"

#include <string.h>

/* ---- events ---- */

static bool is_named(const char *event, const char *name)
{
    return strcmp(event, name) == 0;
}

static bool is_own(struct known_events *at, const char *event)
{
    uint8_t *own = is_named(event, "restore")  ? &at->own_restores
                   : is_named(event, "expire") ? &at->own_expires
                                               : NULL;

    if (own == NULL || *own == 0)
        return false;
    (*own)--;
    at->filled &= at->own_restores > 0;
    return true;
}

/* These are no changes by a client, or they come together with another event. */
static bool says_nothing(const char *event)
{
    return is_named(event, "hexpired") || is_named(event, "keymiss") || is_named(event, "new") ||
           is_named(event, "overwritten") || is_named(event, "type_changed");
}

/* After these events, the value does not depend on the one before. */
static bool replaces_value(const char *event)
{
    return is_named(event, "set") || is_named(event, "rename_to") || is_named(event, "copy_to") ||
           is_named(event, "move_to") || strstr(event, "store") != NULL; /* restore, sunionstore, ... */
}

enum heard verdict_hear(struct known_key *key, enum known_side side, const char *event)
{
    struct known_events *at = &key->at[side];
    bool is_delete = is_named(event, "del") || is_named(event, "rename_from") || is_named(event, "move_from");

    if (says_nothing(event) || is_own(at, event))
        return HEARD_NOTHING;
    if (!is_delete && !is_named(event, "expired") && !is_named(event, "evicted")) {
        at->written = true;
        at->deleted = at->evicted = false;
        if (side == KNOWN_HERE && replaces_value(event))
            key->lost = false;
        return HEARD_WRITE;
    }
    if (at->own_restores > 0) /* the key was gone before the import stored it */
        return is_delete && at->filled ? HEARD_TOO_LATE : HEARD_NOTHING;
    if (is_named(event, "evicted")) {
        at->evicted = true;
        key->lost |= side == KNOWN_HERE;
        return HEARD_NOTHING;
    }
    /* A client may have given the key so short a life that the import has never seen it. */
    at->deleted |= is_delete || at->written;
    return at->deleted ? HEARD_DELETE : HEARD_NOTHING;
}

/* ---- values ---- */

enum change { UNCHANGED, CHANGED, VANISHED /* missing, but not known to be deleted */ };

/* Returns true if a change at the node counts as that of a client, even if its event was missed. A node that
 * has restarted may have loaded old values from a file, which must not go to the source. */
static bool trusts_node(const struct known_key *key, const struct situation *s)
{
    return s->clients_moved && !s->restarted && !key->orphan;
}

static enum change change_at(enum known_side side, const struct known_key *key, const struct summary *is,
                             const struct situation *s)
{
    const struct known_events *at = &key->at[side];
    const struct summary *was = &key->was[side];
    bool missed = s->missed[side] && (side == KNOWN_SOURCE || trusts_node(key, s));

    if (is->digest == 0 && !key->copied)
        return side == KNOWN_SOURCE && at->deleted ? CHANGED : UNCHANGED;
    if (is->digest == 0 && summary_is_over(was, s->now))
        return UNCHANGED;
    if (is->digest == 0) /* a node that has restarted is empty, but its clients have deleted nothing */
        return at->deleted || (missed && side == KNOWN_SOURCE && !at->evicted) ? CHANGED : VANISHED;
    if (!summary_same_value(is, was, s->now) || (at->written && !key->copied))
        return CHANGED;
    /* Without an event, another time to live only means that clocks have drifted. */
    return (at->written || missed) && !summary_same(is, was, s->now) ? CHANGED : UNCHANGED;
}

/* The import's last write may have reached the node or not. Any third value there may be that of a client. */
static enum change change_since_unsure(const struct known_key *key, const struct summary is[KNOWN_SIDES],
                                       const struct situation *s)
{
    const struct summary *here = &is[KNOWN_HERE];

    if (summary_same_value(here, &key->was[KNOWN_HERE], s->now) ||
        summary_same_value(here, &is[KNOWN_SOURCE], s->now))
        return UNCHANGED;
    return (here->digest != 0 ? s->clients_moved : key->at[KNOWN_HERE].deleted) ? CHANGED : UNCHANGED;
}

static bool client_was_here(const struct known_key *key, const struct summary *is, const struct situation *s)
{
    const struct known_events *at = &key->at[KNOWN_HERE];

    if (at->written || at->deleted)
        return true;
    return s->missed[KNOWN_HERE] ? trusts_node(key, s) : is->has_groups && key->was[KNOWN_HERE].has_groups;
}

static enum verdict of_change_here(const struct known_key *key, const struct summary is[KNOWN_SIDES],
                                   const struct situation *s, enum change source)
{
    bool is_queue = is[KNOWN_SOURCE].is_queue || is[KNOWN_HERE].is_queue || key->was[KNOWN_SOURCE].is_queue;
    enum verdict clash = is_queue ? VERDICT_PART : VERDICT_OVERRULE;

    if (source == CHANGED)
        return clash;
    if (client_was_here(key, &is[KNOWN_HERE], s))
        return key->lost && is[KNOWN_SOURCE].digest != 0 ? VERDICT_HOLD : VERDICT_BACK;
    return s->missed[KNOWN_HERE] && is[KNOWN_SOURCE].digest != 0 ? clash : VERDICT_UNEXPLAINED;
}

/* The key is missing at this server, and the other one has the value that was last copied. */
static enum verdict of_vanished(enum known_side side, const struct known_key *key, const struct situation *s)
{
    if (key->at[!side].written) /* a client has stored the same value again */
        return side == KNOWN_HERE ? VERDICT_COPY : VERDICT_BACK;
    if (side == KNOWN_HERE && s->missed[KNOWN_HERE])
        return VERDICT_COPY;
    return key->at[side].evicted && !key->at[side].written ? VERDICT_LEAVE : VERDICT_UNEXPLAINED;
}

/* Other changes at both servers clash even if the results are equal: two clients may have incremented the
 * same number, or taken the same job. */
static bool both_deleted(const struct known_key *key, const struct summary is[KNOWN_SIDES])
{
    return is[KNOWN_SOURCE].digest == 0 && is[KNOWN_HERE].digest == 0 && !key->was[KNOWN_SOURCE].is_queue;
}

/* If workers of both servers have taken the last job, one of the events may still be on its way. */
static bool may_be_emptied_twice(const struct known_key *key, enum change source, enum change here)
{
    return key->was[KNOWN_SOURCE].is_queue && !key->parted &&
           ((source == VANISHED && !key->at[KNOWN_SOURCE].evicted) ||
            (here == VANISHED && !key->at[KNOWN_HERE].evicted));
}

enum verdict verdict_of(const struct known_key *key, const struct summary is[KNOWN_SIDES],
                        const struct situation *s)
{
    const struct known_events *at_source = &key->at[KNOWN_SOURCE];
    /* A write that may have failed is repeated. */
    enum change source = key->unsure ? CHANGED : change_at(KNOWN_SOURCE, key, &is[KNOWN_SOURCE], s);
    enum change here =
        key->unsure ? change_since_unsure(key, is, s) : change_at(KNOWN_HERE, key, &is[KNOWN_HERE], s);

    if (s->is_first_copy && !key->copied && source == CHANGED && here == UNCHANGED &&
        is[KNOWN_HERE].digest != 0 && !at_source->written && !at_source->deleted && !key->unsure)
        return VERDICT_KEEP;
    if (may_be_emptied_twice(key, source, here) && is[KNOWN_SOURCE].digest == 0 && is[KNOWN_HERE].digest == 0)
        return VERDICT_WAIT;
    if (summary_same(&is[KNOWN_SOURCE], &is[KNOWN_HERE], s->now) &&
        (key->parted || source != CHANGED || here != CHANGED || both_deleted(key, is)))
        return VERDICT_AGREE;
    if (key->parted)
        return VERDICT_LEAVE;
    if (here == CHANGED)
        return of_change_here(key, is, s, source);
    if (source == CHANGED)
        return VERDICT_COPY;
    if (source == VANISHED || here == VANISHED)
        return of_vanished(here == VANISHED ? KNOWN_HERE : KNOWN_SOURCE, key, s);
    return VERDICT_LEAVE;
}
