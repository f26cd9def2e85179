#!/usr/bin/env bash
# install_recent_clients.sh DIRECTORY: installs current versions of awscli, boto3, s3cmd, rclone and
# restic into DIRECTORY/bin, unless they are already there. Debian's versions are years older and use
# the S3 protocol differently. Exits with 77 if micromamba is missing.
set -euo pipefail
exec 9>"$1.lock"
flock 9 # Parallel tests may call this script concurrently.
[ ! -e "$1/complete" ] || exit 0
command -v micromamba >/dev/null || exit 77
rm -rf "$1"
micromamba create -y -q -p "$1" -c conda-forge 'awscli>=2.23' 'boto3>=1.36' s3cmd rclone restic >/dev/null
touch "$1/complete"
