#!/usr/bin/env bash
# get_patroni.sh DIRECTORY: unpacks etcd and two versions of Patroni into DIRECTORY, unless they exist:
#   DIRECTORY/etcd       Debian 12's
#   DIRECTORY/patroni-3  Debian 12's 3.0.2, which has no quorum commit
#   DIRECTORY/patroni-4  Debian 13's 4.0, which runs on Debian 12's Python
#   DIRECTORY/ydiff      Debian 13's, which patronictl 4 imports
# Nothing is installed, so no service starts. Debian 13's package lists are kept apart from the system's.
set -euo pipefail
directory=$(mkdir -p "$1" && realpath "$1")
lists=$directory/apt
exec 9>"$directory/lock"
flock 9  # Tests may call this script concurrently.
[ -d "$directory/ydiff" ] && exit 0

# Download Debian 13 packages from the mirror that serves Debian 12.
debian=$(apt-get indextargets --format '$(REPO_URI)' \
  'Created-By: Packages' 'Codename: bookworm' 'Component: main' | sort -u | head -n 1)
if [ -z "$debian" ]; then
  echo "get_patroni.sh: apt has no lists of Debian 12 (bookworm); run apt-get update" >&2
  exit 1
fi
mkdir -p "$lists/lists/partial" "$lists/cache/archives/partial"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $debian trixie main" \
  >"$lists/sources.list"
debian_13=(-o "Dir::Etc::SourceList=$lists/sources.list" -o Dir::Etc::SourceParts=/dev/null
  -o "Dir::State::Lists=$lists/lists" -o "Dir::Cache=$lists/cache" -o APT::Sandbox::User=root
  -o Acquire::Languages=none)

unpack() { # unpack NAME PACKAGE [OPTION OF APT]...
  local new="$directory/$1.new"
  rm -rf "$new"
  mkdir "$new"
  (cd "$new" && apt-get -qq "${@:3}" download "$2")
  dpkg-deb -x "$new"/*.deb "$new"
  rm -rf "$new"/*.deb "${directory:?}/$1"
  mv "$new" "$directory/$1"
}

unpack etcd etcd-server -o APT::Sandbox::User=root
unpack patroni-3 patroni -o APT::Sandbox::User=root
apt-get -qq "${debian_13[@]}" update
unpack patroni-4 patroni "${debian_13[@]}"
unpack ydiff python3-ydiff "${debian_13[@]}"
rm -rf "$lists"
