"""disk.py - does to the files of a node what a power cut does. layer/wrap_disk.c has noted what was synced."""
import os
import pathlib
import random

FILES = ("journal.", "items.")  # the beginnings of the names that the node writes
BLOCK = 512
# For world.set_disk(): whether the disk is full, and the nanoseconds of a sync. -1: it hangs until the disk is repaired.
FAULTS = {"full": (1, 0), "slow": (0, 1_500_000_000), "stuck": (0, -1)}


def prepare(folder: str) -> None:
    os.makedirs(os.path.join(folder, "disk", "names"))


def own_files(folder: str) -> list[str]:
    return sorted(name for name in os.listdir(folder) if name.startswith(FILES))


def link_all(source: str, target: str) -> None:
    for name in own_files(target):
        os.remove(os.path.join(target, name))
    for name in own_files(source):
        os.link(os.path.join(source, name), os.path.join(target, name))


def lose_unsynced(path: str, note: str, rng: random.Random) -> None:
    """The kernel writes blocks in any order, so there may be a hole."""
    size = os.path.getsize(path)
    synced = min(size, os.path.getsize(note)) if os.path.exists(note) else 0
    with open(path, "r+b") as file:
        file.seek(synced)
        written = synced + len(file.read().rstrip(b"\0"))
        end = rng.choice([synced, synced, rng.randint(synced, written), written])
        file.truncate(end)
        if rng.random() < 0.5:
            hole = file.seek(rng.randint(synced, end))
            file.write(bytes(min(BLOCK, end - hole)))
    with open(note, "ab") as file:
        file.truncate(end)


def cut_power(folder: str, rng: random.Random) -> None:
    names = os.path.join(folder, "disk", "names")
    link_all(*rng.choice([(names, folder), (names, folder), (folder, names)]))
    for name in own_files(folder):
        path = os.path.join(folder, name)
        lose_unsynced(path, os.path.join(folder, "disk", str(os.stat(path).st_ino)), rng)


def lose_unsynced_votes(path: str, rng: random.Random) -> None:
    """A voter overwrites its file in place, so each block has the old or the new content. A removal may be undone."""
    file, note = pathlib.Path(path), pathlib.Path(path + ".synced")
    if not note.exists():
        file.unlink(missing_ok=True)
        return
    old, share = note.read_bytes(), rng.choice([0, 0.5])
    new = file.read_bytes() if file.exists() else old
    left = b"".join((new if rng.random() < share else old)[at:at + BLOCK] for at in range(0, len(old), BLOCK))
    file.write_bytes(left)
    note.write_bytes(left)
