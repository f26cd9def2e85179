"""Says whether the history of one key is one that a single register could have.

Every put has a value of its own, so a read tells which put it saw. Two times are sure of a change:
by `known` it had taken effect (its acknowledgement, or a read that saw it, had ended), and at
`seen` or later it still stood (the last of those began then). If another change stood between a
value's `known` and a read of that value, the read is stale.
"""
import math
from dataclasses import dataclass, field


TARGETS = 2  # of the group


@dataclass(frozen=True)
class Operation:
    kind: str                 # put, remove or read
    value: str | None         # the name of the value; None: nothing is there
    begin: float
    end: float
    outcome: str = "done"     # of a change: done, refused (it must have no effect) or unknown
    strict: bool = True       # of a read: by the primary. Others must show what was acknowledged
    copies: int = TARGETS     # of a change: so many targets had it when it was acknowledged
    final: bool = False       # of a read: all faults were over, and every target had everything
    # In a group without a primary:
    store: str | None = None  # that took the change, or answered the read; None: all had the value
    at_least: str | None = None  # of a read: it asked for this value, or what came after it
    note: dict = field(default_factory=dict, compare=False)

    def __str__(self):
        note = " ".join(f"{name}={value}" for name, value in self.note.items())
        return (f"{self.begin:8.3f} - {self.end:8.3f}  {self.kind:6} {self.value or '(nothing)':12} "
                f"{self.outcome if self.kind != 'read' else ''} {note}").rstrip()


@dataclass(frozen=True)
class Violation:
    what: str
    read: Operation
    other: Operation | None = None
    is_missing: bool = False  # the read should have shown `other`


def judge_origin(read, put):
    """Why `read` cannot have shown what `put` has written; None: it can."""
    if put is None:
        return Violation("read a value that nobody has written", read)
    if put.outcome == "refused":
        return Violation("a refused write took effect", read, put)
    if put.begin > read.end:
        return Violation("read a value before it was written", read, put)
    return None


@dataclass
class Standing:
    """What is sure of the time in which a change stood."""
    change: Operation
    known: float
    seen: float


def check(history, lost=()):
    """The violations in the operations of one key, and how many reads only `lost` excuses.

    `lost` may have
      "primary"  it was away for a while, and with it, until it is back, what no target had
      "catalog"  with the data_dir: a removal that a target had not heard of is undone (known-limits.md)
      "node"     the primary's: a put that no target had outlives a removal at the next one (the same)
    """
    return _Judge(history, lost).judge()


class _Judge:
    def __init__(self, history, lost):
        self.lost = lost
        self.reads = [each for each in history if each.kind == "read"]
        changes = [each for each in history if each.kind != "read"]
        self.puts = {each.value: each for each in changes if each.kind == "put"}
        changes = [each for each in changes if each.outcome != "refused"]
        self.acknowledged = {id(each): self.standing(each, []) for each in changes}
        witnesses = {}
        for read in self.reads:
            if read.strict and read.value is not None:
                witnesses.setdefault(read.value, []).append(read)
        self.observed = {id(each): self.standing(each, witnesses.get(each.value, ()))
                         for each in changes}
        # Before all of them the key was empty, unless it was put before the history began.
        start = Operation("remove", None, -math.inf, -math.inf)
        self.removals = [each for each in changes if each.kind == "remove"] + [start]

    @staticmethod
    def standing(change, witnesses):
        ends = [change.end] if change.outcome == "done" else []
        return Standing(change, min([*ends, *(read.end for read in witnesses)], default=math.inf),
                        max([change.begin, *(read.begin for read in witnesses)]))

    def judge(self):
        violations, excused = [], 0
        for read in self.reads:
            violation = self.judge_value(read) if read.value is not None else self.judge_nothing(read)
            if violation and violation.is_missing and self.is_excused(violation.other, read):
                excused += 1
            elif violation and violation.is_missing and self.is_removal_undone(read):
                excused += 1
            elif violation:
                violations.append(violation)
        return violations, excused

    def judge_value(self, read):
        put = self.puts.get(read.value)
        impossible = judge_origin(read, put)
        if impossible:
            return impossible
        newer = self.newer(read, put, self.standings(read)[id(put)].known)
        if newer:
            return Violation(f"stale: a {newer.kind} has taken effect since", read, newer, is_missing=True)
        return None

    def judge_nothing(self, read):
        """Some removal must explain it: one that began before the read ended, with no put since."""
        missing = []
        for removal in self.removals:
            if removal.begin > read.end:
                continue
            known = removal.end if removal.outcome == "done" else math.inf
            if read.strict:
                known = min(known, read.end)
            put = self.newer(read, removal, known, kind="put")
            if put is None:
                return None
            missing.append(put)
        return Violation("lost: nothing is there, and nobody has removed it", read,
                         max(missing, key=lambda put: (self.is_excused(put, read), put.begin)),
                         is_missing=True)

    def standings(self, read):
        return self.observed if read.strict else self.acknowledged

    def newer(self, read, shown, known, kind=None):
        """A change that stood after `shown` did and before `read` began; one without excuse first."""
        found = [each.change for each in self.standings(read).values()
                 if each.change is not shown and kind in (None, each.change.kind)
                 and each.known < read.begin and self.since(each, read) > known]
        return min(found, key=lambda each: (self.is_excused(each, read), -each.begin), default=None)

    def since(self, standing, read):
        # What is lost and found again may show a value, another one, and the first one again.
        return standing.seen if read.strict and not self.lost else standing.change.begin

    def is_removal_undone(self, read):
        """The last change was a removal, and the read shows what a store had that knew nothing of it."""
        shown = self.puts.get(read.value)
        for removal in self.removals if shown else ():
            end = removal.end if removal.outcome == "done" else math.inf
            is_last = (shown.begin < end and removal.begin < read.end
                       and not self.newer(read, shown, end, kind="put"))
            was_unheard = ("catalog" in self.lost and removal.copies < TARGETS
                           or "node" in self.lost and shown.copies == 0)
            if is_last and was_unheard:
                return True
        return False

    def is_excused(self, missing, read):
        if "catalog" in self.lost and missing.kind == "remove" and missing.copies < TARGETS:
            return True
        return "primary" in self.lost and missing.copies == 0 and not read.final
