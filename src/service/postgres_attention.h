#pragma once

#include <optional>
#include <string>
#include <vector>

#include "patroni/managed_cluster.h"
#include "service/attention.h"

// What is to be said of a PostgreSQL cluster in words, as attention.h has it of groups.
namespace godwit::service {

/// WAL that no standby has, which a failover would lose. 0 where commits wait for standbys. Absent:
/// nobody knows.
[[nodiscard]] std::optional<Bytes> may_lose(const patroni::Status& status);

/// Empty: all is well. Kinds: "etcd", "no_leader", "alarm", "failover_paused", "away".
[[nodiscard]] std::vector<Attention> attention_of(const std::string& name,
                                                  const patroni::Status& status);

}  // namespace godwit::service
