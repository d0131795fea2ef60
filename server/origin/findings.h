/* findings.h - what one request has found out about keys that have an origin, but are not in the store.
 *
 * A handler may treat such a key as missing only if the store or a finding says that the origin lacks it. Any
 * other miss means that the key has not been loaded, or has been removed again since. The findings last for
 * one execution of the request, so a request that has waited begins without any. */
#ifndef CORRAL_ORIGIN_FINDINGS_H
#define CORRAL_ORIGIN_FINDINGS_H

#include "server/origin/origins.h"

enum finding_kind {
    FINDING_NONE,
    FINDING_ABSENT,  /* the origin lacks the key, or the request itself has removed it */
    FINDING_VALUE,   /* a value that must not be stored, or an expired one in its grace */
    FINDING_WRITTEN, /* an earlier request of the transaction will write the key, so it is not loaded */
};

/* Begin with zeros. */
struct origin_findings {
    struct finding *table;
};
void findings_free(struct origin_findings *findings);

/* These functions replace an earlier finding. They return false if memory is short. */
bool findings_add(struct origin_findings *findings, const struct key *key, enum finding_kind kind);
/* Takes over the pin of value.blob, also if it fails. */
bool findings_add_value(struct origin_findings *findings, const struct key *key, struct origin_loaded value);
/* Adds the stale value of an open edit. */
bool findings_add_stale(struct origin_findings *findings, struct store_edit *edit);

/* `findings` may be NULL. For FINDING_VALUE, pins the value for the caller unless `value` is NULL. */
enum finding_kind findings_get(const struct origin_findings *findings, const struct key *key,
                               struct origin_loaded *value);

#endif
