"""Runs the snippets of truthound's page on cross-region replication, and checks their effects.

Only the package name and the bucket names are replaced.
"""

import json

import pytest

from godwit.stores import get_store
from godwit.stores.replication import ReplicatedStore
from support.wait import DEFAULT_TIMEOUT, eventually

MODES = """
from truthound.stores.replication.base import ReplicationMode

ReplicationMode.SYNC       # Wait for all replicas
ReplicationMode.ASYNC      # Fire and forget
ReplicationMode.SEMI_SYNC  # Wait for at least N replicas
"""

QUICK_START = """
from truthound.stores import get_store
from truthound.stores.replication.base import (
    ReplicationConfig,
    ReplicationMode,
    ReplicaTarget,
)

# Create primary and replica stores
primary = get_store("s3", bucket="primary-bucket", region="us-east-1")
replica1 = get_store("s3", bucket="replica-bucket", region="us-west-2")
replica2 = get_store("s3", bucket="replica-bucket", region="eu-west-1")

# Configure replication
config = ReplicationConfig(
    mode=ReplicationMode.ASYNC,
    targets=[
        ReplicaTarget(
            name="us-west-2",
            store=replica1,
            region="us-west-2",
            priority=1,
        ),
        ReplicaTarget(
            name="eu-west-1",
            store=replica2,
            region="eu-west-1",
            priority=2,
        ),
    ],
)
"""

TARGET = """
from truthound.stores.replication.base import ReplicaTarget, ReplicaHealth

target = ReplicaTarget(
    name="us-west-2",             # Unique name
    store=replica_store,          # Store backend
    region="us-west-2",           # Geographic region
    priority=1,                   # Failover priority (lower = higher)
    is_read_replica=False,        # Read-only replica
    sync_timeout_seconds=30.0,    # Sync operation timeout
    max_retry_attempts=3,         # Max retries on failure
    retry_delay_seconds=1.0,      # Base delay between retries
    health=ReplicaHealth.UNKNOWN, # Initial health status
)
"""

HEALTH_MANAGEMENT = """
# Mark health status
target.mark_healthy()
target.mark_degraded(lag_ms=5000)
target.mark_unhealthy()
target.mark_syncing()

# Pause/resume replication
target.pause()
target.resume()
"""

CONFIGURATION = """
from truthound.stores.replication.base import (
    ReplicationConfig,
    ReplicationMode,
    ReadPreference,
    ConflictResolution,
)

config = ReplicationConfig(
    mode=ReplicationMode.SEMI_SYNC,
    targets=[...],
    read_preference=ReadPreference.NEAREST,
    conflict_resolution=ConflictResolution.LAST_WRITE_WINS,
    min_sync_replicas=1,  # For semi-sync mode
    enable_health_checks=True,
    health_check_interval_seconds=30.0,
    max_replication_lag_ms=5000.0,
    enable_failover=True,
    enable_metrics=True,
)

# Validate configuration
config.validate()
"""

READ_PREFERENCES = """
from truthound.stores.replication.base import ReadPreference

ReadPreference.PRIMARY    # Always read from primary
ReadPreference.SECONDARY  # Prefer secondary replicas
ReadPreference.NEAREST    # Read from nearest replica
ReadPreference.ANY        # Read from any available
"""

CONFLICTS = """
from truthound.stores.replication.base import ConflictResolution

ConflictResolution.LAST_WRITE_WINS   # Most recent write wins
ConflictResolution.FIRST_WRITE_WINS  # First write wins
ConflictResolution.PRIMARY_WINS      # Primary always wins
ConflictResolution.MERGE             # Custom merge logic
ConflictResolution.MANUAL            # Require manual resolution
"""

HEALTH_STATUS = """
from truthound.stores.replication.base import ReplicaHealth, ReplicaState

# Health status
ReplicaHealth.HEALTHY    # Up and synchronized
ReplicaHealth.DEGRADED   # Up but lagging
ReplicaHealth.UNHEALTHY  # Down or unreachable
ReplicaHealth.UNKNOWN    # Status unknown

# Replica state
ReplicaState.ACTIVE   # Actively receiving writes
ReplicaState.PAUSED   # Temporarily paused
ReplicaState.SYNCING  # Catching up after failure
ReplicaState.FAILED   # Replication failed
ReplicaState.REMOVED  # Removed from replication
"""

