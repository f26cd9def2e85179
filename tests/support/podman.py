"""Runs the documents' `docker` commands with podman. Needs tests/support/with_image.sh."""
import json
import os
import subprocess
import threading

from support.programs import run
from support.wait import DEFAULT_TIMEOUT, eventually

_URL = "unix:///run/podman.sock"


def podman(*arguments):
    return run("podman", *arguments, timeout=DEFAULT_TIMEOUT).strip()


def inspect(name):
    """Returns the description of a container or of a volume."""
    return json.loads(podman("inspect", name))[0]


def containers(*options):
    return podman("ps", "--format={{.Names}}", *options).split()


class Engine:
    """Does what Docker's daemon adds to podman: it serves the API and runs the health checks."""

    def __init__(self, home, compose):
        self._home = home
        self._env = {"PATH": os.environ["PATH"], "HOME": str(home), "COMPOSE": compose,
                     "DOCKER_HOST": _URL, "DISABLE_HC_SYSTEMD": "true"}
        (home / "shell").write_text("")
        self._service = subprocess.Popen(["podman", "system", "service", "--time=0", _URL],
                                         env=self._env)
        eventually(lambda: podman("--url", _URL, "version"), interval=0.5)
        self._closing = threading.Event()
        self._checker = threading.Thread(target=self._run_health_checks)
        self._checker.start()

    def shell(self, command):
        """Runs a command that must succeed, with the variables and the folder of the last one."""
        __tracebackhide__ = True
        script = f"""
            docker() {{ if [ "$1" = compose ]; then "$COMPOSE" "${{@:2}}"; else podman "$@"; fi; }}
            . ~/shell
            {command}
            {{ export -p; echo "cd ${{PWD@Q}}"; }} >~/shell"""
        return run("bash", "-ec", script, env=self._env, cwd=self._home, stdin=subprocess.DEVNULL,
                   timeout=2 * DEFAULT_TIMEOUT).strip()

    def close(self):
        """Prints the containers' logs for a failure report, and removes all but the images."""
        self._closing.set()
        self._checker.join()
        self._service.kill()
        self._service.wait()
        for name in containers("--all"):
            print(f"--- {name}: {inspect(name)['State']}\n{podman('logs', '--tail=40', name)}")
        podman("rm", "--all", "--force", "--time=0")
        podman("volume", "prune", "--force")
        podman("network", "prune", "--force")

    def _run_health_checks(self):
        # podman would leave this job to systemd's timers, which DISABLE_HC_SYSTEMD turns off.
        while not self._closing.wait(2):
            # A check may fail, and so may the listing while a container is being removed.
            subprocess.run("podman ps --quiet --filter=health=starting --filter=health=unhealthy |"
                           "xargs -rn1 podman healthcheck run",
                           shell=True, capture_output=True, check=False)
