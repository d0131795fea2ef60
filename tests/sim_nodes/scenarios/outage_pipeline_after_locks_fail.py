"""A request waits for a lock, and then finds that one of its nodes is mute. The rest of its pipeline does not wait for that
node all over again."""
from machine import sleep

SETUP = {"nodes": 5, "latency": 0.002, "options": {"near-copies": 0, "herd-protect": "no"}}


def play(s):
    s.until_voting()
    for k in 1, 2, 3, 4:
        near, far = s.key_of(k), s.key_of(5)
        reader, writer = s.client(k), s.client(k)
        assert reader("MSET", near, "v", far, "v") == "OK"
        sleep(0.1)
        with s.cut([k], [5]):
            writer.send(["MSET", near, "v", far, "v"])
            sleep(0.03)
            with s.within(0.44):
                assert {reply[0] for reply in reader.pipeline([["MGET", near, far]] * 8)} == {"v"}
        s.until_agreed()
