#include "store/rocksdb/objects.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

namespace godwit::rocks {
namespace {

std::unexpected<Error> another_version() {
  return fail(Code::precondition_failed, "the object has a different version");
}

Result<void> check_condition(const PutOptions& options, const std::optional<Header>& old) {
  if (options.condition == Condition::absent && old) {
    return fail(Code::precondition_failed, "the object already exists");
  }
  if (options.condition != Condition::matches) return {};
  if (!old) return fail(Code::precondition_failed, "the object does not exist");
  if (old->etag != options.etag) return another_version();
  return {};
}

/// Releases the body of an object that is being deleted or replaced.
void give_up(const std::vector<Run>& runs, Objects::PendingChanges& along) {
  Bodies::disown(along.batch, runs);
  along.retired.insert(along.retired.end(), runs.begin(), runs.end());
}

}  // namespace

Header Objects::header_of(const PutOptions& options, const Description& description) {
  Header header;
  header.modified = options.modified.value_or(description.now);
  header.etag = options.content_etag.empty() ? description.token : options.content_etag;
  header.metadata = options.metadata;
  return header;
}

Objects::Stripe& Objects::stripe_of(const std::string& key) {
  return stripes_[std::hash<std::string>()(key) % kStripes];
}

Result<std::optional<Header>> Objects::look(const std::string& key) const {
  GODWIT_TRY(const auto row, database_.get(object_row(key)));
  if (!row) return std::nullopt;
  GODWIT_TRY(Header header, decode_header(*row));
  return header;
}

Result<Header> Objects::find(const std::string& key) const {
  GODWIT_TRY(std::optional<Header> header, look(key));
  if (!header) return no_such_object();
  return *std::move(header);
}

Result<Header> Objects::find_and_pin(const std::string& key) {
  const std::lock_guard lock(stripe_of(key).reads);
  GODWIT_TRY(Header header, find(key));
  bodies_.pin(header.runs);
  return header;
}

std::vector<Result<PutResult>> Objects::commit(std::span<Put> puts) {
  std::vector<Result<PutResult>> outcomes;
  outcomes.reserve(puts.size());
  while (!puts.empty()) {
    std::set<std::string_view> keys;
    const auto again = std::ranges::find_if(
        puts, [&keys](const Put& put) { return !keys.insert(put.key).second; });
    const auto count = static_cast<std::size_t>(again - puts.begin());
    std::ranges::move(commit_at_once(puts.first(count)), std::back_inserter(outcomes));
    puts = puts.subspan(count);
  }
  return outcomes;
}

/// Commits `puts` in one batch. The keys must be distinct.
std::vector<Result<PutResult>> Objects::commit_at_once(std::span<Put> puts) {
  std::vector<std::string> keys;
  keys.reserve(puts.size());
  for (const Put& put : puts) keys.push_back(put.key);
  std::vector<Result<PutResult>> outcomes;
  {
    const auto locks = lock_commits(keys);
    PendingChanges along;
    for (Put& put : puts) outcomes.push_back(add(put, along));
    const Result<void> written = write(keys, along);
    for (Result<PutResult>& outcome : outcomes) {
      if (outcome && !written) outcome = fail(Error(written.error()));
    }
  }
  for (std::size_t i = 0; i < puts.size(); ++i) {
    if (!outcomes[i]) bodies_.discard(puts[i].staged);
  }
  return outcomes;
}

Result<PutResult> Objects::add(Put& put, PendingChanges& along) {
  Header header = header_of(put.options, put.description);
  header.size = put.staged.run.size;
  kv::Batch body;
  GODWIT_CHECK(bodies_.finish(body, put.staged));
  if (header.size > 0) header.runs.push_back(put.staged.run);
  GODWIT_TRY(PutResult result, add(put.key, header, put.options, along));
  along.batch.add(std::move(body));
  return result;
}

/// Checks the condition and adds the header to `along`. Adds nothing on failure.
Result<PutResult> Objects::add(const std::string& key, const Header& header,
                               const PutOptions& options, PendingChanges& along) {
  GODWIT_TRY(const std::optional<Header> old, look(key));
  GODWIT_CHECK(check_condition(options, old));
  along.batch.put(object_row(key), encode(header));
  if (old) give_up(old->runs, along);
  return PutResult{header.etag};
}

Result<PutResult> Objects::replace(const std::string& key, const Header& header,
                                   const PutOptions& options, PendingChanges along) {
  const std::lock_guard lock(stripe_of(key).commits);
  GODWIT_TRY(PutResult result, add(key, header, options, along));
  GODWIT_CHECK(write(std::span(&key, 1), along));
  return result;
}

Result<void> Objects::write(std::span<const std::string> keys, const PendingChanges& along) {
  if (along.batch.empty()) return {};
  GODWIT_CHECK(database_.write(along.batch, durability_));
  for (const std::string& key : keys) wait_for_header_readers(key);
  bodies_.retire(along.retired);
  return {};
}

std::vector<std::unique_lock<std::mutex>> Objects::lock_commits(std::span<const std::string> keys) {
  // Lock in a fixed order to avoid deadlock.
  std::set<Stripe*, std::less<>> wanted;
  for (const std::string& key : keys) wanted.insert(&stripe_of(key));
  std::vector<std::unique_lock<std::mutex>> locks;
  locks.reserve(wanted.size());
  for (Stripe* stripe : wanted) locks.emplace_back(stripe->commits);
  return locks;
}

Result<void> Objects::remove(std::span<const std::string> keys, const RemoveOptions& options) {
  const auto locks = lock_commits(keys);
  PendingChanges along;
  for (const std::string& key : keys) {
    GODWIT_TRY(const std::optional<Header> old, look(key));
    if (!old) continue;
    if (!options.if_match.empty() && options.if_match != old->etag) return another_version();
    along.batch.erase(object_row(key));
    give_up(old->runs, along);
  }
  return write(keys, along);
}

// Acts as a barrier: later readers see the new header, and earlier readers have pinned the old
// body.
void Objects::wait_for_header_readers(const std::string& key) {
  const std::lock_guard lock(stripe_of(key).reads);
}

}  // namespace godwit::rocks
