"""The test hooks of src/world/test_hooks.h."""
import subprocess

# Keeps a nearly full disk on the test machine out of a daemon's status. A test that starts godwit
# with an environment of its own must add this variable.
AMPLE_SPACE = {"GODWIT_TEST_AMPLE_SPACE": "64MiB"}


def require_hook(binary, variable):
    """Raises RuntimeError if `binary` was built without the hook `variable`."""
    # An optimizing compiler stores a short text in pieces of 16 bytes.
    if subprocess.run(["grep", "-qF", variable[:16], binary]).returncode:
        raise RuntimeError(f"{binary} ignores {variable}: build it with -DGODWIT_TEST_HOOKS=ON")
