#pragma once

#include <memory>
#include <vector>

#include "store/file/file_tree.h"
#include "world/bulkhead.h"
#include "world/signal.h"

namespace godwit::file {

/// A put whose bytes are in memory.
struct SmallPut {
  std::string key;
  std::string bytes;
  PutOptions options;
  std::uint64_t random = 0;  ///< see `Tree::stage`
};

/// Writes and publishes the file of `put`, as `Tree::commit` does. Blocks.
[[nodiscard]] Result<PutResult> write_small(const Tree& tree, const SmallPut& put);

/// Lets concurrent background puts share two `syncfs` calls, instead of needing two fsyncs each:
/// one call before the files get their names, and one afterwards. A few puts share only the
/// syncs of their folders. The guarantees stay the same.
///
/// `syncfs` also waits for the data of other programs. After a slow batch, each put therefore syncs
/// on its own for a while. Thread safety: event loop thread only.
class PutBatches {
 public:
  PutBatches(World& world, Bulkhead threads, std::shared_ptr<const Tree> tree)
      : world_(world),
        threads_(std::move(threads)),
        tree_(std::move(tree)),
        ended_(world.executor()) {}

  /// Errors: those of `write_small` and `Bulkhead::run`. A batch runs in the context of one of its
  /// puts, so such errors can come from another put's context.
  [[nodiscard]] Task<PutResult> put(const Context& context, SmallPut put);

 private:
  struct Waiter {
    std::shared_ptr<const SmallPut> put;
    bool runs_alone = false;
    std::optional<Result<PutResult>> result = {};
  };

  [[nodiscard]] asio::awaitable<void> run_batch(const Context& context);

  World& world_;
  Bulkhead threads_;
  std::shared_ptr<const Tree> tree_;
  std::vector<Waiter*> waiting_;
  bool is_running_ = false;
  MonoTime paused_until_{};
  Signal ended_;
};

}  // namespace godwit::file
