#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "support/group_fixture.h"

namespace godwit::test {

/// Takes what it is told, and says nothing of it; or is away.
class MuteCoordinator final : public Coordinator {
 public:
  explicit MuteCoordinator(Coordinator& inner) : inner_(inner) {}

  Task<GroupSnapshot> read(const Context& context, const std::string& group) override {
    if (is_away_) co_return fail(Code::unavailable, "the coordinator is away");
    co_return co_await inner_.read(context, group);
  }
  Task<std::uint64_t> compare_and_swap(const Context& context, const std::string& group,
                                       const GroupSnapshot& next) override {
    auto swapped = co_await inner_.compare_and_swap(context, group, next);
    if (!loses_the_next_) co_return swapped;
    loses_the_next_ = false;
    is_away_ = true;
    co_return fail(Error(Code::timed_out, "no answer").with(Outcome::unknown));
  }
  Task<LeaseId> grant_lease(const Context& context, std::chrono::seconds ttl) override {
    return inner_.grant_lease(context, ttl);
  }
  Task<void> renew_lease(const Context& context, LeaseId lease) override {
    return inner_.renew_lease(context, lease);
  }
  Task<void> check_lease(const Context& context, LeaseId lease) override {
    return inner_.check_lease(context, lease);
  }
  Task<void> revoke_lease(const Context& context, LeaseId lease) override {
    return inner_.revoke_lease(context, lease);
  }
  Task<void> close() override { return inner_.close(); }

  void lose_the_next_answer() { loses_the_next_ = true; }
  void go_away() { is_away_ = true; }
  void come_back() { is_away_ = false; }

 private:
  Coordinator& inner_;
  bool loses_the_next_ = false;
  bool is_away_ = false;
};

}  // namespace godwit::test

namespace godwit::replication {

/// A group whose coordinator may fall silent.
class MuteCoordinatorTest : public GroupTest {
 protected:
  Coordinator& coordinator() override {
    if (!mute_) mute_ = std::make_unique<test::MuteCoordinator>(*coordinator_);
    return *mute_;
  }
  std::unique_ptr<test::MuteCoordinator> mute_;
};

}  // namespace godwit::replication
