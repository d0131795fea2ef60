"""lookout.py - notes when keys move between nodes, and when a full node drops keys that move to it."""
import math
import os
import re

import machine
from machine import now, sleep

LOOK = 0.25     # seconds between two looks
LOG_LIMIT = 1   # seconds for which a node may leave out further lines of the log
NO_ROOM = re.compile(rb"item_lost .*there is no memory for it")


def watch(weather):
    machine.Thread(lambda: watch_moves(weather.nodes, weather.moves)).start()
    if weather.plan.is_full:
        machine.Thread(lambda: watch_logs(weather.nodes, weather.losses)).start()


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


def watch_logs(nodes, losses):
    """KNOWN: a full node drops keys that move to it. This is excused only at the moments at which a node logs it."""
    read = dict.fromkeys(nodes.places, 0)
    while True:
        begin = now()
        sleep(LOOK)
        for k in nodes.places:
            if os.path.exists(nodes.log(k)):
                with open(nodes.log(k), "rb") as log:
                    log.seek(read[k])
                    if NO_ROOM.search(log.read()):
                        losses.append((begin, now() + LOG_LIMIT))
                    read[k] = log.tell()
