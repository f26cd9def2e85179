#!/usr/bin/env bash
# run.sh BUILD: the tests of the Python package, with the module that BUILD has. Beside S3 regions
# (tests/support/with_rgw.sh) also those that need them.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
PYTHONPATH=$(realpath "$1")/python
export PYTHONPATH PYTHONDONTWRITEBYTECODE=1
# The oldest Python that is supported.
(cd "$here/.." && mypy --strict --no-incremental --python-version 3.9 godwit tests/sample.py)
exec /usr/bin/python3 -W error::ResourceWarning -m unittest discover --start-directory "$here" --verbose
