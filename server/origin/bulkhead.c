#include "server/origin/bulkhead.h"

#include "server/base/check.h"

void bulkhead_queue(struct bulkhead *b, struct in_line *one, bool patient)
{
    struct bulkhead_queue *line = patient ? &b->patient : &b->line;

    CHECK(one->line == NULL);
    *one = (struct in_line){.prev = line->last, .line = line};
    if (line->last != NULL)
        line->last->next = one;
    else
        line->first = one;
    line->last = one;
    line->waiting++;
}

void bulkhead_leave_line(struct in_line *one)
{
    struct bulkhead_queue *line = one->line;

    if (line == NULL)
        return;
    if (one->prev != NULL)
        one->prev->next = one->next;
    else
        line->first = one->next;
    if (one->next != NULL)
        one->next->prev = one->prev;
    else
        line->last = one->prev;
    one->line = NULL;
    line->waiting--;
}

struct in_line *bulkhead_next(struct bulkhead *b, bool patient)
{
    struct in_line *one = b->line.first;

    if (b->inside >= b->max)
        return NULL;
    if (patient && b->patient.first != NULL && (one == NULL || b->patient_next))
        one = b->patient.first;
    if (one == NULL)
        return NULL;
    b->patient_next = one->line == &b->line;
    bulkhead_leave_line(one);
    b->inside++;
    return one;
}

void bulkhead_done(struct bulkhead *b)
{
    CHECK(b->inside > 0);
    b->inside--;
}
