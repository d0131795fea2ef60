"""recipes.py - reads the recipes from the manual, so that the benchmark tests what users copy."""
import re
import shlex
from pathlib import Path

from rows import SOURCES, Site

MANUAL = Path(__file__).resolve().parents[2] / "docs/STAMPEDES.md"


class RecipeError(Exception):
    pass


def code_in(cell: str) -> list[str]:
    return re.findall(r"`([^`]+)`", cell)


def rules_for(site: Site, manual: str) -> list[list[str]]:
    """Returns the arguments of each `corral protect`. Fails unless the site's source has all the settings of its recipe."""
    recipe = re.search(rf"^\| {re.escape(site.framework)} \|(.*?`.*?)\|(.*?)\|", manual, re.MULTILINE)
    if recipe is None:
        raise RecipeError(f"{MANUAL.name} has no recipe for {site.framework}")
    for setting in code_in(recipe[2]):
        if setting not in (SOURCES / site.source).read_text():
            raise RecipeError(f"the recipe for {site.framework} says `{setting}`, but {site.source} does not")
    return [shlex.split(rule) for rule in code_in(recipe[1])]
