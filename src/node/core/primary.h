#pragma once

#include "node/core/nodes.h"
#include "node/stores/hosting.h"

// Opens a group from stores and transports that the caller supplies, as the simulator does.
namespace godwit::node {

/// The constants that a simulation varies.
struct LogTuning {
  Bytes max_inline_size = 64 * kKiB;
  std::optional<std::size_t> segments_per_checkpoint = {};
  Bytes reserve_size = kMiB;
  std::optional<Duration> pause_after_loss = {};  ///< replaces FailoverConfig::write_pause
};

/// How long a close lets the stores work on, once a stop has given up waiting for them.
inline constexpr Duration kLastInstallsTimeout = std::chrono::seconds(1);

struct LogGroupSetup {
  struct Member {
    std::unique_ptr<Store> store;
    std::string catalog_directory;
  };
  enum class Occasion : std::uint8_t { start, addition };

  /// Opens a store of this process, without a request that has to succeed.
  std::function<Task<Member>(const Context&, const StoreConfig&, Occasion)> open_store;
  kv::Engine& engine;  ///< must outlive the group, like `log`
  LogSink& log;
  Context background;  ///< see GroupResources
  std::string data_dir;
  LogTuning tuning = {};
  std::optional<NodesSetup> nodes = {};
  Hosting hosting = {};
};

/// Leaves nothing open on failure.
/// Errors: those of log::ReplicaSet::start, of the catalog, and of http::listen.
[[nodiscard]] Task<std::unique_ptr<OpenGroup>> open_log_group(const Context& context,
                                                              const GroupConfig& config,
                                                              LogGroupSetup setup);

}  // namespace godwit::node
