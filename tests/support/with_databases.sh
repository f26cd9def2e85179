#!/usr/bin/env bash
# with_databases.sh COMMAND...: runs a command beside a fresh PostgreSQL and a fresh Redis server on
# loopback, and ends them after it. It finds their URLs in GODWIT_TEST_POSTGRES and GODWIT_TEST_REDIS.
set -euo pipefail
directory=$(mktemp -d "${TMPDIR:-/tmp}/godwit-databases.XXXXXX")
programs=$(echo /usr/lib/postgresql/*/bin | tr ' ' '\n' | tail -n 1)
free_port() {
  /usr/bin/python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'
}
# PostgreSQL does not run as root.
as_user() { if [ "$(id -u)" = 0 ]; then runuser -u postgres -- "$@"; else "$@"; fi; }

finish() {
  [ -z "${redis:-}" ] || { kill "$redis" && wait "$redis" || true; }
  as_user "$programs/pg_ctl" -D "$directory/postgres" -m immediate stop >/dev/null 2>&1 || true
  rm -rf "$directory"
}
trap finish EXIT

chmod 0755 "$directory"
mkdir "$directory/postgres" "$directory/redis"
[ "$(id -u)" != 0 ] || chown postgres "$directory/postgres"
port=$(free_port)
cd "$directory"
as_user "$programs/initdb" -D "$directory/postgres" -U godwit -A trust -E UTF8 --no-locale --no-sync >/dev/null
as_user "$programs/pg_ctl" -D "$directory/postgres" -l "$directory/postgres/log" -w \
  -o "-p $port -c listen_addresses=127.0.0.1 -c unix_socket_directories= -c fsync=off" start >/dev/null
export GODWIT_TEST_POSTGRES="postgres://godwit@127.0.0.1:$port/postgres"
port=$(free_port)
redis-server --port "$port" --bind 127.0.0.1 --dir "$directory/redis" --save '' >"$directory/redis/log" &
redis=$!
until redis-cli -p "$port" ping >/dev/null 2>&1; do
  kill -0 "$redis" || { cat "$directory/redis/log" >&2; exit 1; }
  sleep 0.05
done
export GODWIT_TEST_REDIS="redis://127.0.0.1:$port/0"
cd - >/dev/null
"$@"
