#pragma once

#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "store/rocksdb/place.h"
#include "world/world.h"

namespace godwit::rocks {

/// How coroutines get at the tables: on the blocking pool.
class Calls {
 public:
  Calls(World& world, std::shared_ptr<Place> place) : world_(world), place_(std::move(place)) {}

  [[nodiscard]] World& world() const { return world_; }
  [[nodiscard]] const std::shared_ptr<Place>& place() const { return place_; }

  /// What `work(const std::shared_ptr<Tables>&)` yields; or why there are no tables.
  template <class F>
  [[nodiscard]] auto run(F work) const {
    using R = std::invoke_result_t<F&, const std::shared_ptr<Tables>&>;
    auto job = [place = place_, work = std::move(work)]() mutable -> R {
      GODWIT_TRY(const std::shared_ptr<Tables> tables, place->tables());
      return work(tables);
    };
    return run_blocking(world_, std::move(job));
  }

  /// Takes in a body as a staged upload, in memory of a chunk; one that is no longer than that
  /// without a visit to the pool. Leaves nothing when it fails. Failure: of the body; corrupted
  /// when it is not as long as announced; cancelled, timed_out.
  [[nodiscard]] Task<StagedUpload> receive(const Context& context, Upload upload) const;
  [[nodiscard]] Description description() const;
  /// Ends what this has of the database. None may follow.
  [[nodiscard]] Task<void> close();

 private:
  [[nodiscard]] Task<void> receive_into(const Context& context, StagedUpload& staged,
                                        Upload upload) const;

  World& world_;
  std::shared_ptr<Place> place_;
};

}  // namespace godwit::rocks
