"""clients.py - the kinds of clients that a seed can choose."""
from accounts import Accounts
from admins import Admins
from bystanders import Bystanders
from copies import Copies
from counters import Counters
from crowds import Crowds
from deleters import Deleters
from durables import Durables
from errands import Errands
from fates import Fates
from giants import Giants
from groups import Groups
from herds import Herds
from impatient import Impatient
from jobs import Jobs
from key_scans import KeyScans
from last_copies import LastCopies
from locks import Locks
from news import News
from orders import Orders
from pipelines import Pipelines
from protection import Protection
from pushes import Pushes
from quitters import Quitters
from resting import Resting
from rules import Rules
from scans import Scans
from sentinels import Sentinels
from sessions import Sessions
from spans import Spans
from tracking import Tracking
from snapshots import Snapshots
from values import Values
from watches import Watches
from wholes import Wholes
from writes import Writes

WORKLOADS = {workload.NAME: workload for workload in (
    Values, Counters, Jobs, Tracking, Scans, Wholes, Fates, Resting, Herds, Watches, KeyScans, Rules, Errands,
    Groups, Giants, Quitters, News, Copies, Durables, Sessions, Locks, Protection, Bystanders, Writes, LastCopies, Sentinels,
    Pushes, Impatient, Snapshots, Deleters, Pipelines, Admins, Crowds, Accounts, Orders, Spans)}
# Only for the seeds about kept keys, or with an option or a step of their own
SPECIAL = ["durables", "sessions", "locks", "protection", "bystanders", "writes", "last_copies", "sentinels",
           "impatient", "snapshots", "deleters", "pipelines", "admins", "crowds", "accounts", "orders", "spans"]
