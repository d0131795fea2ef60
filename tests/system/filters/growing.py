"""growing.py PORT - several clients add items to one small filter at once. All items that were added must be found."""

import sys
import threading
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

PORT, CLIENTS, ITEMS, BATCH = int(sys.argv[1]), 6, 6000, 20
wrong = []


def client(n):
    bloom, counts = f"bloom:{n % 2}", f"counts:{n % 2}"
    ask = Client(PORT).pipeline

    for start in range(0, ITEMS, BATCH):
        items = [f"{n}:{i}" for i in range(start, start + BATCH)]
        ask([("BF.ADD", bloom, i) for i in items] + [("QF.ADD", counts, i, "3") for i in items])
        for i, there in zip(items, ask([("BF.EXISTS", bloom, i) for i in items])):
            if there != 1:
                wrong.append(f"{bloom} lost {i}")
        for i, count in zip(items, ask([("QF.COUNT", counts, i) for i in items])):
            if count < 3:
                wrong.append(f"{counts} has {i} {count} times")
    everything = [f"{n}:{i}" for i in range(ITEMS)]
    for i, there in zip(everything, ask([("BF.EXISTS", bloom, i) for i in everything])):
        if there != 1:
            wrong.append(f"in the end {bloom} lacks {i}")
    for i, count in zip(everything, ask([("QF.COUNT", counts, i) for i in everything])):
        if count < 3:
            wrong.append(f"in the end {counts} has {i} {count} times")


def careful(n):
    try:
        client(n)
    except Exception as e:
        wrong.append(f"client {n}: {e!r}")


threads = [threading.Thread(target=careful, args=(n,)) for n in range(CLIENTS)]
for t in threads:
    t.start()
for t in threads:
    t.join()
print("\n".join(wrong[:20]))
sys.exit(1 if wrong else 0)
