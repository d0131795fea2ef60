"""clients.py - the kinds of clients that a seed can choose."""
from counters import Counters
from errands import Errands
from fates import Fates
from herds import Herds
from jobs import Jobs
from key_scans import KeyScans
from resting import Resting
from rules import Rules
from scans import Scans
from tracking import Tracking
from values import Values
from watches import Watches
from wholes import Wholes

WORKLOADS = {workload.NAME: workload for workload in (
    Values, Counters, Jobs, Tracking, Scans, Wholes, Fates, Resting, Herds, Watches, KeyScans, Rules, Errands)}
