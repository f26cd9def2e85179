#!/usr/bin/env bash
# run.sh BUILD COMMAND...: runs a command in the private namespaces that lab.py needs. BUILD is the
# build folder. When the command ends, every process that it started is killed.
# Exits with 77 if the caller is not root or a prerequisite is missing.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
build=$(realpath "$1")
shift
cannot_run() {
  echo "cannot run the Patroni lab: $1" >&2
  exit 77
}
unshare --net --pid --fork --mount-proc true 2>/dev/null || cannot_run "namespaces need root"
for program in ip nft psql; do
  command -v "$program" >/dev/null || cannot_run "$program is not installed; run scripts/setup"
done
/usr/bin/python3 -c 'import psycopg2' 2>/dev/null || cannot_run "python3-psycopg2 is not installed"
export GODWIT_PATRONI=${GODWIT_PATRONI:-${TMPDIR:-/tmp}/godwit-patroni}
"$here/get_patroni.sh" "$GODWIT_PATRONI" || cannot_run "the download of Patroni failed"
export PYTHONPATH="$build/python:$here:$here/../../../tests" PYTHONDONTWRITEBYTECODE=1 GODWIT="$build/godwit-pg"
# The shell stays process 1 and reaps orphaned servers. Patroni waits until they are reaped.
exec unshare --net --pid --fork --kill-child --mount-proc bash -c '
  ip link set lo up
  sysctl -qw net.ipv4.ip_forward=1
  "$@"
  exit $?' sh "$@"
