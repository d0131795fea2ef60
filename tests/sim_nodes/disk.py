"""disk.py - does to the files of a node what a power cut does. layer/wrap_disk.c has noted what was synced."""
import os
import random

FILES = ("journal.", "items.")  # the beginnings of the names that the node writes
BLOCK = 512


def prepare(folder: str) -> None:
    os.makedirs(os.path.join(folder, "disk", "names"))


def own_files(folder: str) -> list[str]:
    return sorted(name for name in os.listdir(folder) if name.startswith(FILES))


def link_all(source: str, target: str) -> None:
    for name in own_files(target):
        os.remove(os.path.join(target, name))
    for name in own_files(source):
        os.link(os.path.join(source, name), os.path.join(target, name))


def lose_unsynced(path: str, note: str, dice: random.Random) -> None:
    """The kernel writes blocks in any order, so there may be a hole."""
    size = os.path.getsize(path)
    synced = min(size, os.path.getsize(note)) if os.path.exists(note) else 0
    with open(path, "r+b") as file:
        file.seek(synced)
        written = synced + len(file.read().rstrip(b"\0"))
        end = dice.choice([synced, synced, dice.randint(synced, written), written])
        file.truncate(end)
        if dice.random() < 0.5:
            hole = file.seek(dice.randint(synced, end))
            file.write(bytes(min(BLOCK, end - hole)))
    with open(note, "ab") as file:
        file.truncate(end)


def cut_power(folder: str, dice: random.Random) -> None:
    names = os.path.join(folder, "disk", "names")
    link_all(*dice.choice([(names, folder), (names, folder), (folder, names)]))
    for name in own_files(folder):
        path = os.path.join(folder, name)
        lose_unsynced(path, os.path.join(folder, "disk", str(os.stat(path).st_ino)), dice)
