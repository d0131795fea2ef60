#include "server/push/held_messages.h"

#include "server/base/check.h"
#include "server/options/event_classes.h"
#include "server/push/events.h"
#include "server/push/peer_streams.h"
#include "server/push/push.h"

/* In the buffer, the key or channel follows, and then the text. */
struct held {
    size_t name_len, text_len;
    const char *event; /* NULL for a published message, which has only `kind` */
    int class;
    uint8_t db;
    enum pubsub_kind kind;
};

/* The store's observer does not get the exec of the thread for every change. */
static thread_local struct out *buffer;

void held_messages_begin(struct out *empty)
{
    CHECK(buffer == NULL);
    buffer = empty;
}

static bool add(struct held held, struct slice name, struct slice text)
{
    if (buffer == NULL)
        return false;
    held.name_len = name.len;
    held.text_len = text.len;
    out_append(buffer, &held, sizeof held);
    out_append(buffer, name.data, name.len);
    out_append(buffer, text.data, text.len);
    return true;
}

bool held_messages_add_event(uint8_t db, struct slice key, int class, const char *event)
{
    return add((struct held){.event = event, .class = class, .db = db}, key, slice_of(""));
}

bool held_messages_add(enum pubsub_kind kind, struct slice channel, struct slice text)
{
    return add((struct held){.kind = kind}, channel, text);
}

/* Like the command, this sends the invalidations first. */
static void publish(struct worker *w, enum pubsub_kind kind, struct slice channel, struct slice text)
{
    push_flush(w);
    (void)pubsub_publish(w->server, kind, channel, text);
    if (w->server->peer_streams != NULL)
        peer_streams_add_message(w->server, kind, channel, text);
}

void held_messages_end(struct worker *w, bool is_undone)
{
    struct out *all = buffer;
    struct held held;

    buffer = NULL;
    for (size_t at = 0; at < out_pending(all); at += sizeof held + held.name_len + held.text_len) {
        struct slice name;

        memcpy(&held, all->data + at, sizeof held);
        name = (struct slice){all->data + at + sizeof held, held.name_len};
        if (is_undone && !(held.class & (EVENTS_EXPIRED | EVENTS_EVICTED)))
            continue;
        if (held.event != NULL)
            events_tell(w->server, held.db, name, held.class, held.event);
        else
            publish(w, held.kind, name, (struct slice){name.data + name.len, held.text_len});
    }
    out_free(all);
}
