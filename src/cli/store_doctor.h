#pragma once

#include <optional>
#include <string>

#include "cli/session.h"

namespace godwit::cli {

/// Returns the location that the argument of `godwit doctor` names, or nullopt for a group.
[[nodiscard]] std::optional<std::string> store_named(const Session& session,
                                                     const std::string& argument);

/// Probes the store at `location`, prints the findings, and returns the exit code.
[[nodiscard]] Task<int> run_store_doctor(Session& session, const std::string& location);

struct BenchArguments {
  std::string size = "4KiB";
  std::size_t objects = 1000;
  std::size_t concurrency = 16;
};

/// Measures puts and gets under a temporary prefix at `location`, and prints the rates.
[[nodiscard]] Task<int> run_bench(Session& session, const std::string& location,
                                  const BenchArguments& a);

}  // namespace godwit::cli
