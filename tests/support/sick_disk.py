"""Makes the syncs of a process hang, fail or slow down, by preloading a library."""
import contextlib
import os
import pathlib
import subprocess

# Each fault is a symbolic link in $SICK_DISK, and applies to the paths that begin with its target.
_SOURCE = r"""
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int has_fault(int fd, const char *fault) {
  char link[4096], prefix[4096] = "", path[4096] = "";
  snprintf(link, sizeof link, "%s/%s", getenv("SICK_DISK"), fault);
  if (readlink(link, prefix, sizeof prefix - 1) <= 0) return 0;
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  return readlink(link, path, sizeof path - 1) > 0 && !strncmp(path, prefix, strlen(prefix));
}

static int sync_with_faults(long call, int fd) {
  while (has_fault(fd, "hung")) usleep(20000);
  if (has_fault(fd, "slow")) usleep(SLOW_SYNC_MICROSECONDS);
  if (!has_fault(fd, "failing")) return syscall(call, fd);
  errno = EIO;
  return -1;
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t offset) {
  while (has_fault(fd, "hung_writes")) usleep(20000);
  return syscall(SYS_pwrite64, fd, data, size, offset);
}

int fsync(int fd) { return sync_with_faults(SYS_fsync, fd); }
int fdatasync(int fd) { return sync_with_faults(SYS_fdatasync, fd); }
"""


class SickDisk:
    """Injects disk faults into the processes that were started with `environment`.

        disk = SickDisk(directory)
        daemon.start(env=disk.environment)
        with disk.fault("hung", daemon.data_dir):
            ...

    The constructor compiles a library in `home`. A slow sync takes `slow_sync` seconds.
    """

    FAULTS = ("hung", "slow", "failing")

    def __init__(self, home, slow_sync=0.1):
        self._control = pathlib.Path(home, "sick-disk")
        self._control.mkdir()
        library = self._control / "library.so"
        subprocess.run(["gcc", "-shared", "-fPIC", "-o", library,
                        f"-DSLOW_SYNC_MICROSECONDS={round(slow_sync * 1e6)}", "-x", "c", "-"],
                       input=_SOURCE, text=True, check=True)
        self.environment = {"LD_PRELOAD": library, "SICK_DISK": self._control}

    @contextlib.contextmanager
    def fault(self, name, directory):
        """Applies one of FAULTS to the syncs below `directory` during the block.

        The additional fault "hung_writes" applies to writes instead of syncs.
        Does nothing if the same fault already applies to another directory.
        """
        with contextlib.ExitStack() as undo:
            with contextlib.suppress(FileExistsError):
                (self._control / name).symlink_to(os.path.realpath(directory))
                undo.callback((self._control / name).unlink)
            yield
