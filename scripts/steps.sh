# Shows a long command as one line of progress. scripts/setup, the demos and scripts/test source this file.

# format_duration SECONDS: prints "42 s" or "3 min 7 s".
format_duration() {
  if (($1 < 60)); then echo "$1 s"; else echo "$(($1 / 60)) min $(($1 % 60)) s"; fi
}

# show_progress LABEL LOG: rewrites the terminal's current line every second, until this shell ends.
# ninja and CTest write their progress to the log as "12/80", and pytest as "[ 15%]".
show_progress() {
  local begun=$SECONDS progress
  while kill -0 $$ 2>/dev/null; do
    progress=$(tail -n 5 "$2" | grep -aoP '^[[ ]*\K\d+/\d+|\d+%(?=]$)' | tail -n 1) || true
    # The line must not wrap, or each update would add a line.
    printf '\r\033[K\033[?7l%s ... %s%s\033[?7h' "$1" "${progress:+$progress, }" \
      "$(format_duration $((SECONDS - begun)))"
    sleep 1
  done
}

# run_step LABEL LOG COMMAND...: runs the command with its output in the file LOG, and prints one
# line. If the command fails, also prints the log. Returns the command's exit code.
run_step() {
  local label=$1 log=$2 begun=$SECONDS code=0 ticker=""
  mkdir -p "$(dirname "$log")"
  : >"$log"
  if [ -t 1 ]; then
    show_progress "$label" "$log" &
    ticker=$!
  else
    printf '%s ... ' "$label"
  fi
  "${@:3}" >>"$log" 2>&1 || code=$?
  if [ -n "$ticker" ]; then
    kill "$ticker" && wait "$ticker" 2>/dev/null || true
    printf '\r\033[K%s ... ' "$label"
  fi
  if [ "$code" = 0 ]; then
    echo "done in $(format_duration $((SECONDS - begun)))"
  else
    echo "FAILED after $(format_duration $((SECONDS - begun))). This is $log:"
    cat "$log"
  fi
  return "$code"
}
