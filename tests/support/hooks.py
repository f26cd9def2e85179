"""The test hooks of src/world/test_hooks.h."""
import subprocess


def require_hook(binary, variable):
    """Raises RuntimeError if `binary` was built without the hook `variable`."""
    if subprocess.run(["grep", "-qF", variable, binary]).returncode:
        raise RuntimeError(f"{binary} ignores {variable}: build it with -DGODWIT_TEST_HOOKS=ON")
