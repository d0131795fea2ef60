"""stores.py - the commands with which an application reads, stores and deletes a value."""
from typing import Any

from loop import Task
from wire import Link, resp


class Store:
    """GET, and SET with PX"""

    def __init__(self, nx: bool, delete_command: str) -> None:
        self.nx, self.delete_command = nx, delete_command

    def get(self, link: Link, key: str) -> Task[str | None]:
        return link.call(resp("GET", key))

    def put(self, link: Link, key: str, value: str, ttl_s: float) -> Task[Any]:
        return link.call(resp("SET", key, value, "PX", int(ttl_s * 1000), *["NX"] * self.nx))

    def delete(self, link: Link, key: str) -> Task[Any]:
        return link.call(resp(self.delete_command, key))


class SetThenExpire(Store):
    """GET, and SET followed by EXPIRE in a second round trip"""

    def put(self, link: Link, key: str, value: str, ttl_s: float) -> Task[Any]:
        if (yield from link.call(resp("SET", key, value, *["NX"] * self.nx))):
            yield from link.call(resp("EXPIRE", key, int(ttl_s)))


class Hash(Store):
    """HMGET, and a pipeline of HSET and EXPIRE"""
    command = "HSET"

    def get(self, link: Link, key: str) -> Task[str | None]:
        fields: list[str | None] = yield from link.call(resp("HMGET", key, "absexp", "sldexp", "data"))
        return fields[2]

    def put(self, link: Link, key: str, value: str, ttl_s: float) -> Task[Any]:
        expires_at = value.split()[1]
        return link.call(resp(self.command, key, "absexp", expires_at, "sldexp", -1, "data", value),
                         resp("EXPIRE", key, int(ttl_s)))


class DotNetHash(Hash):
    """like hash, but with HMSET and UNLINK, which .NET's IDistributedCache sends"""
    command = "HMSET"

    def __init__(self, nx: bool, delete_command: str) -> None:
        super().__init__(nx, "UNLINK" if delete_command == "DEL" else delete_command)


class DotNetBuffer(DotNetHash):
    """like dotnet, but a read is a pipeline of HMGET and HGET, which .NET's IBufferDistributedCache sends"""

    def get(self, link: Link, key: str) -> Task[str | None]:
        return link.call(resp("HMGET", key, "absexp", "sldexp"), resp("HGET", key, "data"))


class Memcached(Store):
    """get, set and delete of memcached's text protocol (Redis gets GET, SET and DEL)"""

    def get(self, link: Link, key: str) -> Task[str | None]:
        return link.call(f"get {key}\r\n".encode())

    def put(self, link: Link, key: str, value: str, ttl_s: float) -> Task[Any]:
        return link.call(f"{'add' if self.nx else 'set'} {key} 0 {int(ttl_s)} {len(value)}\r\n{value}\r\n".encode())

    def delete(self, link: Link, key: str) -> Task[Any]:
        return link.call(f"delete {key}\r\n".encode())


STORES: dict[str, type[Store]] = {"set": Store, "expire": SetThenExpire, "hash": Hash, "dotnet": DotNetHash,
                                  "dotnet-buffer": DotNetBuffer, "memcached": Memcached}
