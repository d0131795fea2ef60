"""words.py - builds lists of keys and requests."""


def names(prefix, count):
    return [f"{prefix}:{number}" for number in range(count)]


def batches(items, size):
    return [items[at:at + size] for at in range(0, len(items), size)]


def gets(keys):
    return [["GET", key] for key in keys]


def sets(values):
    return [["SET", key, value, "EX", 3600] for key, value in values.items()]
