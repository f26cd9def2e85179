"""Entry point of `python3 tests/chaos`. See runner.py, guarantees_runner.py and takeovers.py."""
import pathlib
import signal
import sys
import traceback

sys.dont_write_bytecode = True
# Makes the packages `chaos` and `support` importable.
sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])

from chaos import guarantees_runner, runner  # noqa: E402

# Turn SIGTERM into SystemExit, so that the cleanup code stops the daemons.
signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))
try:
    if sys.argv[1:2] == ["guarantees"]:
        sys.exit(guarantees_runner.main(sys.argv[2:]))
    if sys.argv[1:2] == ["takeovers"]:
        from chaos import takeovers  # Only this command needs boto3.
        sys.exit(takeovers.main(sys.argv[2:]))
    sys.exit(runner.main(sys.argv[1:]))
except Exception:
    traceback.print_exc()
    sys.exit(2)
