#pragma once

#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "store/rocksdb/place.h"
#include "world/world.h"

namespace godwit::rocks {

/// Lets coroutines access the database tables through the blocking pool.
class Calls {
 public:
  Calls(World& world, std::shared_ptr<DatabaseDir> place)
      : world_(world), place_(std::move(place)) {}

  [[nodiscard]] World& world() const { return world_; }
  [[nodiscard]] const std::shared_ptr<DatabaseDir>& place() const { return place_; }

  /// Opens the database if needed, and returns the result of `work(const
  /// std::shared_ptr<Tables>&)`.
  template <class F>
  [[nodiscard]] auto run(F work) const {
    using R = std::invoke_result_t<F&, const std::shared_ptr<Tables>&>;
    auto job = [place = place_, work = std::move(work)]() mutable -> R {
      GODWIT_TRY(const std::shared_ptr<Tables> tables, place->tables());
      return work(tables);
    };
    return run_blocking(world_, std::move(job));
  }

  /// Reads a body into a staged upload, buffering one chunk. A single-chunk body needs no job on
  /// the blocking pool. Cleans up on failure.
  /// Errors: the body's error; corrupted on a size mismatch; cancelled; timed_out.
  [[nodiscard]] Task<StagedUpload> receive(const Context& context, Upload upload) const;
  [[nodiscard]] Description description() const;
  /// Releases this object's reference to the database. No call may follow.
  [[nodiscard]] Task<void> close();

 private:
  [[nodiscard]] Task<void> receive_into(const Context& context, StagedUpload& staged,
                                        Upload upload) const;

  World& world_;
  std::shared_ptr<DatabaseDir> place_;
};

}  // namespace godwit::rocks
