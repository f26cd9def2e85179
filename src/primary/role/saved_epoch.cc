#include "primary/role/saved_epoch.h"

#include <tuple>

namespace godwit::primary {

Task<void> SavedEpoch::open(const Context& context, std::string directory) {
  GODWIT_CO_TRY(disk_, co_await LocalCoordinator::open(context, directory));
  GODWIT_CO_TRY(const GroupSnapshot saved, co_await disk_->read(context, group_));
  saved_ = saved.state.epoch;
  // The saved primary may have been replaced and removed from the config since. If it is still the
  // primary, the next exchange with etcd reports the same error.
  std::ignore = role_.learn(saved.state);
  co_return Result<void>();
}

Task<void> SavedEpoch::save(const Context& context) {
  if (!disk_ || role_.epoch() <= saved_) co_return Result<void>();
  GODWIT_CO_TRY(const KeyLocks::Held held, co_await locks_.acquire(context, group_));
  GODWIT_CO_TRY(GroupSnapshot snapshot, co_await disk_->read(context, group_));
  if (snapshot.state.epoch < role_.epoch()) {
    snapshot.state = role_.state();
    GODWIT_CO_CHECK(co_await disk_->compare_and_swap(context, group_, snapshot));
  }
  saved_ = snapshot.state.epoch;
  co_return Result<void>();
}

Task<void> SavedEpoch::close() {
  if (!disk_) co_return Result<void>();
  co_return co_await disk_->close();
}

}  // namespace godwit::primary
