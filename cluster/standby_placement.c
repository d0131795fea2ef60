#include "cluster/standby_placement.h"

#include <string.h>

static bool takes_keys(const struct view_member *m)
{
    return m->state == VIEW_ACTIVE && m->weight > 0;
}

/* Returns the zone that follows in the order of the names, or the same one if there is no other. */
static const char *next_zone(const struct view *view, const char *zone)
{
    const char *first = NULL, *next = NULL;

    for (const struct view_member *m = view->members; m < view->members + view->member_count; m++) {
        if (!takes_keys(m))
            continue;
        if (first == NULL || strcmp(m->zone, first) < 0)
            first = m->zone;
        if (strcmp(m->zone, zone) > 0 && (next == NULL || strcmp(m->zone, next) < 0))
            next = m->zone;
    }
    return next != NULL ? next : first != NULL ? first : zone;
}

static bool is_in(const struct view_member *m, const char *zone)
{
    return takes_keys(m) && strcmp(m->zone, zone) == 0;
}

/* Returns how many of the first members are in this zone. */
static size_t count_in(const struct view *view, size_t first, const char *zone)
{
    size_t count = 0;

    for (size_t i = 0; i < first; i++)
        count += is_in(&view->members[i], zone);
    return count;
}

/* Returns the member at which the search for a standby begins. */
static size_t usual_standby(const struct view *view, uint16_t holder)
{
    const char *zone = view->members[holder].zone, *next = next_zone(view, zone);
    size_t rank, i = 0;

    if (strcmp(zone, next) == 0)
        return holder + 1u;
    rank = count_in(view, holder, zone) % count_in(view, view->member_count, next);
    while (!is_in(&view->members[i], next) || rank-- > 0)
        i++;
    return i;
}

uint16_t view_standby(const struct view *view, uint16_t holder, bool (*is_able)(void *arg, uint16_t member),
                      void *arg)
{
    size_t first = usual_standby(view, holder);
    uint16_t near = NOBODY;

    for (size_t n = 0; n < view->member_count; n++) {
        uint16_t i = (uint16_t)((first + n) % view->member_count);
        bool is_near = strcmp(view->members[i].zone, view->members[holder].zone) == 0;

        if (i == holder || !takes_keys(&view->members[i]) || (is_near && near != NOBODY) || !is_able(arg, i))
            continue;
        if (!is_near)
            return i;
        near = i;
    }
    return near;
}
