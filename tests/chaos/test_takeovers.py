"""Two rounds of `python3 tests/chaos takeovers`."""
import pytest

from chaos.takeovers import ShardClient, TakeoverCluster


@pytest.mark.chaos
@pytest.mark.databases
@pytest.mark.usefixtures("postgres_servers")
def test_a_takeover_passes_and_a_lost_write_fails(tool, build, tmp_path, monkeypatch):
    tool("minio")
    send = ShardClient.send

    def acknowledge_without_writing(client, node, method, key, query=(), *rest):
        if method == "PUT" and not query:
            return client.cluster.now(), client.cluster.now(), (200, {}, b"")
        return send(client, node, method, key, query, *rest)

    with TakeoverCluster(build / "godwit", tmp_path, number=2) as cluster:
        cluster.start().run_round(1, "freeze")
        # On an overloaded machine, a takeover can be slower than a failover.
        assert all("changed the epochs" in each for each in cluster.violations), cluster.violations
        monkeypatch.setattr(ShardClient, "send", acknowledge_without_writing)
        cluster.run_round(2, "terminate")
        assert any(violation.startswith("G1") for violation in cluster.violations)
        assert any("is not announced" in violation for violation in cluster.violations)
