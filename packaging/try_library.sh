#!/usr/bin/env bash
# try_library.sh PREFIX: builds an example with GCC and pkg-config against the C++ library that is
# installed in PREFIX, and runs the example. Any warning, also in an unused header, is an error.
set -euo pipefail
examples=$(cd "$(dirname "$0")/../examples" && pwd)
lab=$(mktemp -d)
trap 'rm -rf "$lab"' EXIT

export PKG_CONFIG_LIBDIR=$1/lib/pkgconfig
read -ra flags <<<"$(pkg-config --cflags --libs godwit)"
for header in "$1"/include/godwit/*.h; do flags+=(-include "$header"); done
g++ -std=c++23 -Wall -Wextra -Wpedantic -Werror -o "$lab/example" "$examples/replicated_store.cc" \
  "${flags[@]}" -Wl,-rpath,"$1/lib"
"$lab/example"
