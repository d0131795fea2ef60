"""last_copies.py - a client that writes a kept key into each granule before the faults of loss_steps.py. Afterwards, it
looks for them in the cluster and in the files of the nodes."""
import binascii
import contextlib
import ctypes
import itertools
import pathlib
import re

import last_copy_history
from caller import Callers
from history import GET, MISS, OK, SET, Violation
from machine import sleep

KEEP = "last:*"
ATTEMPTS = 20
WARNING = re.compile(rb"warning event=kept_(?:keys_dropped|keys_lost|slots_lost)")


def slot_of(key):
    return binascii.crc_hqx(key.encode(), 0) % 16384


def key_in_each_granule():
    keys, names = {}, ("last:%d" % n for n in itertools.count())
    while len(keys) < 1024:
        key = next(names)
        keys.setdefault(slot_of(key) // 16, key)
    return list(keys.values())


def aside_files(nodes):
    return sorted(pathlib.Path(nodes.folder).glob("*.aside/*.corral"))


def records_in(file):
    """Returns the plain bytes of all frames (server/base/disk/frame_file.h)."""
    data, at, plain, stream = file.read_bytes(), 40, b"", b""
    while at < len(data):
        end = at + 32 + int.from_bytes(data[at + 8:at + 16], "little")
        if data[at + 7] & 128:
            stream += data[at + 32:end]
        else:
            plain += data[at + 32:end]
        at = end
    if not stream:
        return plain
    zstd, whole = ctypes.CDLL("libzstd.so.1"), stream + b"\1\0\0"  # an empty block ends the stream
    zstd.ZSTD_decompress.restype = zstd.ZSTD_decompressBound.restype = ctypes.c_ssize_t
    room = ctypes.create_string_buffer(zstd.ZSTD_decompressBound(whole, ctypes.c_size_t(len(whole))))
    size = zstd.ZSTD_decompress(room, ctypes.c_size_t(len(room)), whole, ctypes.c_size_t(len(whole)))
    assert size >= 0, "%s is damaged" % file
    return plain + room.raw[:size]


def count_warnings(nodes):
    return sum(len(WARNING.findall(log.read_bytes())) for log in pathlib.Path(nodes.folder).glob("log.*"))


def false_alarms(weather):
    """Returns complaints. It suits all seeds, because it needs no client."""
    files = aside_files(weather.nodes)
    # A node that stops during a fault cannot know whether the failover has succeeded, and says so.
    excused = sum("unconfirmed" in file.name for file in files) if weather.faulty else 0
    is_alarmed = max(count_warnings(weather.nodes), len(files)) > excused
    return ["a loss of kept keys was reported, but no step can have caused one"] * bool(is_alarmed and not weather.upsets)


class LastCopies(Callers):
    NAME = "last_copies"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.call, self.keys, self.incidents, self.old = self.caller(), key_in_each_granule(), [], []
        self.weather.last_copies.append(self)

    def send_all(self, kind, requests):
        """The connection may lead to a process that has ended."""
        for _ in range(ATTEMPTS):
            operations = [o for at in range(0, len(requests), 128)
                          for o in self.call.pipeline([(kind, words[1], [words]) for words in requests[at:at + 128]])]
            if all(o.outcome == OK for o in operations):
                return operations
            sleep(0.1)
        raise AssertionError("%s fails although the faults are over" % requests[0][0])

    def holders(self):
        nodes = self.weather.nodes
        copies = {k: {k, nodes.standby_of(k) if self.plan.keeps(self.keys[0]) else k} - {None} for k in nodes.running()}
        homes = {slot: nodes.node_at(node[0]) for first, last, node, *_ in nodes.ask(nodes.running()[0], "CLUSTER", "SLOTS")
                 for slot in range(first, last + 1, 16)}
        return {key: copies[homes[slot_of(key) // 16 * 16]] for key in self.keys}

    def is_pessimistic(self):
        """Returns true if a failover may save the keys although they are not kept. The nodes cannot know whether it has."""
        return self.plan.options.get("standby") == "yes" and not self.plan.keeps(self.keys[0])

    @contextlib.contextmanager
    def incident(self, crashed):
        """The caller adds nodes to the set `crashed`."""
        nodes, values = self.weather.nodes, {key: "<%s=%d>" % (key, len(self.incidents)) for key in self.keys}
        self.send_all(SET, [["SET", *pair] for pair in values.items()])
        holders, warnings = self.holders(), count_warnings(nodes)
        yield
        reads = [o._replace(outcome=OK if o.value else MISS) for o in self.send_all(GET, [["GET", key] for key in values])]
        self.old += [o for o in reads if o.value and o.value not in (values[o.key], values[o.key].encode())]
        written = b"".join(records_in(file) for file in aside_files(nodes))
        signs = {"warning"} if count_warnings(nodes) > warnings else set()
        signs |= {"report" for k in nodes.running() if nodes.fields(k, "persistence", "kept_").get("loss_reported") == "1"}
        in_files = {key for key, value in values.items() if value.encode() in written}
        self.incidents.append(last_copy_history.Incident(reads, holders, crashed, in_files, signs, self.is_pessimistic()))
        self.weather.say("  %d kept keys are lost, and %d are in %d files" % (
            sum(o.outcome == MISS for o in reads), len(in_files), len(aside_files(nodes))))
        for k in nodes.running():
            nodes.ask(k, "CORRAL", "LOSSES", "CLEAR")

    def wrong(self, upsets):
        return last_copy_history.check(self.incidents) + [Violation(o.key, "a value is old", [o]) for o in self.old]
