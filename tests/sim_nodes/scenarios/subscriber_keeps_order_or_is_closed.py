"""A frozen node delays publishers once. Its subscribers then get all messages if these have one origin, and otherwise never
get them in a wrong order. Other subscribers, and those of a cluster that only grows and shrinks, stay connected."""
from machine import sleep
from workload import Gone

SETUP = {"workers": 2, "spares": 1, "latency": 0.001, "options": {"notify-keyspace-events": "K$"}}
SCHEDULES = 3


def subscriber(s, k, channel):
    client = s.client(k)
    assert client("SUBSCRIBE", channel) == ["subscribe", channel, 1]
    return client


def receive(client, count):
    texts = []
    try:
        while len(texts) < count:
            texts.append(int(client.receive()[2]))
    except Gone:
        assert client.file is None
    return texts


def play(s):
    s.until_voting()
    one, two = s.client(1), s.client(2)
    plain, mixed, healthy = subscriber(s, 3, "plain"), subscriber(s, 3, "mixed"), subscriber(s, 2, "mixed")
    with s.within(0.02):
        assert one.pipeline([["PUBLISH", "plain", n] for n in range(200)]) == [1] * 200
    assert receive(plain, 200) == [*range(200)]
    with s.frozen(3):
        with s.within(0.002):
            assert one("PUBLISH", "unheard", 0) == 0
        for client in one, two:
            with s.within(0.25):
                client("PUBLISH", "mixed", int(client is two))
        with s.within(0.1):
            for n in range(2, 10):
                (two if n % 2 else one)("PUBLISH", "mixed", n)
                one("PUBLISH", "plain", n)
    assert receive(plain, 8) == [*range(2, 10)]
    assert receive(healthy, 10) == [*range(10)]
    assert (numbers := receive(mixed, 10)) == sorted(numbers) and len(numbers) < 10

    s.until_agreed()
    key = s.key_of(1)
    events = subscriber(s, 2, "__keyspace@0__:" + key)
    one("SET", key, 1)
    assert events("PING") == ["message", "__keyspace@0__:" + key, "set"]
    s.start(4)
    s.until_agreed()
    s.ask(4, "PUBLISH", "plain", 10)
    s.stop(4)
    sleep(15)
    one("PUBLISH", "plain", 11)
    assert receive(plain, 2) == [10, 11]

    with s.cut([1]):
        one("PUBLISH", "plain", 12)
        s.nodes.kill(1)
        assert receive(plain, 1) == []
