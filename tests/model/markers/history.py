"""Histories such as "drop:b publish:a start:ab". Each step names a method and a set of stores."""
import random

from .protocol import Protocol, Violation

SETUPS = [(mode, stores) for mode in ("sync", "semi_sync", "degrade") for stores in ("ab", "abc")]
STEPS = "publish publish exclude write write drop rejoin failover start".split()


def failure_of(history, setup, protocol=Protocol):
    """Returns the first violation in `history`, or None."""
    group = protocol(*setup)
    for step in history.split():
        name, letters = step.split(":")
        stores = frozenset(letters) & group.stores
        try:
            if stores and (group.state or name == "start"):
                getattr(group, name)(stores)
        except Violation as violation:
            return str(violation)
    return None


def random_history(seed, scripts):
    """Returns one of `scripts` with random steps inserted."""
    rng = random.Random(seed)
    steps = rng.choice(scripts).split()
    for _ in range(rng.randint(1, 40)):
        stores = "".join(rng.sample("abc", rng.randint(1, 3)))
        steps.insert(rng.randint(0, len(steps)), f"{rng.choice(STEPS)}:{stores}")
    return " ".join(steps)


def shorten(history, setup):
    """Removes the steps that the failure of `history` does not need."""
    steps = history.split()
    for index in reversed(range(len(steps))):
        shorter = steps[:index] + steps[index + 1:]
        if failure_of(" ".join(shorter), setup):
            steps = shorter
    return " ".join(steps)
