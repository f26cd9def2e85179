#include "store/rocksdb/objects.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

#include "store/errors.h"
#include "store/etag.h"

namespace godwit::rocks {
namespace {

Result<void> check_condition(const PutOptions& options, const std::optional<Header>& old) {
  if (options.condition == Condition::absent && old) {
    return fail(Code::precondition_failed, "the object already exists");
  }
  if (options.condition != Condition::matches) return {};
  if (!old) return fail(Code::precondition_failed, "the object does not exist");
  if (old->etag != options.etag) return version_mismatch();
  return {};
}

/// REQUIRES: `extents` is not empty.
Objects::OwnerChange& owners_of(const std::vector<Extent>& extents,
                                Objects::PendingChanges& changes) {
  Objects::OwnerChange& change = changes.owners[extents.front().number];
  change.extents = extents;
  return change;
}

/// Releases the body of an object that is being deleted or replaced.
void release_body(const std::vector<Extent>& extents, Objects::PendingChanges& changes) {
  if (!extents.empty()) ++owners_of(extents, changes).removed;
}

/// Locks `mutexes` in a fixed order, to avoid deadlock.
std::vector<std::unique_lock<std::mutex>> lock_all(const std::set<std::mutex*>& mutexes) {
  std::vector<std::unique_lock<std::mutex>> locks;
  locks.reserve(mutexes.size());
  for (std::mutex* const mutex : mutexes) locks.emplace_back(*mutex);
  return locks;
}

}  // namespace

Header Objects::header_of(const PutOptions& options, const HeaderDefaults& defaults) {
  Header header;
  header.modified = options.modified.value_or(defaults.now);
  header.etag = options.content_etag.empty() ? defaults.token : options.content_etag;
  header.metadata = options.metadata;
  return header;
}

Objects::Stripe& Objects::stripe_of(const std::string& key) {
  return stripes_[std::hash<std::string>()(key) % kStripes];
}

Result<std::optional<Header>> Objects::find_if_exists(const std::string& key) const {
  GODWIT_TRY(const auto row, database_.get(object_row(key)));
  if (!row) return std::nullopt;
  GODWIT_TRY(Header header, decode_header(*row));
  return header;
}

Result<Header> Objects::find(const std::string& key) const {
  GODWIT_TRY(std::optional<Header> header, find_if_exists(key));
  if (!header) return no_such_object();
  return *std::move(header);
}

Result<Header> Objects::find_and_pin(const std::string& key) {
  const std::lock_guard lock(stripe_of(key).reads);
  GODWIT_TRY(Header header, find(key));
  bodies_.pin(header.extents);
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
    std::ranges::move(commit_batch(puts.first(count)), std::back_inserter(outcomes));
    puts = puts.subspan(count);
  }
  return outcomes;
}

/// Commits `puts` in one batch. The keys must be distinct.
std::vector<Result<PutResult>> Objects::commit_batch(std::span<Put> puts) {
  std::vector<std::string> keys;
  keys.reserve(puts.size());
  for (const Put& put : puts) {
    keys.push_back(put.key);
    if (put.source) keys.push_back(put.source->key);
  }
  std::vector<Result<PutResult>> outcomes;
  {
    const auto locks = lock_commits(keys);
    PendingChanges changes;
    for (Put& put : puts)
      outcomes.push_back(put.source ? add_copy(put, changes) : add(put, changes));
    const Result<void> written = write(keys, changes);
    for (Result<PutResult>& outcome : outcomes) {
      if (outcome && !written) outcome = fail(Error(written.error()));
    }
  }
  for (std::size_t i = 0; i < puts.size(); ++i) {
    if (!outcomes[i]) bodies_.discard(puts[i].pending);
  }
  return outcomes;
}

Result<PutResult> Objects::add(Put& put, PendingChanges& changes) {
  Header header = header_of(put.options, put.defaults);
  header.size = put.pending.extent.size;
  kv::Batch body;
  GODWIT_CHECK(bodies_.finish(body, put.pending));
  if (header.size > 0) header.extents.push_back(put.pending.extent);
  GODWIT_TRY(PutResult result, add(put.key, header, put.options, changes));
  changes.batch.add(std::move(body));
  return result;
}

