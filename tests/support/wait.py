"""eventually(): polls for a condition. Tests use this function instead of sleeping."""
import os
import time

# This limit only ends a test that would otherwise hang. It does not measure speed. Shorten it while
# you debug tests that fail.
DEFAULT_TIMEOUT = int(os.environ.get("TEST_WAIT_SECONDS", 120))


def eventually(check, *, timeout=DEFAULT_TIMEOUT, ignoring=(), interval=0.05):
    """Calls `check` until it returns a true value, and returns that value.

    An AssertionError, or an exception of a type in `ignoring`, counts as "not yet". After `timeout`
    seconds, raises an AssertionError that names the check and its last result or exception.
    """
    __tracebackhide__ = True
    deadline = time.monotonic() + timeout
    while True:
        cause = None
        try:
            if result := check():
                return result
        except (AssertionError, *ignoring) as error:
            result = cause = error
        if time.monotonic() >= deadline:
            name = getattr(check, "__qualname__", repr(check))
            raise AssertionError(f"{name} did not succeed in {timeout} s: {result!r}") from cause
        time.sleep(interval)
