"""A deterministic discrete-event simulation of hosts and a network. Times are in seconds."""
import heapq
import itertools
import math
import random
from typing import Callable, NamedTuple

ROUNDING_MARGIN = 1e-9  # keeps a timer from firing just before its deadline


class Simulation:
    """The true time, the queue of events, and the only source of randomness."""

    def __init__(self, seed):
        self.now = 0.0
        self.random = random.Random(seed)
        self._events = []
        self._tie_breaker = itertools.count()

    def after(self, delay, action):
        heapq.heappush(self._events, (self.now + delay, next(self._tie_breaker), action))

    def run(self, duration):
        end = self.now + duration
        while self._events and self._events[0][0] <= end:
            self.now, _, action = heapq.heappop(self._events)
            action()
        self.now = end


class Network:
    """Delivers messages late, out of order or never, but at most once."""

    MAX_RANDOM_DELAY = 8.0

    def __init__(self, simulation, round_trip):
        self.simulation = simulation
        self.round_trip = round_trip
        self.fault_rate = 0.0  # the probability of a loss, of a long delay, and of a reset
        self.delays = {}  # (source, target) -> additional delay; infinite for a cut link
        self.resets = set()  # the (source, target) links on which every call ends with a reset

    def send(self, source, target, action):
        """Runs `action` on the host `target` when the message arrives."""
        rng = self.simulation.random
        delay = self.round_trip / 2 * rng.uniform(1, 1.1)
        delay += self.delays.get((source.name, target.name), 0)
        if self._has_fault():
            delay += rng.uniform(0, self.MAX_RANDOM_DELAY)
        if delay < math.inf and not self._has_fault():
            self.simulation.after(delay, lambda: target.deliver(action))

    def is_reset(self, source, target):
        """Returns True if a call fails immediately, although its request is in flight."""
        return (source.name, target.name) in self.resets or self._has_fault()

    def _has_fault(self):
        return self.simulation.random.random() < self.fault_rate


class _Wait(NamedTuple):
    """Suspends a task until its condition holds or its deadline passes."""

    condition: Callable
    deadline: float

    def __await__(self):
        yield self


class Host:
    """A machine that runs one process, whose tasks are atomic between two `await`s."""

    def __init__(self, name, network, clock_rate=1.0, wall_offset=0.0):
        self.name = name
        self.network = network
        self.simulation = network.simulation
        self.clock_rate = clock_rate
        self.wall_offset = wall_offset
        self.process = None  # None while the host is down
        self.boot_id = 0
        self._boot_time = 0.0
        self._tasks = {}  # coroutine -> _Wait
        self._is_frozen = False
        self._backlog = []  # the messages and timers that a frozen process has not handled

    def now(self):
        """Returns the monotonic clock, which restarts from 0 at each boot."""
        return (self.simulation.now - self._boot_time) * self.clock_rate

    def wall_time(self):
        return self.simulation.now + self.wall_offset

    def boot(self, create_process):
        self.boot_id += 1
        self._boot_time = self.simulation.now
        self.process = create_process()

    def crash(self):
        self.process, self._tasks, self._backlog, self._is_frozen = None, {}, [], False

    def freeze(self):
        """Stops the process like SIGSTOP: the clocks run, and messages wait in the sockets."""
        self._is_frozen = True

    def thaw(self):
        backlog, self._backlog, self._is_frozen = self._backlog, [], False
        self.simulation.random.shuffle(backlog)
        for action in backlog:
            self.deliver(action)

    def deliver(self, action):
        """Runs `action` in the process, and then resumes every task whose condition holds."""
        if self._is_frozen:
            self._backlog.append(action)
        elif self.process is not None:
            action()
            while ready := [task for task, wait in self._tasks.items() if wait.condition()]:
                self._resume(ready[0])

    def spawn(self, coroutine):
        self._resume(coroutine)

    async def until(self, condition, deadline):
        """Waits for `condition`, at most until `deadline`. Returns the condition's last value."""
        if not condition() and self.now() < deadline:
            await _Wait(condition, deadline)
        return condition()

    async def sleep(self, duration):
        await self.until(lambda: False, self.now() + duration)

    async def call(self, peer, method, *arguments, deadline):
        """Calls a method of the process on `peer`, and returns the result.

        Returns None after a timeout or a connection reset. The request may still arrive later.
        """
        responses = []

        async def respond():
            response = await getattr(peer.process, method)(*arguments)
            self.network.send(peer, self, lambda: responses.append(response))

        self.network.send(self, peer, lambda: peer.spawn(respond()))
        if not self.network.is_reset(self, peer):
            await self.until(lambda: responses, deadline)
        return responses[0] if responses else None

    def _resume(self, task):
        self._tasks.pop(task, None)
        try:
            wait = self._tasks[task] = task.send(None)
        except StopIteration:
            return

        def expire():
            if self._tasks.get(task) is wait:
                self._resume(task)

        delay = (wait.deadline - self.now()) / self.clock_rate + ROUNDING_MARGIN
        self.simulation.after(delay, lambda: self.deliver(expire))
