"""Timestamps for tests of point-in-time restore."""
import datetime

from support.wait import eventually

# More than the resolution of godwit's timestamps and of file modification times.
_TICK = datetime.timedelta(milliseconds=10)


def instant_between_writes():
    """Returns a time that is later than all earlier writes and earlier than all later writes."""
    instant = datetime.datetime.now(datetime.timezone.utc) + _TICK
    eventually(lambda: datetime.datetime.now(datetime.timezone.utc) > instant + _TICK,
               interval=0.01)
    return instant
