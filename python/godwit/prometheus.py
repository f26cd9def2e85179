"""Exports godwit's metrics through the package `prometheus_client`, which you install separately.

    prometheus_client.REGISTRY.register(Collector(store))
"""

from __future__ import annotations

import importlib
import re
from typing import Any, Protocol

__all__ = ["Collector", "MetricsSource"]

# prometheus_client would append "_total" to such a name, so these counters are exported untyped.
_COUNTER_WITHOUT_SUFFIX = re.compile(r"^(# TYPE \S+)(?<!_total) counter$", re.MULTILINE)


class MetricsSource(Protocol):
    """A `godwit.ReplicatedStore` or a `godwit.backup.ReplicationManager`."""

    def prometheus_metrics(self) -> str:
        """Returns the metrics in the Prometheus text format."""


class Collector:
    """A `prometheus_client` collector that reads the metrics of `sources` at each scrape.

    Pass all stores and managers to one collector, because they share their metric names. The label
    `group` distinguishes them. Raises ImportError without `prometheus_client`. Thread-safe.
    """

    def __init__(self, *sources: MetricsSource) -> None:
        self._parser = importlib.import_module("prometheus_client.parser")
        self._sources = sources

    def describe(self) -> list[Any]:
        """Returns no metrics, so that registering the collector opens no store."""
        return []

    def collect(self) -> list[Any]:
        """Returns the current metric families. Raises the errors of `prometheus_metrics`."""
        families: dict[str, Any] = {}
        for source in self._sources:
            text = _COUNTER_WITHOUT_SUFFIX.sub(r"\1 untyped", source.prometheus_metrics())
            for family in self._parser.text_string_to_metric_families(text):
                if family.name in families:
                    families[family.name].samples += family.samples
                else:
                    families[family.name] = family
        return list(families.values())
