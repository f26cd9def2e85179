#!/usr/bin/env bash
# todays_clients.sh DIRECTORY: puts today's awscli, boto3, s3cmd, rclone and restic into DIRECTORY/bin,
# where they are not yet. Debian's are years older, and speak S3 differently. Ends with 77 where
# there is no micromamba.
set -euo pipefail
[ ! -e "$1/complete" ] || exit 0
command -v micromamba >/dev/null || exit 77
rm -rf "$1"
micromamba create -y -q -p "$1" -c conda-forge 'awscli>=2.23' 'boto3>=1.36' s3cmd rclone restic >/dev/null
touch "$1/complete"
