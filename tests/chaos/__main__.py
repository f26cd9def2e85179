"""Entry point of `python3 tests/chaos`. The command is implemented in runner.py."""
import pathlib
import signal
import sys
import traceback

sys.dont_write_bytecode = True
sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])  # For `chaos` and `support`.

from chaos.runner import main  # noqa: E402

signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))  # Unwinding stops the daemons.
try:
    sys.exit(main(sys.argv[1:]))
except Exception:
    traceback.print_exc()
    sys.exit(2)
