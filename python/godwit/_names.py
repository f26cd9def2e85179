"""Derives a default group name and data directory from the group's stores."""

from __future__ import annotations

import hashlib
import json
import shutil
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from ._engine import bind_to_process, state_dir

if TYPE_CHECKING:
    from ._native import StoreSpec

_MARKER = ".godwit/group"  # an object in each store that names the store's group
_URLS = "urls.json"  # in the data directory: the store URLs at the last open


def url_of(store: StoreSpec) -> str:
    return store.get("url") or store["store"].url


def group_name(kind: str, named_by: Sequence[str], urls: Sequence[str], data_dir: str) -> str:
    """Returns the default name of the group whose stores are `urls`.

    The name is derived from the URL that one of `named_by` had when the group was created.
    Directory stores record the name in `_MARKER`, so the name survives a move.
    """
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
    """Returns the default data directory, which is temporary if any store is in memory."""
    if not any(url.startswith("memory:") for url in urls):
        return state_dir(name)
    bind_to_process(closing)
    data_dir = tempfile.mkdtemp(prefix="godwit-")
    closing.callback(shutil.rmtree, data_dir, ignore_errors=True)
    return data_dir


def note_urls(data_dir: str, urls: Sequence[str]) -> None:
    """Records the store URLs for `group_name`. Call this after the group has opened."""
    with suppress(OSError):
        Path(data_dir, _URLS).write_text(json.dumps(urls))


def _name_by(kind: str, url: str) -> str:
    """Derives a name from `url`. Memory URLs vary between runs, so they share one name."""
    place = "memory" if url.startswith("memory:") else hashlib.sha256(url.encode()).hexdigest()[:12]
    return f"{kind}-{place}"


def _marked(url: str) -> str:
    """Returns the group name in a directory store's `_MARKER` file, or "" if there is none."""
    with suppress(OSError, ValueError, LookupError, TypeError):
        return str(json.loads(Path(url.removeprefix("file://"), _MARKER).read_bytes())["group"])
    return ""


def _is_copy(name: str, urls: Sequence[str]) -> bool:
    """Returns True if the directories were copied rather than moved.

    In that case the originals still exist at the recorded URLs and remain a separate group.
    """
    try:
        noted = json.loads(Path(state_dir(name), _URLS).read_bytes())
    except (OSError, ValueError):
        return False
    return not set(noted) & set(urls) and any(_marked(url) == name for url in noted)
