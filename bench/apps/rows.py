"""rows.py - the sites, and what is measured with each."""
from dataclasses import dataclass, replace
from pathlib import Path

from workload import Workload, burst, edit, expiry, late_commit, new, not_found, race, slow

SOURCES = Path(__file__).resolve().parent / "sites"


@dataclass(frozen=True)
class Site:
    name: str
    framework: str  # as in the manual's table of recipes
    source: str
    protocol: str = "redis"
    threads: int = 1  # in each worker of Gunicorn
    needs_hook: bool = False  # its readers share a connection, and it cannot call cached()
    build: str = ""  # the file that runs, if it is not the source


@dataclass(frozen=True)
class Row:
    site: Site
    workload: Workload
    view: str = "read"
    can_wait: bool = True  # If not, a rule alone need not save queries, but it must still do no harm.

    @property
    def section(self) -> str:
        """Is a part of the keys, so that the nodes meet a new kind of key in each row."""
        return self.workload.__name__ + ("" if self.view == "read" else "-" + self.view)

    @property
    def name(self) -> str:
        return f"{self.site.name}/{self.section}"

    @property
    def queries_max(self) -> int:
        return 1 if self.workload is burst else 2


DJANGO = Site("django", "Django", "django_site.py")
DJANGO_MEMCACHED = Site("django-memcached", "Django", "django_site.py", protocol="memcached")
RAILS = Site("rails", "Rails", "rails_site.rb")
LARAVEL = Site("laravel", "Laravel", "laravel_site.php")
SYMFONY = Site("symfony", "Symfony", "symfony_site.php")
FLASK = Site("flask", "Flask, dogpile.cache", "flask_site.py")
FLASK_THREADS = Site("flask-threads", "Flask, dogpile.cache", "flask_site.py", threads=16)
NODE = Site("node", "Node.js, Keyv", "node_site.mjs")
HOOKED = "NestJS, Apollo Server, Nitro, BentoCache"
NEST = Site("nest", HOOKED, "nest_site.mjs", needs_hook=True)
APOLLO = Site("apollo", HOOKED, "apollo_site.mjs", needs_hook=True)
NITRO = Site("nitro", HOOKED, "nitro_site.mjs", needs_hook=True, build="nitro/server/index.mjs")
BENTO = Site("bento", HOOKED, "bento_site.mjs", needs_hook=True)


def usual_rows(site: Site) -> list[Row]:
    return [Row(site, burst), Row(site, expiry), Row(site, edit), Row(site, race)]


def hook_rows(site: Site) -> list[Row]:
    return [replace(row, can_wait=False) for row in [Row(site, new), *usual_rows(site)]]


ROWS = [
    *usual_rows(DJANGO),
    Row(DJANGO, late_commit, "get_and_set"),
    Row(DJANGO, burst, "whole_page"),
    Row(DJANGO, expiry, "whole_page"),
    Row(DJANGO, not_found, "whole_page"),
    Row(DJANGO_MEMCACHED, burst),
    Row(DJANGO_MEMCACHED, late_commit, "get_and_set"),
    *usual_rows(RAILS),
    Row(RAILS, late_commit),
    Row(RAILS, edit, "fragment"),
    Row(RAILS, edit, "versioned_fragment", can_wait=False),  # the server sees a hit
    Row(RAILS, slow, can_wait=False),
    *usual_rows(LARAVEL),
    Row(LARAVEL, new),
    *usual_rows(SYMFONY),
    Row(SYMFONY, edit, "read_with_lock"),
    Row(SYMFONY, expiry, "has_and_get", can_wait=False),  # EXISTS never waits
    *usual_rows(FLASK),
    Row(FLASK_THREADS, edit),
    Row(NODE, expiry),
    Row(NODE, edit, can_wait=False),  # the readers share a connection
    Row(NODE, race, can_wait=False),
    Row(NODE, burst, "cached"),
    Row(NODE, edit, "cached"),
    *hook_rows(NEST),
    *hook_rows(APOLLO),
    *hook_rows(NITRO),
    *hook_rows(BENTO),
]
