#!/usr/bin/env bash
# run.sh BUILD [TEST]...: the tests of this folder, with the programs that BUILD has. Root gives them a
# network of their own, in which servers can be cut off.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
build=$(realpath "$1")
shift
export PYTHONPATH="$build/python:$here" PYTHONDONTWRITEBYTECODE=1 GODWIT="$build/godwit"
tests=(/usr/bin/python3 -W error::ResourceWarning -m unittest)
if [ $# -gt 0 ]; then tests+=("$@"); else tests+=(discover --start-directory "$here" --pattern '*_test.py'); fi
if unshare --net true 2>/dev/null && command -v ip >/dev/null; then
  exec env GODWIT_OWN_NETWORK=1 unshare --net sh -c 'ip link set lo up && exec "$@"' sh "${tests[@]}"
fi
exec "${tests[@]}"
