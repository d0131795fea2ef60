#include "server/push/events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/core/changes.h"
#include "server/core/state.h"
#include "server/options/event_classes.h"
#include "server/push/event_interest.h"
#include "server/push/held_messages.h"
#include "server/push/pubsub.h"
#include "server/store/prompt_expiry.h"

enum { HEAD_MAX = 24 }; /* "__keyspace@255__:" */

static int classes_of(struct server *server)
{
    return option_live(&server->options, notify_keyspace_events);
}

void events_apply(struct server *server)
{
    bool wanted = (classes_of(server) & (EVENTS_BY_KEY | EVENTS_BY_NAME)) != 0;
    bool was = (atomic_load(&server->modes) & SERVER_EVENTS) != 0;

    store_set_prompt_expiry(server->store, wanted && (classes_of(server) & EVENTS_EXPIRED) != 0);
    if (wanted && !was) {
        /* Set this first, so that each change belongs to a command. */
        atomic_fetch_or(&server->modes, SERVER_EVENTS);
        changes_want(server, CHANGES_EVENTS);
    } else if (!wanted && was) {
        changes_unwant(server, CHANGES_EVENTS);
        atomic_fetch_and(&server->modes, ~(unsigned)SERVER_EVENTS);
    }
}

void events_set_classes(struct server *server, int classes)
{
    char text[EVENT_CLASSES_TEXT];
    struct option_error err;

    event_classes_print(classes, text);
    if (options_change(&server->options, "notify-keyspace-events", text, &err) != OPTION_OK)
        return;
    events_apply(server);
    log_event(LOG_LEVEL_NOTICE, "config_set", "option=notify-keyspace-events value=\"%s\" by=another-node",
              text);
}

/* ---- publishing ---- */

/* Returns the number that clients use for a database of the store. */
static int client_db(struct server *server, uint8_t db)
{
    int i = 0;

    while (i < server->options.databases - 1 && server_db(server, i) != db)
        i++;
    return i;
}

/* Returns true if the event is also sent to other nodes. */
static bool publish(struct server *server, const char *kind, int db, struct slice name, struct slice payload)
{
    uint8_t channel[HEAD_MAX + STORE_KEY_MAX];
    int head = snprintf((char *)channel, HEAD_MAX, "__%s@%d__:", kind, db);

    if (name.len > 0)
        memcpy(channel + head, name.data, name.len);
    pubsub_publish(server, PUBSUB_CHANNEL, (struct slice){channel, (size_t)head + name.len}, payload);
    return event_interest_look(server, (struct slice){channel, (size_t)head + name.len}, payload);
}

void events_tell(struct server *server, uint8_t db, struct slice key, int class, const char *event)
{
    int classes = classes_of(server);
    bool is_sent = false;

    if ((classes & class) == 0)
        return;
    event_interest_note_event(server);
    if ((pubsub_clients(server->pubsub) == 0 && !event_interest_some(server)) ||
        held_messages_add_event(db, key, class, event))
        return;
    if (classes & EVENTS_BY_KEY)
        is_sent = publish(server, "keyspace", client_db(server, db), key, slice_of(event));
    if (classes & EVENTS_BY_NAME)
        is_sent |= publish(server, "keyevent", client_db(server, db), slice_of(event), key);
    if (is_sent)
        receipts_note_key(post_me(), key);
}

/* ---- names of events ---- */

static int class_of(const struct command *command)
{
    static const struct {
        const char *group;
        int class;
    } classes[] = {{"generic", EVENTS_GENERIC}, {"hash", EVENTS_HASH}, {"set", EVENTS_SET},
                   {"sorted-set", EVENTS_ZSET}, {"list", EVENTS_LIST}, {"geo", EVENTS_ZSET},
                   {"stream", EVENTS_STREAM},   {"bf", EVENTS_MODULE}, {"qf", EVENTS_MODULE}};

    for (size_t i = 0; command->group != NULL && i < sizeof classes / sizeof *classes; i++)
        if (strcmp(command->group, classes[i].group) == 0)
            return classes[i].class;
    return EVENTS_STRING; /* also for memcached commands */
}

