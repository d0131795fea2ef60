#include "server/command/stream/stream_refs.h"

bool stream_refs_read(struct slice word, enum stream_refs *refs)
{
    static const char *const words[] = {
        [REFS_KEEP] = "keepref", [REFS_DROP] = "delref", [REFS_ACKED] = "acked"};

    for (enum stream_refs r = REFS_KEEP; r <= REFS_ACKED && *refs == REFS_UNSAID; r++) {
        if (slice_is(word, words[r])) {
            *refs = r;
            return true;
        }
    }
    return false;
}

/* Returns true if a group has not read the entry yet, or if a consumer has not acknowledged it. */
static bool is_needed(uint8_t *image, struct stream_id id)
{
    for (const struct stream_group *g = NULL; (g = stream_group_next(image, g)) != NULL;) {
        if (stream_id_compare(id, stream_id_kept(g->last)) > 0 || stream_pending_find(image, g, id) != NULL)
            return true;
    }
    return false;
}

static void drop_pending(struct writing *w, struct stream_id id)
{
    for (const struct stream_group *g = NULL; (g = stream_group_next(w->image, g)) != NULL;)
        w->changed |= stream_drop_pending(w, stream_group_find(w->image, stream_group_name(g)), id);
}

bool stream_refs_let_go(struct writing *w, enum stream_refs refs, struct stream_id id)
{
    if (refs == REFS_DROP)
        drop_pending(w, id);
    return refs != REFS_ACKED || !is_needed(w->image, id);
}

/* ---- trimming ---- */

/* Returns the highest ID that all groups have read. */
static struct stream_id read_by_all(const uint8_t *image)
{
    struct stream_id least = STREAM_ID_MAX;

    for (const struct stream_group *g = NULL; (g = stream_group_next(image, g)) != NULL;) {
        if (stream_id_compare(stream_id_kept(g->last), least) < 0)
            least = stream_id_kept(g->last);
    }
    return least;
}

struct trimming {
    struct writing *w;
    enum stream_refs refs;
};

static bool may_go(void *context, struct stream_id id)
{
    const struct trimming *t = context;

    if (!stream_refs_let_go(t->w, t->refs, id))
        return false;
    STEP(t->w->steps, no_entry, id);
    return true;
}

uint64_t stream_refs_trim(struct writing *w, enum stream_refs refs, const struct stream_trim *trim)
{
    struct trimming t = {w, refs};
    uint64_t removed;

    if (refs <= REFS_KEEP) {
        if ((removed = stream_trim(w->image, trim)) > 0)
            STEP(w->steps, trimmed, w->image);
        return removed;
    }
    /* If a group lags behind, each XADD would otherwise look at all entries that it has not read. */
    removed = stream_trim_some(w->image, trim, refs == REFS_ACKED ? read_by_all(w->image) : STREAM_ID_MAX,
                               may_go, &t);
    if (removed > 0)
        STEP(w->steps, ids, w->image); /* unlike XDEL, trimming does not raise the highest deleted ID */
    return removed;
}
