"""Which group some stores are, and where its notes lie, where a program names neither."""

from __future__ import annotations

import hashlib
import json
import shutil
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from ._engine import state_dir

if TYPE_CHECKING:
    from ._native import PrimarySpec

_MARKER = ".godwit/group"  # what a store says of itself
_URLS = "urls.json"  # beside the notes: where the stores were when they were opened last


def url_of(store: PrimarySpec) -> str:
    return store.get("url") or store["store"].url


def group_name(kind: str, named_by: Sequence[str], urls: Sequence[str], data_dir: str) -> str:
    """It is made of the URL that one of `named_by` had when the group began. Directories tell it themselves,
    wherever they have been moved since. `urls`: of all its stores."""
    for url in named_by:
        name = _marked(url)
        if name.startswith(f"{kind}-") and (data_dir or not _is_copy(name, urls)):
            return name
    names = [_name_by(kind, url) for url in named_by]
    for name in names:
        if any(Path(data_dir or state_dir(name)).glob(f"catalog-{name}-*")):
            return name
    return names[0]


def own_data_dir(name: str, urls: Sequence[str], closing: ExitStack) -> str:
    """Where a group keeps its notes if nobody says where: for as long as its stores last."""
    if not any(url.startswith("memory:") for url in urls):
        return state_dir(name)
    data_dir = tempfile.mkdtemp(prefix="godwit-")
    closing.callback(shutil.rmtree, data_dir, ignore_errors=True)
    return data_dir


def note_urls(data_dir: str, urls: Sequence[str]) -> None:
    """Once a group is open, for `group_name`."""
    with suppress(OSError):
        Path(data_dir, _URLS).write_text(json.dumps(urls))


def _name_by(kind: str, url: str) -> str:
    """What is in memory may be kept somewhere all the same."""
    place = "memory" if url.startswith("memory:") else hashlib.sha256(url.encode()).hexdigest()[:12]
    return f"{kind}-{place}"


def _marked(url: str) -> str:
    """The group that a directory belongs to; "" for none, and for what is no directory."""
    with suppress(OSError, ValueError, LookupError, TypeError):
        return str(json.loads(Path(url.removeprefix("file://"), _MARKER).read_bytes())["group"])
    return ""


def _is_copy(name: str, urls: Sequence[str]) -> bool:
    """The directories were copied, not moved: those that the notes are of are still in their place, and are
    a group of their own."""
    try:
        noted = json.loads(Path(state_dir(name), _URLS).read_bytes())
    except (OSError, ValueError):
        return False
    return not set(noted) & set(urls) and any(_marked(url) == name for url in noted)
