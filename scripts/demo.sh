# Shared by scripts/demo and scripts/demo-primaries, which source this file from the project's root.
# Builds godwit unless GODWIT names a binary, and enters a temporary folder that is removed on exit.

# The demos wait for a clean status, and godwit reports a disk with less than 5 % of free space.
if [ -z "${GODWIT_TEST_AMPLE_SPACE:-}" ]; then
  read -r size free < <(df --output=size,avail "${TMPDIR:-/tmp}" | tail -1)
  if ((free * 20 < size)); then
    echo "demo: the disk of ${TMPDIR:-/tmp} is over 95 % full; free some space, or set TMPDIR" >&2
    exit 2
  fi
fi

godwit=$(realpath -m "${GODWIT:-build/light/godwit}")
if [ -z "${GODWIT:-}" ]; then
  scripts/setup --build
  # shellcheck source=scripts/steps.sh
  . scripts/steps.sh
  build() { cmake --preset light -DGODWIT_TESTS=OFF && cmake --build build/light --parallel "$(nproc)" --target godwit; }
  run_step "Building godwit (several minutes the first time)" build/demo-build.log build
elif [ ! -f "$godwit" ] || [ ! -x "$godwit" ]; then
  echo "demo: GODWIT must be the path of a godwit binary, but '$GODWIT' is not an executable file" >&2
  exit 2
fi

lab=$(mktemp -d "${TMPDIR:-/tmp}/godwit-demo.XXXXXX")
daemon="" writer="" failure=""
clean_up() {
  local code=$?
  if ((code > 0 && code < 128)); then # The demo has failed, and was not interrupted.
    quietly "$godwit" status || true
    (cd "$lab" && tail -v -n +1 transcript log) >&2 || true
    echo "demo: ${failure:-a command exited with $code}; the commands and the daemon's log are above" >&2
  fi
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
  printf '\n%s\n' "$*" >>transcript
  if [ -t 1 ]; then printf '\n\033[1m%s\033[0m\n' "$*"; else printf '\n%s\n' "$*"; fi
}

# fail MESSAGE: ends the demo, which prints the transcript, the daemon's log and the message.
fail() {
  failure=$*
  exit 1
}

# quietly COMMAND...: runs a command. Its output replaces the file `output`, and extends the transcript.
quietly() {
  local code=0
  "$@" >"$lab/output" 2>&1 || code=$?
  { echo "\$ $*" && cat "$lab/output"; } >>"$lab/transcript"
  return "$code"
}

# check EXIT_CODE ARGUMENT...: quietly runs a godwit command, which must exit with that code.
check() {
  local code=0
  quietly "$godwit" "${@:2}" || code=$?
  [ "$code" = "$1" ] || fail "'godwit ${*:2}' exited with $code instead of $1"
}

# show EXIT_CODE ARGUMENT...: like check, but prints the command and its output.
show() {
  echo "\$ godwit ${*:2}"
  check "$@"
  cat output
}

# show_lines PATTERN EXIT_CODE ARGUMENT...: like show, but prints only the output that matches.
show_lines() {
  echo "\$ godwit ${*:3}"
  check "${@:2}"
  grep -E "$1" output || fail "'godwit ${*:3}' printed no line that matches '$1'"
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
