#!/usr/bin/env bash
# install_recent_clients.sh DIRECTORY: installs current versions of awscli, boto3, pyarrow, s3cmd,
# rclone and restic into DIRECTORY/bin, unless they are already there. Debian's versions are years older
# and use the S3 protocol differently. Exits with 77 if micromamba is missing.
set -euo pipefail
exec 9>"$1.lock"
flock 9 # Parallel tests may call this script concurrently.
packages=('awscli>=2.23' 'boto3>=1.36' pyarrow s3cmd rclone restic)
[ "$(cat "$1/complete" 2>/dev/null)" != "${packages[*]}" ] || exit 0
command -v micromamba >/dev/null || exit 77
rm -rf "$1"
micromamba create -y -q -p "$1" -c conda-forge "${packages[@]}" >/dev/null
echo "${packages[*]}" >"$1/complete"
