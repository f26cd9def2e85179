"""scripts/summarize_tests.py, which decides whether a run of scripts/test has passed."""
import subprocess
import sys

import pytest

REPORT = """<testsuite><testcase name="runs"/>
<testcase name="needs_minio"><skipped message="minio is missing"/></testcase></testsuite>"""


@pytest.mark.parametrize("folder, code, totals", [(".", 0, "1 passed, 0 failed, 1 skipped"),
                                                  ("minimal", 1, "1 passed, 1 failed, 0 skipped")])
def test_a_skipped_test_fails_only_in_a_minimal_root(pytestconfig, tmp_path, folder, code, totals):
    (tmp_path / folder).mkdir(exist_ok=True)
    (tmp_path / folder / "quick-pytest.exit").write_text("0")
    (tmp_path / folder / "quick-pytest.xml").write_text(REPORT)
    script = pytestconfig.rootpath / "scripts/summarize_tests.py"
    done = subprocess.run([sys.executable, script, tmp_path], capture_output=True, text=True)
    assert (done.returncode, done.stdout.splitlines()[-1]) == (code, totals)
    assert "minio is missing" in done.stdout