/// Adds an object that shares the data of `put.source`. Adds nothing on failure.
Result<PutResult> Objects::add_copy(const Put& put, PendingChanges& changes) {
  GODWIT_TRY(Header header, find(put.source->key));
  const std::string& wanted = put.source->if_match;
  if (!wanted.empty() && wanted != header.etag) return version_mismatch();
  Header own = header_of(put.options, put.defaults);
  // The content is identical, so the source's content ETag remains valid.
  if (!ContentEtag::parse(header.etag)) header.etag = std::move(own.etag);
  if (put.source->metadata == MetadataFrom::options) {
    header.modified = own.modified;
    header.metadata = std::move(own.metadata);
  }
  GODWIT_TRY(PutResult result, add(put.key, header, put.options, changes));
  if (!header.extents.empty()) ++owners_of(header.extents, changes).added;
  return result;
}

/// Checks the put's precondition and adds the object's row to `changes`. Adds nothing on failure.
Result<PutResult> Objects::add(const std::string& key, const Header& header,
                               const PutOptions& options, PendingChanges& changes) {
  GODWIT_TRY(const std::optional<Header> old, find_if_exists(key));
  GODWIT_CHECK(check_condition(options, old));
  changes.batch.put(object_row(key), encode(header));
  if (old) release_body(old->extents, changes);
  return PutResult{header.etag};
}

Result<PutResult> Objects::replace(const std::string& key, const Header& header,
                                   const PutOptions& options, PendingChanges changes) {
  const std::lock_guard lock(stripe_of(key).commits);
  GODWIT_TRY(PutResult result, add(key, header, options, changes));
  GODWIT_CHECK(write(std::span(&key, 1), changes));
  return result;
}

/// Adds the new numbers of owners to the batch, and retires the bodies that have no owner left.
Result<void> Objects::count_owners(PendingChanges& changes) const {
  for (const auto& [number, change] : changes.owners) {
    GODWIT_TRY(const auto row, database_.get(owners_row(number)));
    GODWIT_TRY(const std::uint64_t before, row ? decode_number(*row) : Result<std::uint64_t>(1));
    if (before < change.removed) return fail(Code::corrupted, "a shared body has uncounted owners");
    const std::uint64_t after = before + change.added - change.removed;
    if (after > 1) {
      changes.batch.put(owners_row(number), encode_number(after));
    } else if (row) {
      changes.batch.erase(owners_row(number));
    }
    if (after > 0) continue;
    Bodies::disown(changes.batch, change.extents);
    std::ranges::copy(change.extents, std::back_inserter(changes.retired));
  }
  return {};
}

Result<void> Objects::write(std::span<const std::string> keys, PendingChanges& changes) {
  if (changes.batch.empty()) return {};
  // The locks outlast the wait for readers, whose data the last other owner could otherwise free.
  std::set<std::mutex*> stripes;
  for (const auto& [number, change] : changes.owners)
    stripes.insert(&owner_stripes_[number % kOwnerStripes]);
  const auto locks = lock_all(stripes);
  GODWIT_CHECK(count_owners(changes));
  GODWIT_CHECK(database_.write(changes.batch, durability_));
  for (const std::string& key : keys) wait_for_header_readers(key);
  bodies_.retire(changes.retired);
  return {};
}

std::vector<std::unique_lock<std::mutex>> Objects::lock_commits(std::span<const std::string> keys) {
  std::set<std::mutex*> wanted;
  for (const std::string& key : keys) wanted.insert(&stripe_of(key).commits);
  return lock_all(wanted);
}

Result<void> Objects::remove(std::span<const std::string> keys, const RemoveOptions& options) {
  const auto locks = lock_commits(keys);
  PendingChanges changes;
  // A key that is named twice must release its body only once.
  for (const std::string& key : std::set(keys.begin(), keys.end())) {
    GODWIT_TRY(const std::optional<Header> old, find_if_exists(key));
    if (!old) continue;
    if (!options.if_match.empty() && options.if_match != old->etag) return version_mismatch();
    changes.batch.erase(object_row(key));
    release_body(old->extents, changes);
  }
  return write(keys, changes);
}

// Waits for in-flight reads of the object's row. Afterwards, each reader either holds a reference
// to the old data or will see the new row, so the old data can be released.
void Objects::wait_for_header_readers(const std::string& key) {
  const std::lock_guard lock(stripe_of(key).reads);
}

}  // namespace godwit::rocks
