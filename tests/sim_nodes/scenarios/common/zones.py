"""zones.py - for scenarios about the zones of the voters."""
import re

from machine import sleep


def start(s, zones):
    """Starts the spare nodes in these zones. The first nodes are all in zone0."""
    for k, zone in zip(s.nodes.places[s.weather.plan.nodes:], zones):
        s.start(k, {"zone": zone})
    s.until_agreed()


def voters(s):
    figures = s.nodes.figures(s.nodes.serving()[-1])
    lines = [line for name, line in figures.items() if re.fullmatch(r"seat\d", name)]
    return {s.nodes.node_at(re.search("addr=([^,]+)", line)[1]) for line in lines}


def advice(s):
    return s.nodes.figures(1).get("zone_advice", "")


def restart(s, k):
    s.stop(k)
    s.start(k)
    s.until_voting()
    sleep(3)  # until it is ready to vote
