"""Runs the commands in docs/getting-started/tutorial.md in one shell."""
import os
import re
import subprocess

from support.buckets import only_on_ceph
from support.hooks import AMPLE_SPACE
from support.pages import ROOT
from support.ports import reserve_port
from support.wait import DEFAULT_TIMEOUT

PRELUDE = f"""
trap 'kill $(jobs -p); wait' EXIT
eventually() {{
  local deadline=$((SECONDS + {DEFAULT_TIMEOUT}))
  until "$@"; do ((SECONDS < deadline)) || return; sleep 0.2; done
}}
"""


def script_of(page):
    """Returns a script that writes the page's config, runs its commands and prints exit codes."""
    script = PRELUDE
    for kind, text in re.findall(r"(?ms)^```(toml|console)\n(.*?)^```$", page):
        if kind == "toml":
            script += f"cat >>godwit.toml <<'END'\n{text}END\n"
            continue
        for command in re.findall(r"(?m)^\$ (.*)", text):
            # Where a reader waits a few seconds, a busy test machine may need longer. There, a
            # write with `degrade` can also return before the target has the object.
            command = re.sub(r"^sleep \d+; (?=godwit)|^(?=godwit cat)", "eventually ", command)
            script += f"{command}\necho exit code $?\n"
    return script


def check_tutorial(build, checkout, replacements, credentials):
    """Runs the page in the empty folder `checkout`, after replacing the given texts."""
    (checkout / "docs").symlink_to(ROOT / "docs")
    (checkout / "build").mkdir()
    (checkout / "build/light").symlink_to(build)

    api = f"127.0.0.1:{reserve_port()}"
    script = script_of((ROOT / "docs/getting-started/tutorial.md").read_text(encoding="utf-8"))
    for old, new in {**replacements, "127.0.0.1:7070": api}.items():
        assert old in script
        script = script.replace(old, new)
    env = {"HOME": str(checkout), "GODWIT_API_LISTEN": api, "GODWIT_API": f"http://{api}", **AMPLE_SPACE,
           **{name: os.environ[name] for name in ("PATH", *credentials)}}
    output = subprocess.run(["bash", "-c", script], stdout=subprocess.PIPE, text=True,
                            stderr=subprocess.STDOUT, env=env, cwd=checkout).stdout

    codes = re.findall(r"(?m)exit code (\d+)$", output)
    assert len(codes) == script.count("echo exit code") >= 25, output
    # One `godwit verify` fails on purpose, after the tutorial has overwritten an object.
    assert [code for code in codes if code != "0"] == ["1"], output
    assert "different docs/failover.md" in output
    assert output.count("the next one\n") == 2, output  # from the target, and after the restore


def test_tutorial_on_directories(build, tmp_path):
    check_tutorial(build, tmp_path, replacements={}, credentials=[])


@only_on_ceph
def test_tutorial_on_buckets(build, source, target, tmp_path):
    check_tutorial(build, tmp_path, replacements={"./sgp1": source.url(), "./nyc3": target.url()},
                   credentials=["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"])
