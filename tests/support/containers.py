"""Runs the commands of deployment files without a container engine. Needs root.

Each container has its own root directory, volumes, user and host name, but uses this machine's
programs instead of an image. All containers share one private loopback interface, so the address
0.0.0.0 in commands and in godwit.toml is replaced with the container's own loopback address.
"""
import os
import pathlib
import re
import shlex
import subprocess

from support.hooks import AMPLE_SPACE
from support.programs import run
from support.wait import DEFAULT_TIMEOUT

_SYSTEM_PATHS = [path for path in ("/usr", "/bin", "/lib", "/lib64", "/dev", "/proc")
                 if os.path.exists(path)]


def is_supported():
    command = ["unshare", "--mount", "--net", "mount", "--bind", "/usr", "/usr"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


class Network:
    """A network namespace and its containers. `programs` maps command names to paths."""

    def __init__(self, home, programs):
        self.home, self.programs, self.containers = home, programs, {}
        self.holder = subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "ip link set lo up && echo up && exec cat"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout.readline() == b"up\n"

    def add(self, host, **settings):
        """Defines a container. The first container gets the address 127.0.0.1."""
        container = Container(self, host, f"127.0.0.{len(self.containers) + 1}", **settings)
        self.containers[host] = container
        self.add_name(host, container)
        return container

    def add_name(self, host, container):
        """Makes a host name resolve to a container."""
        with (self.home / "hosts").open("a") as hosts:
            print(container.address, host, file=hosts)

    def close(self):
        """Kills the containers, and prints their logs for the report of a failed test."""
        for container in self.containers.values():
            if container.process:
                container.kill()
                print(f"== {container.host}\n{container.log_path.read_text()[-4000:]}")
        self.holder.communicate()


class Container:
    """`user` is "UID:GID". `volumes` maps each mount point to (directory, is_read_only)."""

    def __init__(self, network, host, address, command, env, user, volumes):
        self.network, self.host, self.address = network, host, address
        self.command, self.env, self.user, self.volumes = command, env, user, volumes
        self.root = network.home / "roots" / host
        (self.root / "etc").mkdir(parents=True)
        (self.root / "etc/nsswitch.conf").write_text("hosts: files\n")
        self.log_path = network.home / f"{host}.log"
        self.process = None

    def path(self, inside):
        """Returns the location on this machine of a path in a volume."""
        (mount,) = [mount for mount in self.volumes if inside.startswith(mount + "/")]
        return self.volumes[mount][0] / inside.removeprefix(mount + "/")

    def start(self):
        """Starts the container's command without waiting."""
        if "/etc/godwit" in self.volumes:
            self._localize_config()
        command = [word.replace("0.0.0.0", self.address) for word in self.command]
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(self._enter(command), stdout=log, stderr=log)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def run(self, *command, **options):
        """Runs a command that must succeed, as `docker exec` does, and returns its output."""
        if self.process and self.process.poll() is not None:
            raise RuntimeError(f"{self.host} exited with {self.process.returncode}")
        return run(*self._enter(command), timeout=DEFAULT_TIMEOUT, **options)

    def _localize_config(self):
        text = self.path("/etc/godwit/godwit.toml").read_text()
        table = re.escape(f"[nodes.{self.env['GODWIT_NODE']}]\n")
        text = re.sub(table + "(?!listen)", r'\g<0>listen = "0.0.0.0:7071"\n', text)  # The default.
        copy = self.network.home / f"{self.host}.toml"
        copy.write_text(text.replace("0.0.0.0", self.address))
        self.volumes["/etc/godwit/godwit.toml"] = (copy, True)

    def _enter(self, command):
        """Returns a command line that runs `command` in the container, in the same process."""
        mounts = {path: (pathlib.Path(path), True) for path in _SYSTEM_PATHS}
        mounts["/etc/hosts"] = (self.network.home / "hosts", True)
        for name, path in self.network.programs.items():
            mounts[f"/opt/{name}"] = (pathlib.Path(path), True)
        steps = []
        for inside, (source, is_read_only) in {**mounts, **self.volumes}.items():
            point = self.root / inside.lstrip("/")
            point.parent.mkdir(parents=True, exist_ok=True)
            (point.mkdir if source.is_dir() else point.touch)(exist_ok=True)
            steps.append(["mount", "--rbind", "-r" if is_read_only else "-w", source, point])
        env = {"PATH": "/opt:/usr/bin", **AMPLE_SPACE, **self.env}
        steps.append(["exec", "chroot", f"--userspec={self.user}", self.root, "env", "-i",
                      *map("=".join, env.items()), *command])
        script = "\n".join(shlex.join(map(str, step)) for step in steps)
        return ["nsenter", f"--target={self.network.holder.pid}", "--net",
                "unshare", "--mount", "sh", "-ec", script]
