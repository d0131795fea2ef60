"""news_history.py - checks what a subscriber gets: published messages, and keyspace events.

Each message has a number as its value. PUBLISH sends one to a channel, and SET causes an event. A `stay` is the time from
the reply to SUBSCRIBE until the connection ends, and its value is the list of the messages that have arrived.

(1) A message arrives at most once, and only if it was sent.
(2) It arrives if it was sent during the stay, unless a node may have been unreachable.
(3) The messages that one connection has published arrive in their order.
(4) PUBLISH counts each subscriber that must get the message, once the nodes have recovered from a fault."""
from history import OK, REFUSED, Violation
from job_history import is_upset

PUBLISH = "PUBLISH"
TRAVELS = 1  # seconds that a message or a subscription may need to reach all nodes
RECOVERS = 11  # seconds after which a node has checked that the others still have its counts


def check(sent, stay, upsets=()):
    """`sent` has an Operation for each message."""
    by_number, arrived, latest, found = {o.value: o for o in sent}, set(), {}, []
    brief = stay._replace(value="%d messages" % len(stay.value))
    for number in stay.value:
        o = by_number.get(number)
        if o is None or o.outcome == REFUSED:
            found.append(Violation(stay.key, "a message that nobody has sent", [stay._replace(value=number)]))
        elif number in arrived:
            found.append(Violation(stay.key, "a message arrived twice", [o, brief]))
        elif o.kind == PUBLISH:
            if (before := latest.get(o.connection, o)).begin > o.begin and not is_upset(upsets, o.begin, before.end + TRAVELS):
                found.append(Violation(stay.key, "messages of one sender changed their order", [o, before, brief]))
            latest[o.connection] = o
        arrived.add(number)
    due = [o for o in sent if o.outcome == OK and stay.begin + TRAVELS < o.begin and o.end + TRAVELS < stay.end]
    return found + [Violation(stay.key, "a message did not arrive", [o, brief]) for o in due
                    if o.value not in arrived and not is_upset(upsets, o.begin - TRAVELS, o.end + TRAVELS)]


def check_counts(published, stays, upsets=()):
    """The value of each Operation in `published` is its reply."""
    def due(o):
        return sum(stay.begin + TRAVELS < o.begin and o.end + TRAVELS < stay.end for stay in stays)
    return [Violation(o.key, "PUBLISH has not counted all %d subscribers" % due(o), [o]) for o in published
            if o.value < due(o) and not is_upset(upsets, o.begin - RECOVERS, o.end + TRAVELS)]
