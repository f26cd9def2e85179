#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

// Who gets into a server without a password. Pure.
namespace godwit::postgres {

/// The lines of pg_hba.conf that let somebody in by `trust` who comes from one of `addresses`, each
/// as "line 7: host all all 10.0.0.0/8 trust". `rules`: what `pg_hba_file_rules` says of `host`
/// lines, in their order. A name in place of an address may be that of anybody, so it counts.
[[nodiscard]] std::vector<std::string> trusting_lines(const nlohmann::json& rules,
                                                      const std::vector<std::string>& addresses);

/// Whether it leads to the machine itself: "127.0.0.1", "::1".
[[nodiscard]] bool is_loopback(const std::string& address);

}  // namespace godwit::postgres
