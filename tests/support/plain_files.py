"""Waits for the files of a directory store, which a daemon may write after its response."""
from support.daemon import paths_below
from support.wait import eventually


def installed(path, body=None):
    """Returns `path` once that file exists, and has `body` if given."""
    eventually(lambda: path.exists() if body is None else path.read_bytes() == body, ignoring=(FileNotFoundError,))
    return path


def older_versions(store):
    """Returns the files of the bodies that are not under their keys' names, in all shards."""
    folders = [store / ".godwit/bodies", *store.glob(".godwit/shards/*/bodies")]
    return [path for folder in folders for path in paths_below(folder) if path.is_file()]


def only_older_version(store):
    """Returns the file of the store's one older version, once the temporary copies are gone."""
    [path] = eventually(lambda: len(paths := older_versions(store)) == 1 and paths)
    return path
