#include "server/client/protection.h"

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
