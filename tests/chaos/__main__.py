"""Entry point of `python3 tests/chaos`. The command is implemented in runner.py."""
import pathlib
import signal
import sys
import traceback

sys.dont_write_bytecode = True
# Makes the packages `chaos` and `support` importable.
sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])

from chaos.runner import main  # noqa: E402

# Turn SIGTERM into SystemExit, so that the cleanup code stops the daemons.
signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))
try:
    sys.exit(main(sys.argv[1:]))
except Exception:
    traceback.print_exc()
    sys.exit(2)
