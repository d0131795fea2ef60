/* fuzz_snapshot.c - the terms, stamps and redirects of snapshots, and the user of a transaction. */
#include "server/nodes/remote/snapshot/locate.h"
#include "server/nodes/remote/snapshot/snapshot_share.h"
#include "server/nodes/remote/transaction_frame.h"
#include "tests/fuzz/target.h"

static void check_terms(struct slice input)
{
    struct share_terms terms = {0}, again;
    struct share_part part;

    share_put_terms(&part, &terms);
    part.request.data = input;
    if (!share_read_terms(&part.request, &terms))
        return;
    share_put_terms(&part, &terms);
    HOLDS(share_read_terms(&part.request, &again) && again.is_check == terms.is_check &&
          again.token == terms.token);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct slice input = {in, len}, user = transaction_frame_user(input);
    struct redirected_key *table = NULL;
    struct share_stamp stamp;
    bool is_redirect = locate_learn(&table, input);

    locate_forget(&table);
    check_terms(input);
    if (share_read_stamp(input, &stamp))
        HOLDS(!is_redirect && stamp.now_ns >= 0 && stamp.changed_ns >= 0);
    HOLDS(user.len == 0 || (user.data >= in && user.data + user.len <= in + len));
    return 0;
}
