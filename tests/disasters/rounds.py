"""One round of the suite: the plan that a seed selects, the disaster, and the checks."""
import contextlib
import itertools
import random
import time
from concurrent.futures import ThreadPoolExecutor

from disasters.applications import APPLICATIONS, ApplicationError
from disasters.service import BUCKET, Service
from support.gateway import noise

COMBINATIONS = list(itertools.product((False, True), ("async", "catch-up", "recover"), APPLICATIONS))
LINK_BYTES_PER_SECOND = 250_000
SUCCESSOR_BATCH = 100  # The primary's batches are numbered from 1.


class Damage(Exception):
    """The application's data did not survive."""


class Plan:
    """The choices of one round. Consecutive seeds cycle through COMBINATIONS."""

    def __init__(self, seed):
        choices = random.Random(seed)
        self.seed = seed
        self.is_versioned, self.disaster, self.application = COMBINATIONS[seed % len(COMBINATIONS)]
        self.mode = {"async": "async", "catch-up": "semi_sync",
                     "recover": choices.choice(["async", "semi_sync"])}[self.disaster]
        self.writes = choices.randint(2, 3)  # These follow the first write, which is replicated.
        self.bytes_per_write = choices.randint(800_000, 1_500_000)
        # The time of the disaster, as a share of the time that the link needs for those writes.
        self.moment = choices.uniform(0, 1.3)

    def __str__(self):
        return (f"seed {self.seed} ({self.application}, {self.disaster}, "
                f"{'versioned' if self.is_versioned else 'unversioned'})")

    def data_of(self, batch):
        size = self.bytes_per_write // APPLICATIONS[self.application].AMPLIFICATION
        return noise(size, (self.seed, batch))


class Round(contextlib.ExitStack):
    """Runs a plan in the folder `home`, and ends all its processes on exit."""

    def __init__(self, plan, binary, home):
        super().__init__()
        self._plan, self._home = plan, home
        self._service = self.enter_context(Service(binary, home, plan.mode))
        self._writer = self.enter_context(ThreadPoolExecutor(1))
        # The last batches whose write has begun, has finished, and must survive.
        self._begun = self._finished = self._replicated = 0

    def run(self, template, *, drain, keep_running):
        """Returns a description of the outcome, or raises Damage."""
        plan, service = self._plan, self._service
        service.create()
        if plan.is_versioned:
            service.primary.s3.put_bucket_versioning(
                Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
        keep_running &= plan.disaster != "recover"
        application = self._start_application("before", keep_running and service.behind_proxy())
        application.create(template)
        began = time.monotonic()
        self._write(application, 1)
        seconds_per_write = time.monotonic() - began
        self._drain()

        if drain:
            writes = self._lose_drained_primary(application, seconds_per_write)
        else:
            writes = self._lose_primary(application)
        if not keep_running:
            application.kill()
        last_at_lost_primary = self._begun
        if plan.disaster == "recover":
            service.recover()
        else:
            service.promote_target("failover")
        writes.exception()  # Waits for the interrupted write, which may fail.
        application.kill()
        if self._finished > last_at_lost_primary:
            self._replicated = self._finished
        service.wait_for_writes()
        survivor = self._continue_at_successor()
        self._fail_back({survivor, SUCCESSOR_BATCH})
        return f"write {survivor} of {self._begun} survived"

    def _start_application(self, name, site=None):
        """Returns the application at `site` or the current primary, without any local state."""
        site = site or self._service.primary
        application = APPLICATIONS[self._plan.application](self._home / name, site)
        self.callback(application.kill)
        return application

    def _write(self, application, count):
        for _ in range(count):
            self._begun = batch = self._begun + 1
            application.write(batch, self._plan.data_of(batch), kept=batch - 1)
            self._finished = batch

    def _drain(self):
        self._service.drain()
        self._replicated = self._finished

    def _start_writes(self, application):
        """Starts the writes that the target will lag behind, and returns their Future."""
        if self._plan.mode == "semi_sync":
            self._service.target.kill()
        return self._writer.submit(self._write, application, self._plan.writes)

    def _lose_primary(self, application):
        """Kills the primary while writes are crossing the slow link, and returns their Future."""
        plan, service = self._plan, self._service
        service.limit_link(LINK_BYTES_PER_SECOND)
        writes = self._start_writes(application)
        if not service.target.is_running():
            writes.result()
            service.start_target()
        time.sleep(plan.moment * plan.writes * plan.bytes_per_write / LINK_BYTES_PER_SECOND)
        if writes.done():
            writes.result()
            # The status describes the target's catalog, which `recover` does not have.
            if plan.disaster != "recover" and service.has_caught_up():
                self._replicated = self._finished
        service.lose_primary()
        service.limit_link(None)
        return writes

    def _lose_drained_primary(self, application, seconds_per_write):
        """Kills the application during its writes, and the primary once the target has them all."""
        plan, service = self._plan, self._service
        writes = self._start_writes(application)
        time.sleep(plan.moment * plan.writes * seconds_per_write)
        if writes.done():
            writes.result()
        application.kill()
        writes.exception()
        if not service.target.is_running():
            service.start_target()
        self._drain()
        service.lose_primary()
        return writes

    def _continue_at_successor(self):
        """Checks the data, and adds a batch to the newest survivor. Returns that survivor."""
        application = self._start_application("successor")
        states = [{batch - 1, batch} - {0} for batch in range(self._replicated, self._begun + 1)]
        survivor = max(self._check(application, states, "after the disaster"))
        application.resume()
        application.write(SUCCESSOR_BATCH, self._plan.data_of(SUCCESSOR_BATCH), kept=survivor)
        application.stop()
        return survivor

    def _fail_back(self, state):
        """Brings the former primary back, makes it the primary again, and checks the data there."""
        service = self._service
        expected = service.primary.versions()
        if not service.target.is_running():
            service.start_target()
        service.drain()
        changes = service.primary.versions() ^ expected
        service.promote_target("switchover")
        changes |= service.primary.versions() ^ expected
        self._check(self._start_application("failback"), [state], "after the return")
        if changes:
            keys = sorted({key for key, *_ in changes})
            raise Damage("the return changed these keys:\n" + "\n".join(keys))

    def _check(self, application, states, when):
        """Returns the set of restored batches, which must be intact and one of `states`."""
        try:
            batches = application.restore()
        except ApplicationError as error:
            raise Damage(f"{when}, {error}") from error
        if set(batches) not in states:
            raise Damage(f"{when}, the batches are {sorted(batches)}, and not one of {states}")
        for batch, data in batches.items():
            if data != self._plan.data_of(batch):
                raise Damage(f"{when}, batch {batch} has the wrong content")
        return set(batches)
