"""As soon as SUBSCRIBE or UNSUBSCRIBE has its reply, all nodes count the change, in each form of request. The counts recover
after a partition, a crash and a restart."""
from admins import is_closed
from machine import sleep

SETUP = {"latency": 0.01, "workers": 2}
CALL = "return redis.call(unpack(ARGV))"


def expect(s, reply, *words):
    key = s.key_of(2)
    for k in 1, 3:
        assert s.ask(k, *words) == reply
        assert s.ask(k, "EVAL", CALL, 1, key, *words) == reply
        assert s.pipeline(k, [["MULTI"], ["GET", key], words, ["EXEC"]])[-1] == [None, reply]


def expect_soon(s, count):
    s.until(lambda: [s.ask(k, "PUBLISH", "late", "x") for k in (1, 2, 3)] == [count] * 3, 2)


def play(s):
    s.until_voting()
    subscribers, publisher = {k: s.client(k) for k in (1, 2, 3)}, s.client(1)
    for k, subscriber in subscribers.items():
        once = "once:%d" % k  # messages for the previous channel may still be on their way
        assert subscriber("SUBSCRIBE", once) == ["subscribe", once, 1]
        assert publisher("PUBLISH", once, "x") == 1
        assert subscriber.receive() == ["message", once, "x"]
        assert subscriber("UNSUBSCRIBE") == ["unsubscribe", once, 0]
        assert publisher("PUBLISH", once, "x") == 0
        with s.within(0.2):
            subscriber.pipeline([["SUBSCRIBE", "news"], ["PSUBSCRIBE", "n*"], *(["SSUBSCRIBE", n] for n in range(100))])
    expect(s, 6, "PUBLISH", "news", "x")
    expect(s, 3, "SPUBLISH", 99, "x")
    expect(s, ["news", 3, "none", 0], "PUBSUB", "NUMSUB", "news", "none")
    expect(s, ["news"], "PUBSUB", "CHANNELS")
    expect(s, 1, "PUBSUB", "NUMPAT")
    assert s.cluster_client(1)("PUBLISH", "news", "x") == 2

    with s.cut([3]):
        with s.within(0.3):
            assert publisher("PUBLISH", "news", "x") == 6
        s.until(lambda: [s.ask(k, "PUBLISH", "news", "x") for k in (1, 2, 3)] == [0] * 3)  # all have missed messages
        sleep(0.1)
        with s.within(0.5):
            subscribers = [s.client(k) for k in (1, 2, 3)]
            for subscriber in subscribers:
                subscriber.send(["SUBSCRIBE", "late"])
            assert [subscriber.receive() for subscriber in subscribers] == [["subscribe", "late", 1]] * 3
    s.until_agreed()
    sleep(1)  # a gap that is reported late may concern these subscribers, too
    expect_soon(s, sum(not is_closed(subscriber) for subscriber in subscribers))
    s.nodes.kill(2)
    s.start(2)
    s.until_agreed()
    expect_soon(s, 0)
    subscribers[0] = s.client(1)
    subscribers[0]("SUBSCRIBE", "late")
    expect_soon(s, 1)
