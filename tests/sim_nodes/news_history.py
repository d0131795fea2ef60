"""news_history.py - checks what a subscriber gets: published messages, and keyspace events.

Each message has a number as its value. PUBLISH sends one to a channel, and SET causes an event. A `stay` is the time from
the reply to SUBSCRIBE until the last sign of its connection, and its value is the list of the messages that have arrived.
Its outcome is REFUSED if the node has closed the connection.

(1) A message arrives at most once, and only if it was sent.
(2) It arrives if it was sent during the stay. A fault may delay it, but no later message of its publisher arrives without it.
(3) It arrives before all messages that were sent after its reply, and before the later ones of its publisher.
(4) Only a fault, a join or a stop may close the connection. If a fault hides the end of a stop, this happens later.
(5) PUBLISH counts each subscriber that must get the message, once the nodes have recovered from a fault."""
from history import OK, REFUSED, Violation
from job_history import is_upset

PUBLISH = "PUBLISH"
TRAVELS = 1  # seconds without a fault in which a message, a subscription or the news of a loss reaches all nodes
AWAITS_END = 13  # seconds for which a node waits for the last messages of one that has left: shutdown-timeout, and 3 more
RECOVERS = 11  # seconds after which a node has checked that the others still have its counts


def is_calm_once(faults, begin, end):
    return any(at + TRAVELS < end and not is_upset(faults, at, at + TRAVELS)
               for at in [begin] + [last for _, last in faults if last > begin])


def precedes(a, b):
    has_same_publisher = a.kind == b.kind == PUBLISH and a.connection == b.connection
    return a.outcome == OK and (a.end < b.begin or has_same_publisher and a.value < b.value)


def check(sent, stay, faults=(), moves=()):
    """`sent` has an Operation for each message, and each publisher sends rising numbers."""
    by_number, arrived, found = {o.value: o for o in sent}, {}, []
    brief = stay._replace(value="%d messages" % len(stay.value))
    youngest, last_of = None, {}  # of the messages that have arrived
    for number in stay.value:
        o = by_number.get(number)
        if o is None or o.outcome == REFUSED:
            found.append(Violation(stay.key, "a message that nobody has sent", [stay._replace(value=number)]))
            continue
        if number in arrived:
            found.append(Violation(stay.key, "a message arrived twice", [o, brief]))
        elif o.begin > stay.begin:
            found += [Violation(stay.key, "messages changed their order", [o, later, brief])
                      for later in {youngest, last_of.get(o.connection)} - {None} if precedes(o, later)][:1]
        arrived[number] = o
        youngest = o if youngest is None or o.begin > youngest.begin else youngest
        if o.kind == PUBLISH:
            last_of[o.connection] = o
    for o in sent:
        if o.outcome == OK and o.begin > stay.begin and o.value not in arrived:
            if is_calm_once(faults, o.end, stay.end) or o.kind == PUBLISH and last_of.get(o.connection, o).value > o.value:
                found.append(Violation(stay.key, "a message did not arrive", [o, brief]))
    unheard_stops = [(first, last + AWAITS_END) for first, last in faults if is_upset(moves, first, last)]
    if stay.outcome == REFUSED and not is_upset([*faults, *moves, *unheard_stops], stay.end - TRAVELS, stay.end + TRAVELS):
        found.append(Violation(stay.key, "a healthy subscriber was disconnected", [brief]))
    return found


def check_counts(published, stays, upsets=()):
    """The value of each Operation in `published` is its reply."""
    def due(o):
        return sum(stay.begin + TRAVELS < o.begin and o.end + TRAVELS < stay.end for stay in stays)
    return [Violation(o.key, "PUBLISH has not counted all %d subscribers" % due(o), [o]) for o in published
            if o.value < due(o) and not is_upset(upsets, o.begin - RECOVERS, o.end + TRAVELS)]
