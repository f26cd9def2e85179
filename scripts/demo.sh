# Shared by scripts/demo and scripts/demo-primaries, which source this file from the project's root.
# Builds godwit unless GODWIT names a binary, and enters a temporary folder that is removed on exit.
godwit=$(realpath -m "${GODWIT:-build/quick/godwit}")
if [ -z "${GODWIT:-}" ]; then
  scripts/setup --build
  echo "Building godwit without optimisation. The first build takes about 4 minutes on two cores."
  cmake --preset quick -DGODWIT_TESTS=OFF >/dev/null
  NINJA_STATUS='[%p, %es] ' cmake --build build/quick --parallel "$(nproc)" --target godwit
elif [ ! -f "$godwit" ] || [ ! -x "$godwit" ]; then
  echo "demo: GODWIT must be the path of a godwit binary, but '$GODWIT' is not an executable file" >&2
  exit 2
fi

lab=$(mktemp -d "${TMPDIR:-/tmp}/godwit-demo.XXXXXX")
daemon="" writer=""
clean_up() {
  [ -z "$writer" ] || { kill "$writer" 2>/dev/null && wait "$writer" || true; }
  [ -z "$daemon" ] || { kill "$daemon" 2>/dev/null && wait "$daemon" || true; }
  rm -rf "$lab"
}
trap clean_up EXIT
export XDG_STATE_HOME=$lab/state
export no_proxy=127.0.0.1 NO_PROXY=127.0.0.1
cd "$lab"

# say TEXT: prints a heading, in bold on a terminal.
say() {
  if [ -t 1 ]; then printf '\n\033[1m%s\033[0m\n' "$*"; else printf '\n%s\n' "$*"; fi
}

# fail MESSAGE: ends the demo, and prints the daemon's status and log.
fail() {
  echo "demo: $*" >&2
  "$godwit" status >&2 || true
  cat "$lab/log" >&2
  exit 1
}

# show EXIT_CODE ARGUMENT...: prints and runs a godwit command, which must exit with that code.
show() {
  local expected=$1 code=0
  shift
  printf '$ godwit %s\n' "$*"
  "$godwit" "$@" || code=$?
  [ "$code" = "$expected" ] || fail "'godwit $*' exited with $code instead of $expected"
}

# eventually COMMAND...: repeats a command until it succeeds, for at most three minutes.
eventually() {
  local deadline=$((SECONDS + 180))
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || fail "timed out waiting for: $*"
    sleep 0.2
  done
}

# free_port FIRST: prints the first port from FIRST on which nothing listens.
free_port() {
  local port=$1
  while (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; do port=$((port + 1)); done
  echo "$port"
}
port=$(free_port 7070)
export GODWIT_API=http://127.0.0.1:$port
