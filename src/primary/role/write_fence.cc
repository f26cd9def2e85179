#include "primary/role/write_fence.h"

namespace godwit::primary {

WriteFence::WriteFence(const LocalNode& node, const PrimaryLease& lease, group::ClientWrite& write,
                       MonoTime deadline)
    : node_(node), lease_(lease), write_(write), epoch_(node.role.epoch()), deadline_(deadline) {
  write_.guard = [this](replica::WriteStage stage) {
    Result<void> allowed = check(stage);
    has_rejected_ = !allowed;
    if (allowed && stage == replica::WriteStage::starting) has_started_ = true;
    return allowed;
  };
}

Result<void> WriteFence::check(replica::WriteStage stage) const {
  if (node_.role.epoch() != epoch_) return fail(primary_changed());
  if (stage == replica::WriteStage::locked && node_.world.mono_now() >= deadline_) {
    return fail(Error(Code::unavailable, "the forwarded write expired before it could start")
                    .with_hint("retry the write"));
  }
  return lease_.check_serving();
}

replica::WriteGuard later_step(replica::WriteGuard guard) {
  return [guard = std::move(guard)](replica::WriteStage stage) {
    return guard && stage == replica::WriteStage::starting ? guard(stage) : Result<void>();
  };
}

Error primary_changed() {
  return Error(Code::unavailable, "the primary changed before the write could start")
      .with_hint("retry the write");
}

}  // namespace godwit::primary
