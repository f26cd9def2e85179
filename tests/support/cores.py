"""Tells a test which core runs its groups. This module goes with the old core (decision 85)."""
import os

import pytest

IS_ON_LOG = os.environ.get("GODWIT_TEST_CORE") == "log"


def old_core_only(reason):
    """Skips a test of a mechanism that the log does not have. `reason` names its replacement."""
    return pytest.mark.skipif(IS_ON_LOG, reason=reason)
