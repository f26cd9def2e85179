# Sourced by scripts/demo. Selects and copies the files that the demo replicates.
max_files=5000
max_mib=200

reject_folder() {
  echo "demo: cannot replicate '$folder': $*" >&2
  exit 2
}

# Prints "SIZE PATH" for each file below the working directory, and "REASON PATH" for each entry
# that is skipped. Entries end with NUL. A key must be UTF-8, and has at most 1024 bytes.
list_entries() {
  local ignored=(-name .git -o -name .godwit)
  [ ! -e "$root/build" ] || ignored+=(-o -samefile "$root/build")
  LC_ALL=C.UTF-8 find . -mindepth 1 -regextype posix-extended \
    \( "${ignored[@]}" \) -prune -o \
    -type l -printf 'symbolic-link %P\0' -o \
    ! -type f ! -type d -printf 'special-file %P\0' -o \
    \( ! -readable -o -type d ! -executable \) -printf 'unreadable %P\0' -prune -o \
    ! -regex '.*' -printf 'name-is-not-UTF8 %P\0' -prune -o \
    -type f -printf '%s %P\0'
}

# Makes $folder absolute, and sets the arrays `files` and `skipped`. Exits if the folder is unusable.
select_files() {
  [ -e "$folder" ] || reject_folder "the folder does not exist"
  [ -d "$folder" ] || reject_folder "it is not a folder"
  [ -r "$folder" ] && [ -x "$folder" ] || reject_folder "the folder is not readable"
  [[ $folder == /* ]] || folder=$PWD/$folder
  local LC_ALL=C entry detail path bytes=0 free
  files=() skipped=()
  while IFS= read -r -d '' entry; do
    detail=${entry%% *} path=${entry#* }
    [ "${#path}" -le 1000 ] || detail=path-is-too-long
    if [[ $detail != [0-9]* ]]; then
      skipped+=("${path@Q} (${detail//-/ })")
      continue
    fi
    files+=("$path")
    bytes=$((bytes + detail))
    ((${#files[@]} <= max_files && bytes <= max_mib << 20)) ||
      reject_folder "the demo takes at most $max_files files and $max_mib MiB; name a smaller folder"
  done < <(cd -P "$folder" && list_entries)
  wait $! || reject_folder "the folder could not be listed"
  [ "${#files[@]}" -gt 0 ] || reject_folder "the folder has no readable regular files"
  free=$(df -B1 --output=avail "${TMPDIR:-/tmp}" | tail -1)
  ((free > 4 * bytes)) || reject_folder "${TMPDIR:-/tmp} has no space for four copies; set TMPDIR"
}

# take_snapshot DIRECTORY: copies the selected files to that absolute path, so that a later change
# to the folder does not look like a fault of the replication.
take_snapshot() {
  mkdir "$1"
  printf '%s\0' "${files[@]}" |
    (cd -P "$folder" && xargs -0 cp --parents --no-preserve=mode -t "$1" --) ||
    reject_folder "a file could not be copied"
  [ "${#skipped[@]}" = 0 ] || printf '   Skipped %s\n' "${skipped[@]:0:10}"
  [ "${#skipped[@]}" -le 10 ] || echo "   Skipped $((${#skipped[@]} - 10)) more"
}
