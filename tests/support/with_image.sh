#!/usr/bin/env bash
# with_image.sh COMMAND...: builds the Dockerfile with podman, and runs the command as root where
# `podman` has that image. Needs root or sudo, and a Debian mirror, but no registry.
#
# podman has its own storage, settings and network here, in private namespaces. The kernel therefore
# removes the containers and their networks however the command ends.
set -euo pipefail
self=$(realpath "$0")
checkout=$(realpath "$(dirname "$self")/../..")
# shellcheck source=scripts/roots.sh
. "$checkout/scripts/roots.sh"
die() { echo "with_image: $*" >&2; exit 2; }

cache=${XDG_CACHE_HOME:-$HOME/.cache}
compiler_cache=${CCACHE_DIR:-$cache/ccache}
compiler_cache_size=${CCACHE_MAXSIZE:-$(ccache --get-config max_size)}
root=$cache/godwit/roots/bookworm-image
storage=$cache/godwit/containers

# Replaces each folder in which podman keeps state or settings. The caller must be isolated.
make_podman_private() {
  local resolver
  resolver=$(cat /etc/resolv.conf)
  mount --bind --mkdir "$storage" /var/lib/containers
  for folder in /run /dev/shm /etc/containers; do mount -t tmpfs tmpfs "$folder"; done
  # The file may have been a link into /run.
  [ -e /etc/resolv.conf ] ||
    install -D -m 644 /dev/stdin "$(realpath -m /etc/resolv.conf)" <<<"$resolver"
  # This policy rejects every registry.
  echo '{"default": [{"type": "reject"}], "transports": {
    "tarball": {"": [{"type": "insecureAcceptAnything"}]},
    "containers-storage": {"": [{"type": "insecureAcceptAnything"}]}}}' >/etc/containers/policy.json
  # These settings work without systemd, and without the right to raise resource limits.
  cat >/etc/containers/containers.conf <<END
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
[network]
network_backend = "netavark"
END
}

# podman keeps the instruction HEALTHCHECK only in the format `docker`.
build() { podman build --format docker --layers=false --network host "$@"; }

# Creates substitutes for the images that the Dockerfile and the compose file take from registries.
create_base_images() {
  configure_apt "$root"
  tar -C "$root" --exclude='./var/lib/apt/lists/*' --exclude='./dev/*' -cf "$storage/root.tar" .
  podman import --quiet --change 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' \
    "$storage/root.tar" docker.io/library/debian:12-slim
  # The Dockerfile needs micromamba only for the toolchain, which the next image has already.
  build --tag docker.io/mambaorg/micromamba:2 - <<<$'FROM debian:12-slim\nRUN touch /bin/micromamba'
  cp --archive "$root" "$storage/root"
  lend_toolchain "$storage/root"
  tar -C "$storage/root" --exclude='./var/lib/apt/lists/*' --exclude='./dev/*' -cf "$storage/root.tar" .
  podman import --quiet --change 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' \
    "$storage/root.tar" localhost/toolchain
  # Only the stage that compiles uses this image. To hit the compiler cache, the image needs this
  # machine's linux/version.h, which every unit includes.
  build --tag docker.io/library/debian:12 --file - /usr/include/linux <<END
FROM localhost/toolchain
RUN dpkg-divert --local --no-rename /usr/include/linux/version.h
COPY version.h /usr/include/linux/
ENV CCACHE_DIR=/ccache CCACHE_MAXSIZE=$compiler_cache_size CCACHE_STATSLOG=/ccache.log
ENV CMAKE_BUILD_PARALLEL_LEVEL=$(nproc)
END
  # As in etcd's own image, the program runs as root, and there is no entry point.
  build --tag "$(grep -om1 'quay.io/.*' "$checkout/packaging/compose/compose.yaml")" - <<END
FROM debian:12-slim
RUN apt-get update -qq && apt-get download -qq -o APT::Sandbox::User=root etcd-server && \\
    dpkg-deb --fsys-tarfile etcd-server_*.deb | tar -x ./usr/bin/etcd
END
}

# A source file hits the compiler cache of the preset `release` unless its system headers differ.
build_image() {
  touch "$storage/ccache.log"
  build --volume "$compiler_cache:/ccache" --volume "$storage/ccache.log:/ccache.log" \
    --tag godwit "$checkout"
  CCACHE_STATSLOG=$storage/ccache.log ccache --show-log-stats
}

if [ -n "${WITH_IMAGE_ISOLATED:-}" ]; then
  trap 'exit 130' INT TERM # Process 1 of a namespace ignores a signal that has no handler.
  make_podman_private
  create_base_images
  build_image
  unset {http,https}_proxy {HTTP,HTTPS}_PROXY
  unshare --net sh -c 'ip link set lo up && exec "$@"' sh "$@" &
  wait $!
  exit
fi

[ $# -gt 0 ] || die "name a command"
mkdir -p "$cache/godwit/roots" "$compiler_cache"
if [ "$(id -u)" != 0 ]; then
  exec sudo env PATH="$PATH" XDG_CACHE_HOME="$cache" CCACHE_DIR="$compiler_cache" \
    CCACHE_MAXSIZE="$compiler_cache_size" ${http_proxy:+"http_proxy=$http_proxy"} "$self" "$@"
fi
command -v podman >/dev/null || die "podman is missing: run scripts/setup"
isolated true || die "cannot create namespaces: make the container privileged"
exec 9>"$root.lock"
flock 9
[ -e "$root.complete" ] || { bootstrap bookworm "$root" && touch "$root.complete"; }

clean_up() {
  pkill -KILL --parent $$ && wait || true # After a signal, the namespaces still exist.
  chown -Rf --reference="$compiler_cache" "$compiler_cache" || true # The build adds files as root.
  rm -rf --one-file-system "$storage"
}
trap clean_up EXIT
rm -rf --one-file-system "$storage" # A run that was killed has left its files.
mkdir "$storage"
WITH_IMAGE_ISOLATED=yes isolated --mount-proc "$self" "$@" 9>&-
