/* glob.c - compares names with patterns, without recursion.
 * At first, a star matches nothing. If the rest does not match, the last star takes one more byte, and the
 * comparison continues behind it. Earlier stars never have to be tried again, because the last star can also
 * take every byte that they could take. So the function needs at most |pattern| * |text| steps. The usual
 * recursion is exponential in the number of stars, so a client could block a worker with KEYS. */
#include "server/base/glob.h"

static uint8_t folded(uint8_t c, bool nocase)
{
    return nocase && c >= 'A' && c <= 'Z' ? (uint8_t)(c | 0x20) : c;
}

/* Reads one member of a set, and removes a backslash in front of it. *at must be inside of the pattern. */
static uint8_t set_member(struct slice pattern, size_t *at)
{
    if (pattern.data[*at] == '\\' && *at + 1 < pattern.len)
        ++*at;
    return pattern.data[(*at)++];
}

/* Returns true if the set matches `c`. *at must be behind the '['. Afterwards it is behind the ']', or at the
 * end of the pattern. */
static bool set_has(struct slice pattern, size_t *at, uint8_t c, bool nocase)
{
    bool negated = *at < pattern.len && pattern.data[*at] == '^';
    bool found = false;

    if (negated)
        ++*at;
    while (*at < pattern.len && pattern.data[*at] != ']') {
        bool escaped = pattern.data[*at] == '\\';
        uint8_t low = set_member(pattern, at), high = low;

        if (!escaped && *at + 1 < pattern.len && pattern.data[*at] == '-') {
            high = pattern.data[*at + 1];
            *at += 2;
        }
        low = folded(low, nocase);
        high = folded(high, nocase);
        if (low <= high ? low <= c && c <= high : high <= c && c <= low)
            found = true;
    }
    if (*at < pattern.len)
        ++*at;
    return found != negated;
}

/* Returns true if the element of the pattern at *at matches `c`, and moves *at behind it. The element must
 * not be a star. */
[[gnu::always_inline]] static inline bool element_takes(struct slice pattern, size_t *at, uint8_t c,
                                                        bool nocase)
{
    uint8_t want = pattern.data[(*at)++];

    c = folded(c, nocase);
    if (want == '?')
        return true;
    if (want == '[')
        return set_has(pattern, at, c, nocase);
    if (want == '\\' && *at < pattern.len)
        want = pattern.data[(*at)++];
    return folded(want, nocase) == c;
}

[[gnu::always_inline]] static inline bool matches(struct slice pattern, struct slice text, bool nocase)
{
    size_t p = 0, t = 0;
    /* the position behind the last star, and the end of the text that this star matches */
    size_t star_p = 0, star_t = 0;
    bool star = false;

    while (t < text.len) {
        if (p < pattern.len && pattern.data[p] == '*') {
            star = true;
            star_p = ++p;
            if (p == pattern.len)
                return true;
            star_t = t;
            continue;
        }
        if (p < pattern.len && element_takes(pattern, &p, text.data[t], nocase)) {
            t++;
            continue;
        }
        if (!star)
            return false;
        p = star_p;
        t = ++star_t;
    }
    while (p < pattern.len && pattern.data[p] == '*')
        p++;
    return p == pattern.len;
}

bool glob_matches(struct slice pattern, struct slice text)
{
    return matches(pattern, text, false);
}

bool glob_matches_nocase(struct slice pattern, struct slice text)
{
    return matches(pattern, text, true);
}
