"""Checks the responses of a group. Requests do not overlap, but a failed one may act later."""
ABSENT, PRESENT, LOCKED, DELETED = "absent", "present", "locked", "deleted"


class CheckFailed(Exception):
    pass


def expect(condition, message):
    if not condition:
        raise CheckFailed(message)


class Register:
    """The values that a linearizable register (G1) may have."""

    def __init__(self, name, value=None):
        self.name, self.possible = name, {value}
        self.pending = set()  # the values of failed writes that may still take effect

    def write(self, value, is_acknowledged):
        if is_acknowledged:
            self.possible, self.pending = {value}, set()  # G2
        else:
            self.pending.add(value)

    def end_pending(self):
        self.possible, self.pending = self.possible | self.pending, set()

    def read(self, value):
        expect(value in self.possible | self.pending,
               f"{self.name} is {value}, not {' or '.join(sorted(map(str, self.possible)))}")
        self.possible = {value}


class Checker:
    """Treats the access key, the bucket and each version as a register."""

    def __init__(self):
        self.access_key, self.bucket = Register("the access key"), Register("the bucket")
        self.versions, self.incarnations = {}, {}  # by Version

    def add_version(self, incarnation, version, is_acknowledged):
        self.incarnations[version] = incarnation
        self.versions[version] = Register(f"version {version.id}", ABSENT)
        self.versions[version].write(PRESENT, is_acknowledged)
        if is_acknowledged:
            self.bucket.read(incarnation)
            self.bucket.write(incarnation, is_acknowledged)
            for register in self.versions.values():
                register.end_pending()

    def delete_version(self, _incarnation, version, is_acknowledged):
        register = self.versions[version]
        if register.possible == {LOCKED}:
            expect(not is_acknowledged, f"{register.name} was locked")
        elif register.possible != {DELETED}:
            register.write(DELETED if is_acknowledged else ABSENT, is_acknowledged)

    def lock_version(self, _incarnation, version, is_acknowledged):
        register = self.versions[version]
        if register.possible == {DELETED}:
            expect(not is_acknowledged, f"{register.name} was deleted")
        else:
            register.write(LOCKED, is_acknowledged)

    def create_bucket(self, incarnation, is_acknowledged):
        if is_acknowledged:
            self.bucket.read(None)
        self.bucket.write(incarnation, is_acknowledged)

    def delete_bucket(self, incarnation, is_acknowledged):
        if is_acknowledged:
            self.bucket.read(incarnation)
        self.bucket.write(None, is_acknowledged)

    def list_versions(self, listing):
        self.bucket.read(listing.bucket)
        expect(listing.has_object_lock or not listing.bucket, "the bucket has lost object lock")
        newest = max(listing.versions, default=None)
        expect(listing.current == (None if newest and newest.is_marker else newest),
               f"{listing.current} is current, but {newest} is the newest")
        for version, register in self.versions.items():
            state = ABSENT
            if version in listing.versions and listing.bucket:
                expect(self.incarnations[version] == listing.bucket,
                       f"{register.name} belongs to a deleted bucket")
                state = LOCKED if version.id in listing.locked else PRESENT
            if register.possible == {DELETED}:
                expect(state == ABSENT, f"{register.name} has returned")
            else:
                register.read(state)
