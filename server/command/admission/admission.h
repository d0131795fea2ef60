/* admission.h - decides before the first write of a request whether memory is too full for it.
 *
 * This matters only if keys cannot be evicted. A request that stopped half way would lose data, for example a
 * job that a script has taken from its queue and cannot note anywhere. The rules follow those of redis, but
 * the memory beyond the limit is bounded (store/eviction/overdraft.h).
 *
 * (1) A single command that adds data (CMD_DENYOOM) is refused by the store if it does not fit.
 * (2) Other writes may use half of the overdraft, because consumers need them to free memory.
 * (3) A request with several writes is refused before its first change, or may use the whole overdraft.
 * (4) The more of the overdraft is in use, the fewer requests may begin. So each one finds enough to finish,
 *     and producers cannot use up the part that consumers need. */
#ifndef CORRAL_ADMISSION_H
#define CORRAL_ADMISSION_H

#include "server/core/command.h"
#include "server/store/eviction/overdraft.h"

struct transaction;

/* Calls the handler of a single command, with the overdraft of rule 2 if that applies. */
void admission_call(struct exec *x, const struct command *command, struct request *rq);

/* For SMOVE: returns true if it may begin. Otherwise, replies with an error. */
bool admit_move(struct exec *x, const struct request *rq);
/* For MSET and MSETEX: returns true if all values fit. Otherwise, replies with an error. */
bool admit_values(struct exec *x, const struct request *rq, struct key_words keys);
/* Returns true if one of these keys is too long, alone or with its value. */
bool admission_is_too_long(const struct exec *x, const struct request *rq, struct key_words keys);
/* Returns true if the values are so large that the overdraft would not suffice if other workers took their
 * room after admit_values(). The request must then run alone. */
bool admission_needs_to_be_alone(const struct exec *x, const struct request *rq);

/* Returns false if the request needs no overdraft for the keys that it names, because they can be evicted. */
bool admission_may_overdraw(struct exec *x, const struct command *command, const struct request *rq);
/* Returns how many workers may execute such atomic requests at once, so that each one finds enough memory to
 * finish. The request must use only the keys that it names. */
unsigned admission_concurrency(struct exec *x, const struct command *command, const struct request *rq);
/* Returns true if the transaction may begin. If it is split between nodes, only this node's share counts. */
bool admit_transaction(struct exec *x, const struct transaction *t);

/* What a write does to the memory of one key. */
struct key_growth {
    bool adds;      /* the command adds data, so it needs room */
    bool replaces;  /* it frees the old value */
    uint32_t bytes; /* an estimate, without the bytes that it copies from other keys */
};
struct planned_write {
    uint8_t db;
    struct slice name;
    struct key_growth growth;
};

/* Returns the growth of the request's key with this number. */
struct key_growth admission_growth(const struct command *command, const struct request *rq, uint32_t n);
/* Returns true if all these writes fit. A node asks this when it locks its keys of a request for several
 * nodes. */
bool admit_writes(struct exec *x, const struct planned_write *writes, size_t len);
/* Returns true if the current request was admitted in this way. It may then use the whole overdraft. */
bool admission_is_granted(const struct exec *x);

/* A script or transaction whose writes are executed one after another. */
struct admission {
    bool begun;           /* it has written something, so it must finish */
    bool allows_oom;      /* a script with the flag allow-oom */
    enum store_room room; /* for the keys that a script has declared */
    /* of the current step */
    enum overdraft outside;
    uint64_t changes;
};

/* Prepares the admission of a script. Returns false if memory is full for its keys. */
bool admission_begin_script(struct exec *x, struct admission *a, const struct request *rq, uint32_t keys);
/* Returns true if the script may execute this command. */
bool admit_call(struct exec *x, struct admission *a, const struct command *command, const struct request *rq);
/* Call these around each command of a script or transaction. */
void admission_step_begin(struct exec *x, struct admission *a);
void admission_step_end(struct exec *x, struct admission *a, const struct command *command);

#endif
