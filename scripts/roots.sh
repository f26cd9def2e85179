# Functions that create minimal Debian root file systems. They need root.
# scripts/in-debian and packaging/try_release.sh source this file, and define `die MESSAGE`.
PATH=$PATH:/usr/sbin:/sbin

# isolated OPTION... COMMAND...: runs the command in private mount and PID namespaces, which end
# when the command or the calling script ends. The options are those of unshare.
isolated() { setpriv --pdeathsig KILL unshare --mount --pid --fork --kill-child "$@"; }

# Prints the Debian mirror that apt uses on this machine. Prints nothing on other distributions.
find_mirror() (
  . /etc/os-release
  [ "$ID" = debian ] || exit 0
  apt-get indextargets --no-release-info --format '$(RELEASE) $(COMPONENT) $(REPO_URI)' |
    awk -v own="$VERSION_CODENAME" '$1 == own && $2 == "main" && $3 ~ /^http/ && !seen++ { print $3 }'
)

# bootstrap RELEASE FOLDER [PACKAGE,...]: replaces FOLDER with Debian's essential packages, apt, and
# the named packages.
bootstrap() {
  local mirror
  mirror=$(find_mirror)
  echo "Creating $2"
  rm -rf --one-file-system "$2"
  isolated --mount-proc debootstrap --variant=minbase ${3:+"--include=$3"} "$1" "$2" \
    ${mirror:+"$mirror"} >"$2.log" 2>&1 || die "debootstrap failed; see $2.log"
  rm -f "$2"/var/cache/apt/archives/*.deb "$2.log"
}

# configure_apt FOLDER: lets apt in the root FOLDER reach the mirror as it does on this machine.
configure_apt() {
  {
    apt-config dump --no-empty Acquire::http Acquire::https Acquire::Check-{Date,Valid-Until}
    [ -z "${http_proxy:-}" ] || echo "Acquire::http::Proxy \"$http_proxy\";"
  } >"$1/etc/apt/apt.conf.d/host"
}

# lend_toolchain FOLDER: copies this machine's GCC and CMake, which Debian lacks, into the root FOLDER.
# Both keep their paths, so that the root shares the compiler cache.
lend_toolchain() {
  local gcc cmake prefix name program
  gcc=$(realpath "$(dirname "$(g++ -print-libgcc-file-name)")/../../../..") # above lib/gcc/TARGET/VERSION
  cmake=$(realpath "$(dirname "$(realpath "$(command -v cmake)")")/..")
  for prefix in "$gcc" "$cmake"; do
    [ "$prefix" != /usr ] || die "GCC and CMake must have folders of their own; see scripts/toolchain --help"
    [ -e "$1$prefix/bin/cmake" ] || cp --archive --parents "$prefix" "$1"
  done
  for name in gcc cc g++ c++ cmake ctest cpack; do
    program=$(command -v "$name")
    [ -e "$1$program" ] || cp --archive --parents "$program" "$1"
    [ "$program" = "/usr/local/bin/$name" ] || ln -sf "$program" "$1/usr/local/bin/$name"
  done
  dirname "$(realpath "$(g++ -print-file-name=libstdc++.so.6)")" >"$1/etc/ld.so.conf.d/00-toolchain.conf"
  chroot "$1" ldconfig
}
