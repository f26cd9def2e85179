"""Finds the programs that scripts/setup installs from conda-forge."""
import os
import shutil


def find_tool(name, folder="tools"):
    """Returns the path of the program, or None. `folder` names the conda environment."""
    cache = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    return shutil.which(name, path=os.path.join(cache, "godwit", folder, "bin"))
