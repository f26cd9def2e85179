#pragma once

#include <string>
#include <vector>

#include "daemon/common/schema.h"
#include "patroni/managed_cluster.h"

// The fields of the API's JSON responses.
namespace godwit::pg {

/// Combines godwit-pg's observations of the servers with Patroni's cluster state.
[[nodiscard]] Shape cluster_shape(const std::string& name, const patroni::Status& status);
[[nodiscard]] Shape incident_shape(const patroni::Incident& incident);

/// Returns the schemas of all responses, for the OpenAPI document.
[[nodiscard]] std::vector<daemon::Schema> schemas();

}  // namespace godwit::pg
