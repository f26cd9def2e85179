#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/severity.h"
#include "daemon/common/json.h"
#include "daemon/common/problem_table.h"
#include "json/shape.h"
#include "world/disk.h"

// The part of the doctor that all daemons share. Does no I/O.
namespace godwit::daemon {

/// The result of one check.
struct CheckResult {
  std::string id;  ///< stable identifier, such as "clock"
  Severity severity = Severity::ok;
  std::string group;  ///< group or cluster; empty for the daemon
  std::string about;  ///< store or server; empty for the whole group
  std::string what;   ///< the finding
  std::string why;    ///< why the finding matters; empty if the check passed
  std::string todo;   ///< suggested remedy; empty if the check passed
};

/// Presents a problem as a failed check.
[[nodiscard]] CheckResult check_of(const Attention& problem);

/// Collects the results for one group, one cluster or the daemon.
class CheckList {
 public:
  CheckList(std::vector<CheckResult>& results, std::string group)
      : results_(results), group_(std::move(group)) {}

  /// Records that the check `id` passed. `about` names the store, if the check concerns one.
  void pass(const char* id, std::string what, const std::string& about = {}) {
    results_.push_back({.id = id, .group = group_, .about = about, .what = std::move(what)});
  }
  /// Records a failed check.
  void flag(CheckResult result) {
    result.group = group_;
    results_.push_back(std::move(result));
  }
  [[nodiscard]] const std::string& group() const { return group_; }

 private:
  std::vector<CheckResult>& results_;
  std::string group_;
};

/// The inputs for checking the daemon.
struct NodeFacts {
  WallTime now{};
  bool reachable = false;  ///< the API listens on a non-loopback address
  bool has_tokens = false;
  bool has_tls = false;
  std::optional<DiskSpace> space;        ///< disk space of the data directory
  Duration up{};                         ///< time since the daemon started
  std::optional<Duration> since_scrape;  ///< time since the last /metrics request
};

/// Checks the API's tokens, TLS and monitoring.
void check_api(const NodeFacts& node, CheckList& checks);

struct EtcdAccess {
  std::vector<std::string> endpoints;
  bool has_credentials = false;
};
/// Appends a warning if `owner` uses an etcd on another host without TLS or without credentials.
void check_etcd(const std::string& owner, const EtcdAccess& etcd,
                std::vector<CheckResult>& findings);

[[nodiscard]] Shape shape_of(const CheckResult& check);

/// Returns {"severity", "checks": [...]}. `checks` must be sorted, most severe first.
[[nodiscard]] Json shape(const std::vector<CheckResult>& checks);

}  // namespace godwit::daemon
