"""bystander_history.py - checks that a node without a fault loses none of its own keys, whatever happens to the voters.

The judge knows only which nodes the seed has stopped or harmed, and what a client was told. No counter or state of a node
excuses a loss."""
import collections

from history import MISS, OK, Violation

# `writes` come before some faults, and `reads` after them. `homes` has for each key the nodes to which a cluster client
# would have sent it before each fault. `victims` are the nodes that have stopped or crashed. Those in `replaced` may have
# failed over to their standby, which saves their kept keys.
Incident = collections.namedtuple("Incident", "writes homes victims reads replaced")


def check(incidents, have_disks=True):
    """`have_disks` is false if the voters return without their votes. Keys may then be lost, but never be old."""
    found = []
    for writes, homes, victims, reads, replaced in incidents:
        for write, read in zip(writes, reads):
            if write.outcome != OK:
                continue
            excused = victims if ":kept:" in write.key else victims | replaced
            if read.outcome == OK and read.value != write.value:
                found.append(Violation(write.key, "a value is old after a crash of voters", [write, read]))
            elif read.outcome == MISS and have_disks and not homes[write.key] & excused:
                found.append(Violation(write.key, "a node without a fault lost a key", [write, read]))
    return found
