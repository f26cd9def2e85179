#include "primary/write_router.h"

#include <utility>

namespace godwit::primary {
namespace {

Result<void> check_options(const WriteOptions& options) {
  if (!options.region.empty()) {
    return fail(
        Error(Code::unsupported, "the primary accepts all writes, so a write cannot name a region")
            .with_hint("omit the region, or use the multi_primary topology"));
  }
  if (options.time) {
    return fail(Error(Code::unsupported, "the primary assigns the time of each write")
                    .with_hint("omit the time, or use the multi_primary topology"));
  }
  if (options.merge) {
    return fail(Error(Code::unsupported, "a group with a primary does not support merging puts")
                    .with_hint("omit merge, or use a topology without a primary"));
  }
  return {};
}

}  // namespace

Task<Receipt> WriteRouter::write(const Context& context, group::ClientWrite& write) {
  GODWIT_CO_CHECK(check_options(write.options));
  Outcome outcome = Outcome::not_applied;  // of all attempts so far
  while (true) {
    // A switchover waits for large uploads to finish, so do not start new ones during it.
    while (role_.is_reconfiguring() && write.is_large()) {
      GODWIT_CO_CHECK(co_await role_.availability().wait(context));
    }
    auto primary = co_await locator_.until_serving(context);
    if (!primary) co_return fail(std::move(primary).error().with(outcome));
    const std::uint32_t epoch = role_.epoch();
    auto written = co_await attempt(context, *primary, write);
    if (written || written.error().outcome() == Outcome::applied) co_return written;
    bool retries = !write.is_large();
    if (written.error().outcome() == Outcome::unknown) {
      outcome = Outcome::unknown;
      // The write may have been applied. A retry must supersede it, so needs the primary's catalog.
      retries = retries && primary->local != nullptr && !write.options.expected;
    }
    if (retries) retries = co_await locator_.should_retry(context, written.error(), epoch);
    if (!retries) co_return fail(std::move(written).error().with(outcome));
    node_.world.mark("a write is made at the next primary");
  }
}

/// Commits or forwards the write once. A failover cancels the attempt.
Task<Receipt> WriteRouter::attempt(const Context& context, PrimaryLocation primary,
                                   group::ClientWrite& write) {
  const CancelScope until_abandoned(context, role_.abandoned());
  Result<Receipt> written;
  if (primary.local != nullptr) {
    written = co_await commit(until_abandoned.context(), *primary.local, write);
  } else {
    written = co_await primary.remote->write(until_abandoned.context(), role_.state(), write);
  }
  if (written || written.error().code() != Code::cancelled || !context.check()) co_return written;
  co_return fail(Error(Code::unavailable, "the primary was lost during the write")
                     .with(written.error().outcome()));
}

/// Writes to the local primary, and waits for the acknowledgements that the mode requires.
Task<Receipt> WriteRouter::commit(const Context& context, Member& primary,
                                  group::ClientWrite& write) {
  const PrimaryRole::WriteInFlight in_flight(role_, write);
  node_.detector.record_use();
  if (!takeover_.is_done() && write.options.expected) {
    GODWIT_CO_CHECK(co_await takeover_.fetch(context, primary, write.key));
  } else if (!takeover_.is_done()) {
    GODWIT_CO_TRY(const auto versions, co_await takeover_.versions_of(context, primary, write.key));
    write.replaced.join(versions);
  }
  const std::vector<Member*> order{&primary};
  auto written = co_await node_.group.writes().write_to(context, order, write);
  if (write.body != nullptr) monitor_.record_put(primary, written);
  co_return written;
}

Task<group::UploadStore> WriteRouter::uploads(const Context& context, const std::string& store) {
  GODWIT_CO_TRY(const PrimaryLocation primary, co_await locator_.until_serving(context));
  const std::string name = role_.primary();
  if (!store.empty() && store != name) co_return group::upload_elsewhere(store);
  if (primary.remote != nullptr) co_return group::UploadStore{name, &primary.remote->uploads()};
  node_.detector.record_use();
  co_return co_await node_.group.uploads(context, name);
}

}  // namespace godwit::primary
