#include "server/core/protection.h"

#include <string.h>

#include "server/base/lock.h"
#include "server/core/state.h"
#include "server/options/kept_keys.h"

static const struct {
    const char *word, *sentence;
} gaps[] = {
#define X(name, word, sentence) [GAP_##name] = {word, sentence},
    PROTECTION_GAPS(X)
#undef X
};

const char *protection_word(enum protection_gap gap)
{
    return gaps[gap].word;
}

const char *protection_sentence(enum protection_gap gap)
{
    return gaps[gap].sentence;
}

enum protection_gap protection_gap_of(const char *word)
{
    for (size_t i = 0; i < sizeof gaps / sizeof *gaps; i++) {
        if (strcmp(gaps[i].word, word) == 0)
            return (enum protection_gap)i;
    }
    return GAP_OTHER_NODE;
}

unsigned protection_max_wait_s(enum protection_gap gap, unsigned nodes, unsigned voters)
{
    enum { COPYING_S = 300, AGREEING_S = 15, SPARE_VOTER = 3 };

    if (gap == GAP_COPYING)
        return COPYING_S;
    if (gap == GAP_VOTERS)
        return nodes >= SPARE_VOTER && voters >= SPARE_VOTER ? AGREEING_S : 0;
    return (gap == GAP_RECOVERING || gap == GAP_NO_STANDBY) && nodes > 1 ? AGREEING_S : 0;
}

bool protection_is_wanted(struct server *server)
{
    if (server->standby == NULL)
        return false;
    LOCKED(&server->options_lock);
    return options_kept_keys(&server->options)[0] != '\0';
}
