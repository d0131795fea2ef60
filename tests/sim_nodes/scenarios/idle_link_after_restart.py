"""A node restarts before it is declared dead. Workers that have not needed it since then do not take it for unreachable."""
from machine import sleep
from scenarios.common import idle_links

SETUP = {**idle_links.SETUP, "latency": 0.002}


def play(s):
    s.until_voting()
    other = s.joint_node() % 3 + 1
    for pipeline in idle_links.PIPELINES:
        idle_links.send_to_each_worker(s, pipeline)
        s.nodes.kill(other)
        s.start(other)
        sleep(5)
        s.until_agreed()
        idle_links.send_to_each_worker(s, pipeline)
