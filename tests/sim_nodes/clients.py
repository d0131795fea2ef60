"""clients.py - the kinds of clients that a seed can choose."""
from counters import Counters
from jobs import Jobs
from scans import Scans
from tracking import Tracking
from values import Values

WORKLOADS = {workload.NAME: workload for workload in (Values, Counters, Jobs, Tracking, Scans)}
