"""Runs the shell commands of the README and of the runbook.

test_packaging.py runs those of the installation pages, and test_tutorial.py those of the tutorial.
"""
import os
import shlex

import pytest

from support.pages import all_commands_of
from support.programs import run
from support.serving import client_for, listen_options, serving
from support.wait import eventually


@pytest.mark.quick
def test_the_commands_of_the_readme_work(godwit):
    *scripts, serve = all_commands_of("README.md")
    # test_demos.py runs the demo. The other script is the stage `quick`.
    assert scripts == ["scripts/demo", "scripts/test"]
    program, command, *arguments = shlex.split(serve.replace("~", str(godwit.home)))
    assert (program, command) == ("build/light/godwit", "serve")
    with serving(godwit, *arguments, *listen_options()) as access:
        client_for(access).create_bucket(Bucket="photos")
        client_for(access).put_object(Bucket="photos", Key="bird", Body=b"godwit")
        for disk in ("disk1", "disk2"):
            eventually((godwit.home / disk / "objects/photos/bird").exists)


def test_the_commands_of_the_runbook_work(daemon):
    daemon.configure(group='keep_versions = "1d"\n').start()
    daemon.put("reports/may.csv", b"right")
    daemon.put("reports/may.csv", b"wrong")
    daemon.wait_settled()
    env = daemon.godwit.environment({"PATH": f"{daemon.godwit.binary.parent}:{os.environ['PATH']}"})
    output = ""
    for command in all_commands_of("docs/guides/runbook.md"):
        output += run("bash", "-ec", command, cwd=daemon.home, env=env)
        daemon.wait_settled()  # A verify must not find the drill's object in flight.
    assert "All is well" in output
