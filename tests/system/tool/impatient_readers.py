"""impatient_readers.py MEMCACHED_PORT PORT... - at each node, readers of page:1 wait and then disconnect.

There are two for each PORT, and one for MEMCACHED_PORT. One more reader stays, and gets the value."""
import socket
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402
from lib.resp import encode  # noqa: E402
from lib.waiting import until  # noqa: E402

memcached_port, *ports = map(int, sys.argv[1:])
nodes = [Client(port) for port in ports]
hits = [f"other:{i}" for i in range(20)]  # so that MGET needs several nodes


def total(name):
    return sum(int(dict(pair.split("=") for pair in node.info("herd")["herd_rule0"].split(","))[name]) for node in nodes)


def waiting_reader(port, request):
    before = total("parked")
    reader = socket.create_connection(("127.0.0.1", port))
    reader.sendall(request)
    until("the reader waits", lambda: total("parked") > before)
    return reader


loader = Client(ports[0])
loader.pipeline([("SET", key, 1) for key in hits])
assert loader("GET", "page:1") is None
patient = waiting_reader(ports[0], encode("GET", "page:1"))
requests = [(port, encode(*words)) for port in ports for words in (["GET", "page:1"], ["MGET", "page:1", *hits])]
readers = [waiting_reader(port, request) for port, request in [*requests, (memcached_port, b"get page:1\r\n")]]
for node in nodes:  # when this is answered, the node has received all earlier news of the others
    node("MGET", *hits)
for count, reader in enumerate(readers, 1):
    reader.close()
    until(f"reader {count} is counted", lambda: total("disconnected") == count)
# A reader's own node counts it before the key's node has ended its wait.
until("only the patient reader waits", lambda: total("parked_now") == 1)
nodes[0]("SET", "page:1", "value")  # a writer's value needs no reload
assert b"value" in patient.recv(100)
