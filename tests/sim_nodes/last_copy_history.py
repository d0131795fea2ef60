"""last_copy_history.py - checks that each kept key that is lost while its process lives is in a file, and that the loss
was reported. Without a loss, there must be neither a report nor a file."""
import collections

from history import MISS, OK, Violation

# `reads` come after some faults. `holders` has for each key the nodes that had a copy before them, and `crashed` are the nodes
# whose memory is gone. `in_files` are the keys that were set aside with their last value. `signs` are those of SIGNS that
# have appeared. `is_pessimistic`: the keys have only the replicas of cache keys, so each failover is reported.
Incident = collections.namedtuple("Incident", "reads holders crashed in_files signs is_pessimistic", defaults=[False])
SIGNS = {"warning", "report"}


def check(incidents):
    found = []
    for reads, holders, crashed, in_files, signs, is_pessimistic in incidents:
        lost = [read for read in reads if read.outcome == MISS]
        found += [Violation(read.key, "the last copy of a kept key was destroyed", [read])
                  for read in lost if holders[read.key] - crashed and read.key not in in_files]
        if lost and signs != SIGNS:
            found.append(Violation(lost[0].key, "a loss of kept keys was not reported", lost[:1]))
        if all(read.outcome == OK for read in reads) and (signs or in_files) and not is_pessimistic:
            found.append(Violation(reads[0].key, "a loss was reported, but no key is lost", []))
    return found