METRICS = """
from truthound.stores.replication.base import ReplicationMetrics

metrics = ReplicationMetrics()

# Record operations
metrics.record_primary_write()
metrics.record_replication_success("us-west-2", time_ms=50.0)
metrics.record_replication_failure("eu-west-1")
metrics.record_conflict(resolved=True)
metrics.record_failover()
metrics.update_lag("us-west-2", lag_ms=100.0)

# Get statistics
print(f"Primary writes: {metrics.writes_to_primary}")
print(f"Replicated: {metrics.writes_replicated}")
print(f"Failed: {metrics.writes_failed}")
print(f"Conflicts: {metrics.conflicts_detected}")
print(f"Failovers: {metrics.failovers}")

# Success rate per replica
rate = metrics.get_replica_success_rate("us-west-2")
print(f"US-West-2 success rate: {rate:.1f}%")

# Average replication time
avg_time = metrics.get_average_replication_time()
print(f"Avg replication time: {avg_time:.2f}ms")

# Full metrics dict
metrics_dict = metrics.to_dict()
"""

HIGH_AVAILABILITY = """
config = ReplicationConfig(
    mode=ReplicationMode.SEMI_SYNC,
    min_sync_replicas=1,  # At least 1 replica must ack
    targets=[
        ReplicaTarget(
            name="us-west-2",
            store=get_store("s3", bucket="bucket-west", region="us-west-2"),
            region="us-west-2",
            priority=1,
        ),
        ReplicaTarget(
            name="eu-west-1",
            store=get_store("s3", bucket="bucket-eu", region="eu-west-1"),
            region="eu-west-1",
            priority=2,
        ),
    ],
    read_preference=ReadPreference.NEAREST,
    enable_failover=True,
    max_replication_lag_ms=5000.0,
)
"""

READ_SCALING = """
config = ReplicationConfig(
    mode=ReplicationMode.ASYNC,
    targets=[
        ReplicaTarget(
            name="read-replica-1",
            store=read_store_1,
            region="us-east-1",
            is_read_replica=True,
        ),
        ReplicaTarget(
            name="read-replica-2",
            store=read_store_2,
            region="us-east-1",
            is_read_replica=True,
        ),
    ],
    read_preference=ReadPreference.SECONDARY,
)
"""

DISASTER_RECOVERY = """
config = ReplicationConfig(
    mode=ReplicationMode.SYNC,  # Strong consistency
    targets=[
        ReplicaTarget(
            name="dr-site",
            store=dr_store,
            region="us-west-2",
            priority=1,
            sync_timeout_seconds=60.0,
            max_retry_attempts=5,
        ),
    ],
    conflict_resolution=ConflictResolution.PRIMARY_WINS,
    enable_health_checks=True,
    health_check_interval_seconds=10.0,
)
"""

HEALTH_MONITORING = """
# Check health before operations
for target in config.targets:
    if target.health == ReplicaHealth.UNHEALTHY:
        # Alert or take action
        pass

# Monitor lag
for target in config.targets:
    if target.replication_lag_ms > config.max_replication_lag_ms:
        target.mark_degraded(target.replication_lag_ms)
"""

PAGE = [
    MODES,
    QUICK_START,
    TARGET,
    HEALTH_MANAGEMENT,
    CONFIGURATION,
    READ_PREFERENCES,
    CONFLICTS,
    HEALTH_STATUS,
    METRICS,
    HIGH_AVAILABILITY,
    READ_SCALING,
    DISASTER_RECOVERY,
    HEALTH_MONITORING,
]


class Page:
    """Runs the snippets in the shared namespace `names`, as a reader of the page would."""

    def __init__(self, home, cleanup, new_store):
        self.home, self.cleanup, self.new_store = home, cleanup, new_store
        self.replacements = {"truthound": "godwit"}
        stores = ("replica_store", "read_store_1", "read_store_2", "dr_store")
        self.names = {name: new_store(name) for name in stores}

    def run_up_to(self, last):
        """Runs all snippets up to and including `last`, and returns the resulting config."""
        for snippet in PAGE[: PAGE.index(last) + 1]:
            for original, replacement in self.replacements.items():
                snippet = snippet.replace(original, replacement)
            exec(snippet, self.names)
        return self.names["config"]

    def open(self, config, primary=None):
        store = ReplicatedStore(
            primary or self.new_store("primary"), config, data_dir=f"{self.home}/state"
        )
        self.cleanup.callback(store.close, 0)
        return store


@pytest.fixture
def new_store(request, directory):
    """Returns a function that opens a new store: a directory, or a bucket with `also_on_minio`."""
    if getattr(request, "param", "directory") == "directory":
        return directory
    servers = request.getfixturevalue("minio_pair")

    def new_bucket(name):
        server = servers.a if name == "primary" else servers.b
        return get_store("s3", bucket=server.new_bucket(), endpoint_url=server.endpoint)

    return new_bucket


