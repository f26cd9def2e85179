#!/usr/bin/env bash
# run.sh BUILD [COMMAND]...: runs a command in a private network, in which Lab of lab.py can work;
# without one: the tests of this folder. BUILD has the program `godwit`. Needs root.
# Nothing outlives it: when the command ends, so does whatever it started.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
build=$(realpath "$1")
shift
if ! unshare --net --pid --fork --mount-proc true 2>/dev/null; then
  echo "run.sh: only root can make machines of its own; left out" >&2
  exit 77
fi
export GODWIT_PATRONI=${GODWIT_PATRONI:-${TMPDIR:-/tmp}/godwit-patroni}
"$here/get_patroni.sh" "$GODWIT_PATRONI"
export PYTHONPATH="$build/python:$here:$here/../postgres" PYTHONDONTWRITEBYTECODE=1 GODWIT="$build/godwit"
if [ $# = 0 ]; then
  set -- /usr/bin/python3 -W error::ResourceWarning -m unittest discover \
    --start-directory "$here" --pattern '*_test.py'
fi
# The shell stays process 1, and reaps servers whose parent is gone: Patroni waits for that.
exec unshare --net --pid --fork --kill-child --mount-proc bash -c '
  ip link set lo up
  sysctl -qw net.ipv4.ip_forward=1
  "$@"
  exit $?' sh "$@"
