#!/usr/bin/env bash
# documents.sh GODWIT: what is written about the program is what the program says of itself, and
# what is installed is there.
set -euo pipefail
godwit=$(realpath "$1")
cd "$(dirname "$0")/../.."
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
compare() { # compare FORM FILES...: in docs/reference
  "$godwit" reference "$1" --into "$root/reference"
  for file in "${@:2}"; do
    diff -ru "docs/reference/$file" "$root/reference/$file" && continue
    echo "docs/reference/$file is stale: godwit reference $1 --into docs/reference" >&2
    return 1
  done
}
compare markdown cli.md cli
compare stores stores.md
compare config config.md
compare openapi openapi.json
"$godwit" reference man --into "$root/man"
complaints=$(mandoc -T lint -W warning "$root"/man/*.1 || true)
[ -z "$complaints" ] || { echo "$complaints"; exit 1; }
"$godwit" completions bash | bash -n
# scripts/demo builds the program alone, and an install after it takes the library too.
if ! ninja -C "$(dirname "$godwit")" -t inputs godwit | grep -x libgodwit.a >/dev/null; then
  echo "the build of godwit does not make what cmake --install needs" >&2
  exit 1
fi
touch "$root/a b"
completed=$(cd "$root" && printf 'godwit ls a\t\n' | PS1= HISTFILE= INPUTRC=/dev/null TERM=dumb \
  bash --noprofile --rcfile <("$godwit" completions bash) -i 2>&1 || true)
grep -qF 'godwit ls a\ b' <<<"$completed" || { echo "bash completes to: $completed"; exit 1; }
cmake --install "$(dirname "$godwit")" --prefix "$root" >/dev/null
"$root/bin/godwit" --version | grep -q '^godwit [0-9]'
grep -q '^u godwit ' "$root/lib/sysusers.d/godwit.conf"
test -s "$root/share/man/man1/godwit.1"
test -s "$root/share/man/man1/godwit-sync.1"
unit=$root/lib/systemd/system/godwit.service
grep -qx "ExecStart=$root/bin/godwit run" "$unit"
if command -v systemd-analyze >/dev/null; then
  complaints=$(systemd-analyze verify --man=no --generators=no "$unit" 2>&1 | grep -F godwit.service || true)
  [ -z "$complaints" ] || { echo "$complaints"; exit 1; }
fi
"$godwit" config check packaging/godwit.toml >/dev/null
cpack --config "$(dirname "$godwit")/CPackConfig.cmake" -G DEB -B "$root/deb" >/dev/null
packed=$(dpkg -c "$root"/deb/*.deb)
grep -q ' ./usr/bin/godwit$' <<<"$packed"
grep -q ' ./usr/lib/systemd/system/godwit.service$' <<<"$packed"
grep -q ' ./usr/share/doc/godwit/docs/runbook.md$' <<<"$packed"
echo "documents are true"
