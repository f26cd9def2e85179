# What scripts/demo and scripts/demo-primaries share: sourced, from the root of the sources. Builds godwit (or takes
# GODWIT=PROGRAM), enters a folder of its own, and leaves nothing behind.
godwit=${GODWIT:-$PWD/build/release/godwit}
if [ -z "${GODWIT:-}" ]; then
  scripts/setup --build
  echo "Building (the first time takes some minutes) ..."
  mkdir -p build
  if ! { cmake --preset release -DGODWIT_TESTS=OFF &&
    cmake --build build/release --target godwit; } >build/demo.log 2>&1; then
    tail -n 40 build/demo.log >&2
    echo "demo: the build has failed; all that it said is in $PWD/build/demo.log" >&2
    exit 1
  fi
fi

lab=$(mktemp -d "${TMPDIR:-/tmp}/godwit-demo.XXXXXX")
daemon="" writer=""
end() {
  [ -z "$writer" ] || kill "$writer" 2>/dev/null || true
  [ -z "$daemon" ] || { kill "$daemon" 2>/dev/null && wait "$daemon" || true; }
  rm -rf "$lab"
}
trap end EXIT
export XDG_STATE_HOME=$lab/state
cd "$lab"

say() { printf '\n\033[1m%s\033[0m\n' "$*"; }
show() { # show EXPECTED_EXIT ARGUMENTS...: runs godwit, and insists on how it ends
  local expected=$1 code=0
  shift
  printf '$ godwit %s\n' "$*"
  "$godwit" "$@" || code=$?
  if [ "$code" != "$expected" ]; then
    echo "demo: exit code $code, expected $expected" >&2
    cat "$lab/log" >&2
    exit 1
  fi
}
wait_until() { # wait_until SECONDS COMMAND...
  local left=$(($1 * 5))
  shift
  until "$@" >/dev/null 2>&1; do
    if [ $((left -= 1)) = 0 ]; then
      echo "demo: this did not come true: $*" >&2
      "$godwit" status >&2 || true
      cat "$lab/log" >&2
      exit 1
    fi
    sleep 0.2
  done
}

free_port() { # free_port FIRST
  local port=$1
  while (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; do port=$((port + 1)); done
  echo "$port"
}
port=$(free_port 7070)
export GODWIT_API=http://127.0.0.1:$port
