"""A giver and its heir are frozen, so the taker goes on without their lists, and dies. Its heir must not pull them."""
from scenarios.common import heirs

SETUP = {**heirs.SLOW_JOIN, "nodes": 5, "options": {**heirs.SLOW_JOIN["options"], **heirs.FIVE_VOTERS["options"]}}
SCHEDULES = 2


def play(s):
    keys = heirs.join_slowly(s, voters=5).at(6)
    giver = s.nodes.heir_of(s.nodes.heir_of(6))
    with s.frozen(giver, s.nodes.heir_of(giver)):
        s.until(lambda: s.nodes.ask(6, "DEL", *keys, patience=10) is not None, 90)
        s.nodes.kill(6)
    for k in s.nodes.running():
        s.until(lambda: s.nodes.ask(k, "CONFIG", "SET", "cluster-handover-rate", "64mb"))
    s.until_agreed()
    assert s.ask(1, "EXISTS", *keys) == 0
