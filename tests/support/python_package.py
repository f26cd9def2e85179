"""Setup shared by the tests that import the `godwit` Python package."""

import gc
import os
import sys
import warnings

import pytest


def use_built_package(config):
    """Makes BUILD/python importable in this process and in its subprocesses."""
    folder = str(config.getoption("build").resolve() / "python")
    if folder not in sys.path:
        sys.path.insert(0, folder)
        inherited = os.environ.get("PYTHONPATH")
        os.environ["PYTHONPATH"] = folder + os.pathsep + inherited if inherited else folder
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"


@pytest.fixture(autouse=True)
def forbid_resource_leaks():
    """Fails a test that leaves a file or socket open. Import this fixture into a conftest.py."""
    # pytest restores the warning filters after each test.
    warnings.simplefilter("error", ResourceWarning)
    warnings.simplefilter("error", pytest.PytestUnraisableExceptionWarning)
    gc.freeze()  # Garbage from earlier tests must not count against this test.
    yield
    gc.collect()
    gc.unfreeze()
