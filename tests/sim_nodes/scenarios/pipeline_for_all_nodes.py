"""A pipeline of requests for all nodes waits once for a node that cannot be reached. The next one gets the whole time."""
from machine import now, sleep


def play(s):
    s.until_voting()
    client, key = s.client(1), s.key_of(1)
    assert client("DBSIZE") == 0
    sleep(0.01)  # an answer in the millisecond of the next request would count as a sign of life
    with s.cut([1], [3]):
        for _ in range(2):
            began = now()
            client.send(*[["DBSIZE"], ["KEYS", "*"], ["INCR", key]] * 6)
            replies = [str(client.reply())[:12] for _ in range(18)]
            assert replies[::3] + replies[1::3] == ["-CLUSTERDOWN"] * 12 and all(map(str.isdigit, replies[2::3])), replies
            assert 1.9 < now() - began < 3.1, now() - began
    s.until(lambda: s.nodes.ask(1, "DBSIZE") == 1, look=0.1)
