#!/usr/bin/env bash
# try_release.sh FILES CACHE: installs the release files from the folder FILES in root file systems
# of other Debian releases, and uses godwit there. Needs root. `scripts/release check` runs this script.
#
# debootstrap creates each root once, in the folder CACHE. Each trial works on a copy in memory, in
# private namespaces, so the kernel removes its mounts and processes however the trial ends.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
files=$(realpath "$1")
cache=$(realpath -m "$2")
root=$cache/mount
# shellcheck source=scripts/roots.sh
. "$here/../scripts/roots.sh"

# Debian 11 and 13 have the oldest and the newest Python that the wheels support.
releases=(bullseye trixie)
# A minimal root has almost no libraries that could hide a missing dependency.
declare -A extra_packages=([minimal]="" [server]="systemd,python3-venv")

die() { echo "try_release: $*" >&2; exit 1; }

# create_roots RELEASE: creates the missing roots. Returns 1 if the mirror has dropped the release.
create_roots() {
  local kind target mirror
  for kind in "${!extra_packages[@]}"; do
    target=$cache/$1-$kind
    [ "$(cat "$target/.extra-packages" 2>/dev/null || echo none)" != "${extra_packages[$kind]}" ] || continue
    mirror=$(find_mirror)
    [ -n "$mirror" ] || die "cannot find a Debian mirror in the configuration of apt"
    [ "$(curl -sLo /dev/null -w '%{http_code}' "${mirror%/}/dists/$1/Release")" != 404 ] || return 1
    bootstrap "$1" "$target" "${extra_packages[$kind]}"
    echo "${extra_packages[$kind]}" >"$target/.extra-packages"
  done
}

# inside COMMAND: runs a shell command as root in the trial's root, in the folder with the release files.
inside() {
  chroot "$root" env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    DEBIAN_FRONTEND=noninteractive sh -ec "cd /release; $1"
}

# The trials follow docs/getting-started/install.md.
try_tarball() {
  inside 'tar -xf godwit-*-linux-*.tar.gz -C /usr/local --strip-components 1'
  if [ "$1" = minimal ]; then
    "$here/try_serve.py" "$root" nobody
  else
    inside 'systemd-sysusers >/dev/null 2>&1'
    try_service
  fi
}

try_package() {
  inside 'apt-get install -y -qq --no-install-recommends ./godwit_*.deb >/dev/null'
  inside 'godwit config check /usr/share/doc/godwit/examples/godwit.toml >/dev/null'
  inside 'godwit-pg daemon check -c /usr/share/doc/godwit/examples/godwit-pg.toml >/dev/null'
  if [ "$1" = minimal ]; then "$here/try_serve.py" "$root" nobody; else try_service; fi
  inside 'dpkg --purge godwit >/dev/null && test ! -e /usr/bin/godwit && test ! -e /usr/lib/godwit'
}

# systemd does not run in the root, so the trial only verifies the unit, and serves as its user.
try_service() {
  mount -t tmpfs tmpfs "$root/sys"
  mount --mkdir -t cgroup2 -o ro cgroup2 "$root/sys/fs/cgroup" # Debian 11's systemd-analyze reads this.
  inside 'systemd-analyze verify --man=no godwit.service godwit-pg.service && systemctl --quiet enable godwit'
  "$here/try_serve.py" "$root" godwit
}

try_wheel() {
  cp "$here/try_wheel.py" "$root/root"
  inside 'python3 -m venv ~/godwit
    ~/godwit/bin/pip install --quiet --no-index --find-links . godwit
    cd && ~/godwit/bin/python3 try_wheel.py'
}

# run_trial RELEASE KIND FILE: runs try_FILE in a copy of a root. The caller must be isolated.
run_trial() {
  trap 'exit 130' INT TERM # Process 1 of a namespace ignores a signal that has no handler.
  ip link set lo up
  mount -t tmpfs -o mode=755 tmpfs "$root"
  cp -a "$cache/$1-$2/." "$root"
  cp -r "$files" "$root/release"
  chmod -R a+rX "$root/release"
  mount -t proc proc "$root/proc"
  mount -t devpts -o newinstance,ptmxmode=666 devpts "$root/dev/pts"
  inside 'sha256sum --check --ignore-missing --quiet SHA256SUMS'
  "try_$3" "$2"
}

if [ $# -gt 2 ]; then
  run_trial "${@:3}"
  exit
fi

unshare --mount --net --pid --fork true || die "cannot create namespaces: run as root, and make a container privileged"
mkdir -p "$root"
exec 9>"$cache/lock"
flock 9
tried=()
for release in "${releases[@]}"; do
  if ! create_roots "$release"; then
    echo "try_release: skipping $release, which the Debian mirror does not serve" >&2
    continue
  fi
  for trial in "minimal tarball" "minimal package" "server tarball" "server package" "server wheel"; do
    read -r kind file <<<"$trial"
    echo "Trying the $file in the $kind root of $release"
    isolated --net --cgroup "$0" "$files" "$cache" "$release" "$kind" "$file" ||
      die "the $file does not work in the $kind root of $release"
  done
  tried+=("$release")
done
[ ${#tried[@]} -gt 0 ] || die "the Debian mirror serves none of these releases: ${releases[*]}"
echo "The release files work on: ${tried[*]}"
