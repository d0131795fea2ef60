"""All nodes freeze. Clients time out, and send further requests on new connections: first fills, and later deletes.
When the nodes wake up, the fills have to wait for the serving leases, and the deletes must not overtake them."""
from machine import sleep

KEYS = ["key:%d" % n for n in range(120)]
SCHEDULES = 2


def play(s):
    s.until_voting()
    with s.frozen(1, 2, 3):
        for request in "set %s 0 0 3\r\nold", "delete %s":
            for n, key in enumerate(KEYS):
                client = s.memcached_client(1 + n % 3)
                client.write(request % key)
                client.close()
            sleep(1.5)
    s.until_agreed()
    sleep(1)
    assert s.read(1, KEYS).count("old") == 0
