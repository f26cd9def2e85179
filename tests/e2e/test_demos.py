"""Runs the demo scripts with the binary under test."""

import os
from pathlib import Path

import pytest

from support.programs import run

ROOT = Path(__file__).resolve().parents[2]


@pytest.mark.slow
@pytest.mark.xdist_group("demos")  # Concurrent demos could choose the same port.
@pytest.mark.parametrize("script", ["demo", "demo-primaries"])
def test_demo_succeeds(build, script):
    run(ROOT / "scripts" / script, env={**os.environ, "GODWIT": str(build / "godwit")})
