"""The first request on a link that was idle for an hour is not refused as late (peer_clock.h)."""
import world
from machine import sleep
from scenarios.common import idle_links

SETUP = idle_links.SETUP


def send_twice(s, pipeline):
    idle_links.send_to_each_worker(s, pipeline)
    sleep(1)
    world.skip(world.ns(3600))
    sleep(3)
    s.until_agreed()
    idle_links.send_to_each_worker(s, pipeline)


def play(s):
    s.until_voting()
    subscriber = s.client(s.joint_node() % 3 + 1)
    subscriber("SUBSCRIBE", "news")
    sleep(1)
    send_twice(s, [["PUBLISH", "news", "text"]])
    for _ in range(2 * idle_links.WORKERS):
        assert subscriber.receive() == ["message", "news", "text"]
    for pipeline in idle_links.PIPELINES:
        send_twice(s, pipeline)
