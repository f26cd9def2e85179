"""The requests that a primary serves. Each returns its response, or raises Unavailable."""
from typing import NamedTuple

from .replication import Replication
from .rows import (ACCESS_KEY, BUCKET, CURRENT, VERSIONING, Incarnation, Version, history_row,
                   is_of_key, lock_row)


class Refused(Exception):
    """The request has failed without any effect."""


class Listing(NamedTuple):
    bucket: Incarnation
    has_object_lock: bool
    current: Version
    versions: list
    locked: set


def is_of_bucket(name):
    return name != ACCESS_KEY


class Group(Replication):
    """Serves one request at a time, which stands for the locks of the key and of the bucket."""

    def prepare(self, wanted):
        """Brings the rows of a request into a state that the request may reveal or build on."""
        self.inherit(wanted)
        for name in (ACCESS_KEY, BUCKET, CURRENT):
            if wanted(name) and self.is_contested(name):
                self.write(name, self.primary[name].value)
        if wanted(CURRENT):
            self.make_newest_current()
        self.await_commit(wanted)

    def await_commit(self, wanted):
        rows = [(name, row) for name, row in self.primary.rows.items() if wanted(name)]
        if any(all(store[name].stamp != row.stamp for store in self.targets())
               for name, row in rows):
            self.commit(wanted)

    def is_contested(self, name):
        """Decision 35: a store that is not queried may hold a write of an epoch in between."""
        unqueried = self.diverged - self.caught_up - set(self.reachable)
        row = self.primary[name]
        return bool(unqueried) and name in self.primary.rows and row.stamp.epoch + 1 < self.epoch

    def make_newest_current(self):
        """Repairs a key whose rows come from several epochs, or have arrived only in part."""
        current = self.primary[CURRENT].value
        history = [each for each in self.primary.history() if each not in self.primary.leftovers()]
        if not history or current and current > history[0]:
            return
        if current:
            self.write(history_row(current.id), current)
        if current or not history[0].is_marker:
            self.write(CURRENT, None if history[0].is_marker else history[0])

    def begin_write(self, incarnation):
        self.prepare(is_of_bucket)
        self.check_incarnation(incarnation)
        self.remove_leftovers()

    def check_incarnation(self, incarnation):
        if not incarnation or self.primary[BUCKET].value != incarnation:
            raise Refused

    def remove_leftovers(self):
        for marker in self.primary.leftovers():
            self.write(history_row(marker.id), None)

    # Objects.

    def list_versions(self):
        self.prepare(is_of_bucket)
        store, versions = self.primary, self.primary.versions()
        bucket = store[BUCKET].value
        return Listing(bucket, store[VERSIONING].value == bucket, store[CURRENT].value, versions,
                       {each.id for each in versions if store[lock_row(each.id)].value})

    def add_version(self, incarnation, version):
        """Serves a put, or a delete if `version` is a marker."""
        self.begin_write(incarnation)
        if current := self.primary[CURRENT].value:
            self.write(history_row(current.id), current)
        if version.is_marker:
            self.write(history_row(version.id), version)
        self.write(CURRENT, None if version.is_marker else version)
        self.commit(is_of_key)

    def delete_version(self, incarnation, version):
        self.begin_write(incarnation)
        if self.primary[lock_row(version.id)].value:
            raise Refused
        versions = self.primary.versions()
        previous = next((each for each in versions[1:2] if not each.is_marker), None)
        if versions[:1] == [version] and version.is_marker and previous:
            self.write(CURRENT, previous)
            self.commit(is_of_key)
            self.write(history_row(version.id), None)
        else:
            self.write(history_row(version.id), None)
            if version == self.primary[CURRENT].value:
                self.write(CURRENT, previous)
        self.commit(is_of_key)

    def lock_version(self, incarnation, version):
        self.begin_write(incarnation)
        if version.is_marker or version not in self.primary.versions():
            raise Refused
        self.write(lock_row(version.id), True)
        self.commit(is_of_key)

    # Buckets and access keys.

    def create_bucket(self, incarnation):
        self.prepare(is_of_bucket)
        if self.primary[BUCKET].value:
            raise Refused
        self.write_in_order((VERSIONING, incarnation), (BUCKET, incarnation))

    def delete_bucket(self, incarnation):
        self.begin_write(incarnation)
        if self.primary.versions():
            raise Refused
        self.write_in_order((BUCKET, None), (VERSIONING, None))

    def write_in_order(self, *records):
        for name, value in records:
            self.write(name, value)
            self.commit(is_of_bucket)

    def read_access_key(self):
        self.prepare(ACCESS_KEY.__eq__)
        return self.primary[ACCESS_KEY].value

    def write_access_key(self, value):
        self.prepare(ACCESS_KEY.__eq__)
        self.write(ACCESS_KEY, value)
        self.commit(ACCESS_KEY.__eq__)
