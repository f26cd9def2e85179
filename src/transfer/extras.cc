#include "transfer/extras.h"

#include <fmt/format.h>

#include <utility>

#include "transfer/checkpoint.h"
#include "world/signal.h"

namespace godwit::transfer {
namespace {

bool was_stopped(const Error& error) {
  return error.code() == Code::cancelled || error.code() == Code::timed_out;
}

/// Returns true if `error` proves that the source has no such key: not found, or an invalid key.
bool means_absent(const Error& error) {
  return error.code() == Code::not_found || error.code() == Code::invalid_argument;
}

}  // namespace

RunErrors run_errors_of(const Context& context, const Result<void>& listed, const Jobs& jobs) {
  RunErrors run;
  if (const Result<void> wanted = context.check(); !wanted) {
    run.interrupted = wanted.error();
  } else if (jobs.dropped()) {
    run.interrupted = Error(Code::timed_out, "no time was left to retry the failed objects");
  }
  const bool listing_failed = !listed && !(run.interrupted && was_stopped(listed.error()));
  if (listing_failed) run.listing_error = listed.error();
  return run;
}

Extras::Extras(const Context& context, StorePair stores, ExtrasOptions options,
               const std::string& state_directory, CopyResources resources)
    : context_(context),
      stores_(stores),
      options_(options),
      resources_(std::move(resources)),
      keys_(context.world(), state_directory,
            "extras-" +
                pair_name(stores.source.identity().location, stores.target.identity().location)) {}

void Extras::add(std::string key) {
  if (!is_left_out(key)) keys_.add(std::move(key));
}

void Extras::leave_out(const std::string& key, std::string_view what, const Filter& filter) {
  if (left_out_.size() > kMaxSkippedPaths || !left_out_.insert(key).second) return;
  if (filter.excludes(key)) return;
  report(EventKind::note, key, nullptr,
         std::string(what) + " is left out; the target's objects at this path are kept");
}

/// Returns true if `key` or one of its parents is a link or special file in the source.
bool Extras::is_left_out(std::string_view key) const {
  if (left_out_.empty()) return false;
  for (std::size_t end = key.find('/'); end != std::string_view::npos;
       end = key.find('/', end + 1)) {
    if (left_out_.contains(key.substr(0, end))) return true;
  }
  return left_out_.contains(key);
}

bool Extras::defer_copy(const ListEntry& source, const Error& error) {
  const bool refused = error.code() == Code::invalid_argument;
  if (!refused || removed_ || deferred_.size() >= kMaxDeferredCopies) return false;
  deferred_.push_back(source);
  return true;
}

Task<void> Extras::copy_deferred(RunErrors& run, Jobs& jobs) {
  if (deferred_.empty()) co_return Result<void>();
  for (ListEntry& entry : std::exchange(deferred_, {})) {
    jobs.push({.source = std::move(entry)});
  }
  co_await jobs.join();
  if (!run.interrupted) run.interrupted = run_errors_of(context_, {}, jobs).interrupted;
  const Context last(resources_.world);
  co_return co_await stores_.target.flush(last);
}

Task<void> Extras::remove(RunErrors& run, Jobs& jobs) {
  removed_ = true;
  const bool is_complete = !run.listing_error && !run.interrupted;
  if (is_complete && keys_.size() > 0) {
    Result<void> removed = check_deletes_allowed();
    if (removed) removed = co_await remove_all();
    if (!removed) {
      auto& field = was_stopped(removed.error()) ? run.interrupted : run.delete_refused;
      field = std::move(removed).error();
    }
  }
  (void)co_await keys_.remove();
  co_return co_await copy_deferred(run, jobs);
}

Result<void> Extras::check_deletes_allowed() const {
  if (!is_source_non_empty_ && options_.empty_source == EmptySource::refuse) {
    return fail(Error(Code::precondition_failed,
                      "the source is empty; deleting everything at the target was refused")
                    .with_hint("to delete anyway, use sync --delete --allow-empty-source"));
  }
  if (resources_.progress.failed > 0) {
    return fail(Error(Code::precondition_failed, "nothing was deleted, because copies failed")
                    .with_hint("fix the failures and run again"));
  }
  if (left_out_.size() > kMaxSkippedPaths) {
    return fail(Error(Code::limit_exceeded,
                      "nothing was deleted: the source has over 100,000 links and special files")
                    .with_hint("follow them with symlinks=follow in the source's URL"));
  }
  if (keys_.size() > options_.max_delete) {
    return fail(
        Error(Code::limit_exceeded,
              fmt::format("nothing was deleted: {} objects would be deleted, and the limit is {}",
                          keys_.size(), options_.max_delete))
            .with_hint("check with --dry-run, then raise --max-delete"));
  }
  return {};
}

Task<void> Extras::remove_all() {
  TaskGroup removals(resources_.world.executor());
  const std::size_t batch_size = stores_.target.capabilities().max_removes;
  Result<void> outcome;
  for (;;) {
    outcome = context_.check();
    if (!outcome) break;
    Result<std::vector<std::string>> keys = co_await keys_.next(batch_size);
    if (!keys) {
      outcome = fail(std::move(keys).error());
      break;
    }
    if (keys->empty()) break;
    co_await drop_keys_in_source(*keys);
    if (keys->empty()) continue;
    co_await resources_.slots.acquire();
    removals.spawn(remove_batch(*std::move(keys)));
  }
  co_await removals.join();
  co_return outcome;
}

/// Drops from `keys` every key that the source has now. The listing may be stale, and some services
/// omit objects.
asio::awaitable<void> Extras::drop_keys_in_source(std::vector<std::string>& keys) {
  TaskGroup checks(resources_.world.executor());
  for (std::string& key : keys) {
    co_await resources_.slots.acquire();
    checks.spawn(confirm_absent(key));
  }
  co_await checks.join();
  std::erase(keys, std::string());
}

/// Clears `key` unless a HEAD confirms that the source lacks the key. Releases a concurrency slot.
asio::awaitable<void> Extras::confirm_absent(std::string& key) {
  const Result<ObjectInfo> in_source = co_await stores_.source.head(context_, key);
  const bool absent = !in_source && means_absent(in_source.error());
  resources_.slots.release(in_source || absent ? TransferResult::ok : TransferResult::failed, 0);
  if (absent) co_return;
  if (in_source) {
    report(EventKind::note, key, nullptr, "not deleted: the source now has this key");
  } else if (context_.check()) {
    ++resources_.progress.delete_failed;
    report(EventKind::failed, key, &in_source.error(), "delete");
  }
  key.clear();
}

/// Deletes `keys` from the target, and releases the concurrency slot that the caller acquired.
asio::awaitable<void> Extras::remove_batch(std::vector<std::string> keys) {
  const bool dry = options_.run == Run::dry;
  Result<std::vector<Result<void>>> removed(std::in_place, keys.size());
  if (!dry) removed = co_await stores_.target.remove(context_, keys);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const Error* error = !removed ? &removed.error() : nullptr;
    if (removed && !(*removed)[i]) error = &(*removed)[i].error();
    ++(error == nullptr ? resources_.progress.deleted : resources_.progress.delete_failed);
    if (error != nullptr) {
      report(EventKind::failed, keys[i], error, "delete");
    } else {
      report(dry ? EventKind::would_delete : EventKind::deleted, keys[i], nullptr, {});
    }
  }
  resources_.slots.release(removed ? TransferResult::ok : TransferResult::failed, 0);
}

void Extras::report(EventKind kind, const std::string& key, const Error* error,
                    std::string_view message) {
  resources_.observer.on_event({.kind = kind, .key = key, .error = error, .message = message});
}

}  // namespace godwit::transfer
