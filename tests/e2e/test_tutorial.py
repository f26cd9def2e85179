"""Runs the commands in docs/getting-started/tutorial.md in one shell."""
import os
import re
import subprocess

from support.buckets import only_on_ceph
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
            # Where a reader waits a few seconds, a busy test machine may need longer.
            command = re.sub(r"^sleep \d+; (?=godwit)", "eventually ", command)
            script += f"{command}\necho exit code $?\n"
    return script


@only_on_ceph
def test_tutorial(pytestconfig, build, source, target, tmp_path):
    for name in ("docs", "scripts", "tests"):
        (tmp_path / name).symlink_to(pytestconfig.rootpath / name)
    (tmp_path / "build").mkdir()
    (tmp_path / "build/quick").symlink_to(build)

    api = f"127.0.0.1:{reserve_port()}"
    script = script_of((tmp_path / "docs/getting-started/tutorial.md").read_text(encoding="utf-8"))
    for old, new in {"s3://backups?endpoint=http://127.0.0.1:7480": source.url(),
                     "s3://backups?endpoint=http://127.0.0.1:7481": target.url(),
                     "127.0.0.1:7070": api}.items():
        assert old in script
        script = script.replace(old, new)
    # The page starts and stops regions of its own, because other tests still need theirs.
    env = {"HOME": str(tmp_path), "PATH": os.environ["PATH"], "GODWIT_API_LISTEN": api,
           "GODWIT_API": f"http://{api}", "GODWIT_RGW_DIR": os.environ["GODWIT_RGW_DIR"] + "/tutorial"}
    output = subprocess.run(["bash", "-c", script], stdout=subprocess.PIPE, text=True,
                            stderr=subprocess.STDOUT, env=env, cwd=tmp_path).stdout

    codes = re.findall(r"(?m)^exit code (\d+)$", output)
    assert len(codes) >= 25, output
    # One `godwit verify` fails on purpose, after the tutorial has overwritten an object.
    assert [code for code in codes if code != "0"] == ["1"], output