also_on_minio = pytest.mark.parametrize(
    "new_store", ["directory", pytest.param("minio", marks=pytest.mark.tools)], indirect=True
)


@pytest.fixture
def page(home, new_store, cleanup):
    return Page(home, cleanup, new_store)


@pytest.fixture
def clusters(ceph_or_minio, redirect_region):
    """Maps the page's three regions to two S3 servers."""
    a, b = ceph_or_minio.a, ceph_or_minio.b
    clusters = {"us-east-1": a, "us-west-2": b, "eu-west-1": a}
    for region, cluster in clusters.items():
        redirect_region(region, cluster.endpoint)
    return clusters


def check_replication(store):
    """Saves five items, and checks that every target and the metrics reflect them."""
    ids = [store.save({"run_id": f"run-{i}", "passed": i > 1}) for i in range(5)]
    targets = store.config.targets
    eventually(lambda: store.metrics.writes_replicated == len(ids) * len(targets))
    for target in targets:
        assert target.store.get("run-1") == {"run_id": "run-1", "passed": False}
        assert target.store.list_ids() == ids
        # A new target counts as lagging until it has been compared with the primary once.
        eventually(lambda: target.replication_lag_ms == 0)
        assert store.metrics.get_replica_success_rate(target.name) == 100
    assert store.metrics.writes_to_primary == len(ids)
    assert store.metrics.writes_failed == 0
    assert 0 < store.metrics.get_average_replication_time() < DEFAULT_TIMEOUT * 1000
    assert store.get("run-4") == {"run_id": "run-4", "passed": True}


@also_on_minio
def test_all_snippets_run(page):
    page.run_up_to(PAGE[-1])


# Elements: A30 A31 A32 A33 A34
def test_metrics_report_what_was_recorded(page):
    page.run_up_to(METRICS)
    expected = {
        "writes_to_primary": 1,
        "writes_replicated": 1,
        "writes_failed": 1,
        "conflicts_detected": 1,
        "conflicts_resolved": 1,
        "failovers": 1,
        "current_lag_ms": {"us-west-2": 100.0},
        "average_replication_time_ms": 50.0,
        "replica_success_rates": {"us-west-2": 100.0, "eu-west-1": 0.0},
    }
    assert page.names["metrics_dict"] == expected


@also_on_minio
def test_configuration_replicates_to_a_target_that_was_marked_and_resumed(page):
    config = page.run_up_to(CONFIGURATION)
    config.targets = [page.names["target"]]  # The snippet has the placeholder `[...]`.
    check_replication(page.open(config))


@also_on_minio
def test_read_replicas_receive_every_write(page):
    check_replication(page.open(page.run_up_to(READ_SCALING)))


@also_on_minio
def test_sync_write_is_at_the_recovery_site_when_it_returns(page):
    store = page.open(page.run_up_to(DISASTER_RECOVERY))
    store.save({"run_id": "first"})
    assert page.names["dr_store"].exists("first")


@also_on_minio
def test_monitoring_detects_a_lagging_target(page):
    config = page.run_up_to(READ_SCALING)
    config.max_replication_lag_ms = 50
    with page.open(config) as store:
        config.targets[0].pause()
        store.save({"run_id": "late"})
        eventually(lambda: config.targets[0].replication_lag_ms > 50)
        exec(HEALTH_MONITORING, page.names)
        assert config.targets[0].health == page.names["ReplicaHealth"].DEGRADED


def test_quick_start(clusters, page):
    replica_bucket = clusters["us-west-2"].new_bucket()
    clusters["eu-west-1"].client.create_bucket(Bucket=replica_bucket)
    page.replacements["primary-bucket"] = clusters["us-east-1"].new_bucket()
    page.replacements["replica-bucket"] = replica_bucket
    config = page.run_up_to(QUICK_START)
    check_replication(page.open(config, page.names["primary"]))
    for region in ("us-west-2", "eu-west-1"):
        body = clusters[region].read(replica_bucket, "run-1")
        assert json.loads(body) == {"run_id": "run-1", "passed": False}


def test_high_availability(clusters, page):
    page.replacements["bucket-west"] = clusters["us-west-2"].new_bucket()
    page.replacements["bucket-eu"] = clusters["eu-west-1"].new_bucket()
    primary = get_store("s3", bucket=clusters["us-east-1"].new_bucket(), region="us-east-1")
    check_replication(page.open(page.run_up_to(HIGH_AVAILABILITY), primary))
