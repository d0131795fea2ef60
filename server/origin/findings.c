#include "server/origin/findings.h"

#include <stdlib.h>

#include "server/base/table.h"

struct finding {
    UT_hash_handle hh;
    struct finding_id {
        uint64_t hash, db;
    } id;
    enum finding_kind kind;
    struct origin_loaded value;
};

void findings_free(struct origin_findings *findings)
{
    struct finding *f = findings->table, *next;

    HASH_CLEAR(hh, findings->table);
    for (; f != NULL; f = next) {
        next = f->hh.next;
        blob_unpin(&f->value.blob);
        free(f);
    }
}

static struct finding *find(const struct origin_findings *findings, const struct key *key)
{
    struct finding_id id = {key->hash, key->db};
    struct finding *f = NULL;

    HASH_FIND(hh, findings->table, &id, sizeof id, f);
    return f;
}

/* Returns a finding without a value, or NULL if memory is short. */
static struct finding *replace(struct origin_findings *findings, const struct key *key,
                               enum finding_kind kind)
{
    struct finding *f = find(findings, key);

    if (f == NULL) {
        if ((f = calloc(1, sizeof *f)) == NULL)
            return NULL;
        f->id = (struct finding_id){key->hash, key->db};
        HASH_ADD(hh, findings->table, id, sizeof f->id, f);
        if (f->hh.tbl == NULL) {
            free(f);
            return NULL;
        }
    }
    blob_unpin(&f->value.blob);
    f->kind = kind;
    return f;
}

bool findings_add(struct origin_findings *findings, const struct key *key, enum finding_kind kind)
{
    return replace(findings, key, kind) != NULL;
}

bool findings_add_value(struct origin_findings *findings, const struct key *key, struct origin_loaded value)
{
    struct finding *f = replace(findings, key, FINDING_VALUE);

    if (f == NULL) {
        blob_unpin(&value.blob);
        return false;
    }
    f->value = value;
    return true;
}

bool findings_add_stale(struct origin_findings *findings, struct store_edit *edit)
{
    struct origin_loaded stale = {.blob = edit->blob, .value = store_edit_value(edit), .flags = edit->flags};

    if (stale.blob != NULL) {
        blob_pin(stale.blob);
        return findings_add_value(findings, &edit->key, stale);
    }
    if ((stale.blob = blob_new(stale.value.len)) == NULL)
        return false;
    if (stale.value.len > 0)
        memcpy(stale.blob->data, stale.value.data, stale.value.len);
    stale.value.data = stale.blob->data;
    return findings_add_value(findings, &edit->key, stale);
}

enum finding_kind findings_get(const struct origin_findings *findings, const struct key *key,
                               struct origin_loaded *value)
{
    const struct finding *f = findings != NULL ? find(findings, key) : NULL;

    if (f == NULL)
        return FINDING_NONE;
    if (f->kind == FINDING_VALUE && value != NULL) {
        blob_pin(f->value.blob);
        *value = f->value;
    }
    return f->kind;
}
