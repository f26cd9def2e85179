#!/usr/bin/env bash
# Usage: run.sh CATALOG_TRACE [RUNS [SEED]]
# Runs the models' self-checks, then checks that the C++ catalog matches its model.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
runs=${2:-1000}
seed=${3:-1}
python3 "$here/replica.py" "$runs" "$seed"
python3 "$here/catalog.py" --trace "$runs" "$seed" | "$1"