static void tell_command_event(struct server *server, const struct command *command, uint8_t db,
                               struct slice key)
{
    events_tell(server, db, key, class_of(command), command->event != NULL ? command->event : command->name);
}

/* Publishes the events of a command that has written a key. */
static void tell_written(struct server *server, const struct command *command, uint8_t db, struct slice key,
                         struct store_change change)
{
    if (change.is_new)
        events_tell(server, db, key, EVENTS_NEW, "new");
    if (!change.only_time)
        tell_command_event(server, command, db, key);
    if (change.has_time)
        events_tell(server, db, key, EVENTS_GENERIC, "expire");
    else if (change.only_time)
        events_tell(server, db, key, EVENTS_GENERIC, "persist");
}

/* If a command for collections removes the last member, the key is removed, too. Then both events are
 * published. */
static void tell_removed(struct server *server, const struct command *command, uint8_t db, struct slice key)
{
    if (command->event_removed == NULL &&
        (class_of(command) & (EVENTS_HASH | EVENTS_SET | EVENTS_ZSET | EVENTS_LIST)))
        tell_command_event(server, command, db, key);
    events_tell(server, db, key, EVENTS_GENERIC,
                command->event_removed != NULL ? command->event_removed : "del");
}

void events_changed(struct server *server, struct exec *by, uint8_t db, struct slice name,
                    struct store_change change)
{
    const struct command *command = by != NULL ? by->running : NULL;

    switch (change.kind) {
    case CHANGE_EXPIRED: events_tell(server, db, name, EVENTS_EXPIRED, "expired"); return;
    case CHANGE_EVICTED: events_tell(server, db, name, EVENTS_EVICTED, "evicted"); return;
    case CHANGE_DROPPED: return; /* like a flush, this is not reported for each key */
    case CHANGE_REMOVED:
        if (command != NULL)
            tell_removed(server, command, db, name);
        return;
    case CHANGE_WRITTEN:
        if (command != NULL)
            tell_written(server, command, db, name, change);
        return;
    }
}

void events_dropped(struct exec *x, bool is_tag, struct slice group)
{
    const char *client = x->session->name != NULL ? x->session->name : "";
    int classes = classes_of(x->server);
    size_t head = strlen(client) + 1;
    uint8_t *message;

    if (!(classes & EVENTS_BY_NAME) || !(classes & EVENTS_GENERIC) ||
        (message = malloc(head + group.len)) == NULL)
        return;
    memcpy(message, client, head);
    message[head - 1] = ' ';
    if (group.len > 0)
        memcpy(message + head, group.data, group.len);
    if (publish(x->server, "corral", client_db(x->server, x->db),
                slice_of(is_tag ? "invalidate-tag" : "invalidate-prefix"),
                (struct slice){message, head + group.len}))
        receipts_await_batch(x->worker);
    free(message);
}

/* ---- misses ---- */

static bool is_there(struct exec *x, const struct key *key)
{
    struct store_edit edit;
    bool there;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    there = edit.found && state_exists(edit.state);
    store_edit_end(&edit);
    return there;
}

void events_missed(struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_words words;

    if (!(classes_of(x->server) & EVENTS_MISS) || !(command->flags & (CMD_READONLY | CMD_SHOWS)) ||
        !command_arity_ok(command->arity, rq->argc))
        return;
    words = command_keys(command, rq);
    for (uint32_t i = 0; i < keys_count(words); i++) {
        uint8_t room[COMMAND_KEY_ROOM];
        struct slice name = command_key(command, rq, words.first + i * words.step, room);
        struct key key;

        if (name.data == NULL || name.len > STORE_KEY_MAX)
            continue;
        key = store_key_in(x->store, x->db, name);
        if (!is_there(x, &key))
            events_tell(x->server, x->db, name, EVENTS_MISS, "keymiss");
    }
}
