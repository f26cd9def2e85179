#include "transfer/diff_run.h"

#include <fmt/format.h>

#include <utility>

#include "store/apart.h"
#include "world/disk.h"

namespace godwit::transfer {
namespace {

Result<std::shared_ptr<void>> lock_file(Disk& disk, const std::string& directory,
                                        const std::string& path) {
  const Result<void> made = disk.make_directory(directory, Access::owner_only);
  // Report any mkdir error as unavailable: callers read precondition_failed as "already locked".
  if (!made) return fail(Code::unavailable, made.error().message());
  return disk.lock(path);
}

/// Returns the reason to skip `key` instead of failing on `error`, or "" for a real failure. Checks
/// with the source, because `error` may have come from the target.
asio::awaitable<std::string> skip_reason(const Context& context, Store& source,
                                         const std::string& key, const Error& error) {
  if (error.code() == Code::not_found) {
    const Result<ObjectInfo> info = co_await source.head(context, key);
    const bool is_deleted = !info && info.error().code() == Code::not_found;
    if (is_deleted) co_return "the source was deleted during the run";
  }
  if (error.code() == Code::unsupported) {
    const GetOptions all;
    const Result<GetResult> got = co_await source.get(context, key, all);
    if (!got && got.error().code() == Code::unsupported) {
      co_return fmt::format("left out: {}, {}", got.error().message(), got.error().hint());
    }
  }
  co_return "";
}

}  // namespace

Result<void> check_pair(const StorePair& stores) {
  auto apart = check_apart(stores.source.identity(), stores.target.identity());
  if (!apart) return fail(std::move(apart).error().with_context("source and target"));
  return {};
}

Task<std::shared_ptr<void>> lock_pair(const Context& context, const StorePair& stores,
                                      const std::string& state_directory) {
  if (state_directory.empty()) co_return nullptr;
  const std::string directory = state_directory + "/locks";
  const std::string path =
      fmt::format("{}/{}.lock", directory,
                  pair_name(stores.source.identity().location, stores.target.identity().location));
  auto work = [&disk = context.world().disk(), directory, path] {
    return lock_file(disk, directory, path);
  };
  Result<std::shared_ptr<void>> held = co_await run_blocking(context.world(), std::move(work));
  if (!held && held.error().code() == Code::precondition_failed) {
    co_return fail(Error(Code::precondition_failed,
                         fmt::format("another run for this pair is in progress ({} to {})",
                                     stores.source.identity().url, stores.target.identity().url))
                       .with_hint("wait for that run or stop it; locks of dead processes are "
                                  "ignored"));
  }
  if (!held) {
    co_return fail(std::move(held).error().with_hint(
        "--state-dir names another directory for checkpoints and locks"));
  }
  co_return held;
}

DiffRun::DiffRun(const Context& context, StorePair stores, const SyncOptions& options,
                 Observer& observer)
    : context_(context),
      stores_(stores),
      options_(options),
      observer_(observer),
      started_(context.world().wall_now()),
      comparison_(stores.source.capabilities(), stores.target.capabilities()),
      slots_(context.world(), options.transfer.transfers),
      types_(stores),
      resources_{context.world(), slots_, progress_, observer, types_.annotate()},
      copier_(stores, options.transfer, resources_),
      jobs_(context, options.transfer, slots_, *this),
      gate_(stores.target, jobs_, resources_),
      extras_(context, stores, {options.max_delete, options.empty_source, options.run},
              options.transfer.state_directory, resources_) {}

Task<SyncSummary> DiffRun::execute(std::string prefix) {
  const MonoTime start = context_.world().mono_now();
  observer_.on_start(progress_);
  const DiffOptions diff{.listers = options_.transfer.listers, .prefix = std::move(prefix)};
  const Result<void> listed =
      co_await list_diff(context_, stores_.source, stores_.target, diff, *this);
  progress_.listing_done = listed.has_value();
  gate_.finish(listed);
  co_await jobs_.join();

  RunErrors errors = run_errors_of(context_, listed, jobs_);
  if (options_.run == Run::real) {
    // Flush the target to disk even if cancelled. This also flushes files that a killed run wrote.
    const Context uninterruptible(context_.world());
    GODWIT_CO_CHECK(co_await stores_.target.flush(uninterruptible));
  }
  GODWIT_CO_CHECK(co_await extras_.remove(errors, jobs_));
  co_return SyncSummary{.progress = progress_,
                        .listing_error = std::move(errors.listing_error),
                        .delete_refused = std::move(errors.delete_refused),
                        .interrupted = std::move(errors.interrupted),
                        .elapsed = context_.world().mono_now() - start};
}

void DiffRun::left_out(const std::string& key, std::string_view what) {
  extras_.leave_out(key, what, options_.filter);
}

Task<void> DiffRun::wait_for_capacity() {
  co_await jobs_.wait_for_capacity();
  GODWIT_CO_CHECK(context_.check());
  co_return co_await extras_.spill();
}

void DiffRun::retrying(const Job& job, const Error& error) {
  ++progress_.retries;
  report(EventKind::retried, job.source, &error);
}

void DiffRun::gave_up(const Job& job, const Error& error) {
  if (options_.extra == Extra::remove && extras_.defer_copy(job.source, error)) return;
  ++progress_.failed;
  report(EventKind::failed, job.source, &error);
}

Task<Bytes> DiffRun::copy(const Job& job) {
  const bool is_dry = options_.run == Run::dry;
  Result<Bytes> copied = Bytes{0};
  if (!is_dry) {
    const std::string& key = job.source.key;
    if (job.replaces) co_await types_.keep(context_, key, key);
    copied = co_await copier_.copy(context_, job.source, key);
    types_.forget(key);
  }
  if (copied) {
    ++progress_.replicated;
    report(is_dry ? EventKind::would_copy : EventKind::copied, job.source);
  } else if (co_await skip_if_unavailable(job, copied.error())) {
    co_return Bytes{0};
  }
  co_return copied;
}

asio::awaitable<bool> DiffRun::skip_if_unavailable(const Job& job, const Error& error) {
  const std::string reason = co_await skip_reason(context_, stores_.source, job.source.key, error);
  if (reason.empty()) co_return false;
  ++progress_.skipped;
  report(EventKind::note, job.source, &error, reason);
  co_return true;
}

void DiffRun::report(EventKind kind, const ListEntry& entry, const Error* error,
                     std::string_view message) {
  observer_.on_event(
      {.kind = kind, .key = entry.key, .bytes = entry.size, .error = error, .message = message});
}

}  // namespace godwit::transfer
