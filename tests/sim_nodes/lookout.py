"""lookout.py - notes when keys move between nodes, and gives more memory to a node that has no room for them."""
import math

import machine
from machine import now, sleep

LOOK = 0.25        # seconds between two looks
ROOM_LOOK = 1      # seconds between two looks for a lack of room
ROOM_WAIT_S = 3  # seconds for which keys wait for room before the operator helps


def watch(weather):
    if weather.plan.has_journal:
        return
    machine.Thread(lambda: watch_moves(weather.nodes, weather.moves)).start()
    if weather.plan.is_full and weather.plan.steps:
        machine.Thread(lambda: give_room(weather.nodes)).start()


def epochs_at_rest(nodes):
    """Returns the epoch of each node, or None if keys move."""
    every = {k: nodes.figures(k) for k in nodes.running()}
    is_at_rest = every and all(figures.get("state") == "ok" and figures["granules_moving"] == figures["granules_pulling"] == "0"
                               for figures in every.values())
    return {k: figures["epoch"] for k, figures in every.items()} if is_at_rest else None


def watch_moves(nodes, moves):
    """The last entry of `moves` has no end, because nobody knows yet what has happened since the last look."""
    before = None
    moves.append([0, math.inf])
    while True:
        begin, epochs = now(), epochs_at_rest(nodes)
        if epochs is not None and epochs == before:
            moves[-1][0] = begin
        elif epochs is not None:
            moves[-1][1] = now()
            moves.append([begin, math.inf])
        before = epochs
        sleep(LOOK)


def give_room(nodes):
    """Follows the advice of the log: raises maxmemory of a node at which keys have waited for room for a while."""
    seen, since = dict.fromkeys(nodes.places, 0), {}
    while True:
        sleep(ROOM_LOOK)
        for k in nodes.running():
            figures = nodes.figures(k)
            count = int(figures.get("handover_no_room", seen[k]))
            if count == seen[k] or figures["granules_moving"] == figures["granules_pulling"] == "0":
                since.pop(k, None)
            elif now() - since.setdefault(k, now()) >= ROOM_WAIT_S and (old := nodes.ask(k, "CONFIG", "GET", "maxmemory")):
                nodes.ask(k, "CONFIG", "SET", "maxmemory", int(old[1]) * 2)
            seen[k] = count
