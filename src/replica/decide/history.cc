#include "replica/decide/history.h"

#include "replica/decide/attributes.h"
#include "replica/format/version_id.h"
#include "store/tiers.h"

namespace godwit::log {

using format::Row;
using replica::kNullVersion;
using replica::Versioning;

namespace {

/// Returns the ID by which clients know a version, if that differs from its own ID, or else "".
std::string alias_of(const format::Attributes& version) {
  return version.is_null() ? std::string(kNullVersion) : version.service_id();
}

/// Gives `version` the identity in the text of a label. Errors: invalid_argument.
Result<void> apply_label(Row& version, const std::string& text) {
  const replica::Label label = replica::Label::parse(text);
  if (!label.is_imported()) return fail(Code::invalid_argument, "the version's label is malformed");
  format::Attributes& attributes = *version.mutable_attributes();
  attributes.set_version_id(label.id);
  attributes.set_service_id(label.service_id);
  attributes.set_modified(label.service_date.time_since_epoch().count());
  attributes.set_is_null(label.is_null);
  attributes.set_is_delete_marker(label.is_marker);
  attributes.set_is_versioned(true);
  if (!label.etag.empty()) attributes.set_etag(label.etag);
  return {};
}

}  // namespace

Result<replica::VersioningPolicy> policy_of(const Rows& rows, std::string_view key) {
  replica::VersioningPolicy policy;
  for (std::string& name : replica::policy_keys_of(key)) {
    GODWIT_TRY(const OptionalRow record, rows.find({format::RECORD, std::move(name)}));
    if (!record) continue;
    // A bucket overrides a bucket that spans the whole group, but cannot lift its object lock.
    auto inner = replica::VersioningPolicy::parse(record->value());
    if (inner.retention.mode == RetentionMode::none) inner.retention = policy.retention;
    if (inner.state != Versioning::off && (inner.has_lock || !policy.has_lock)) policy = inner;
  }
  return policy;
}

Result<OptionalRow> find_older_version(const Rows& rows, const std::string& key,
                                       const std::string& id) {
  if (!replica::is_service_id(id)) return rows.find({format::VERSION, key, version_subkey(id)});
  GODWIT_TRY(const OptionalRow alias, rows.find({format::ALIAS, key, id}));
  return alias ? find_older_version(rows, key, alias->value()) : std::nullopt;
}

Row retained(Row version, HybridTime time) {
  format::Attributes& attributes = *version.mutable_attributes();
  attributes.set_is_versioned(false);
  if (attributes.replaced() == 0) attributes.set_replaced(time.wall().time_since_epoch().count());
  attributes.set_destroyed(time.wall().time_since_epoch().count());
  version.set_table(format::RETAINED);
  version.set_subkey(version_subkey(attributes.version_id()));
  return version;
}

Result<KeyHistory> KeyHistory::load(Draft& draft, const std::string& key) {
  KeyHistory history(draft, key);
  GODWIT_TRY(history.policy_, policy_of(draft.rows, key));
  GODWIT_TRY(history.current_, draft.rows.find({.key = key}));
  if (draft.keeps_tombstones && !history.current_) {
    GODWIT_TRY(history.tombstone_, draft.rows.find({format::DELETED, key}));
  }
  return history;
}

void KeyHistory::forget_current() {
  if (!current_ || lock_of(current_->attributes()) != ObjectLock()) return;
  draft_.erase({.key = key_});
  current_.reset();
}

Result<OptionalRow> KeyHistory::put(Row version, ObjectLock lock) {
  if (lock != ObjectLock()) GODWIT_CHECK(check_lock_enabled());
  if (lock.retention == Retention()) lock.retention = policy_.retention.starting_at(draft_.now);
  set_lock(*version.mutable_attributes(), lock);
  GODWIT_CHECK(succeed_current(version));
  version.set_table(format::OBJECT);
  make_current(version);
  return version;
}

Result<OptionalRow> KeyHistory::remove(std::uint64_t original_time) {
  Row marker;
  marker.mutable_attributes()->set_is_delete_marker(true);
  GODWIT_CHECK(succeed_current(marker));
  if (current_) draft_.erase({.key = key_});
  if (draft_.keeps_tombstones) {
    Row tombstone;
    tombstone.set_table(format::DELETED);
    tombstone.set_key(key_);
    tombstone.set_original_time(original_time);
    draft_.put(std::move(tombstone));
  }
  if (policy_.state == Versioning::off) return current_;
  add_older(marker, draft_.time().wall());
  return marker;
}

Result<OptionalRow> KeyHistory::remove_version(const replica::DeleteVersion& request) {
  GODWIT_TRY(OptionalRow version, find(request.version));
  if (!version) return version;
  GODWIT_CHECK(check_removable(lock_of(version->attributes()), request, draft_.now));
  const bool is_current = version->table() == format::OBJECT;
  if (!is_current) erase_older(*version);
  retain(*version);
  if (current_ && !is_current) return version;

  // The newest remaining version becomes current, unless that is a delete marker.
  GODWIT_TRY(OptionalRow newest, next_older());
  if (!is_current && newest->subkey() == version->subkey()) {
    GODWIT_TRY(newest, next_older(version->subkey()));
  }
  if (newest && !newest->attributes().is_delete_marker()) {
    erase_older(*newest);
    newest->set_table(format::OBJECT);
    newest->clear_subkey();
    newest->mutable_attributes()->clear_replaced();
    make_current(*std::move(newest));
  } else if (is_current) {
    draft_.erase({.key = key_});
  }
  return version;
}

Result<OptionalRow> KeyHistory::change_lock(const replica::SetLock& request) {
  GODWIT_CHECK(check_lock_enabled());
  GODWIT_TRY(OptionalRow version, request.version.empty() ? current_ : find(request.version));
  if (!version || version->attributes().is_delete_marker())
    return fail(Code::not_found, "the version to lock does not exist");
  format::Attributes& attributes = *version->mutable_attributes();
  GODWIT_TRY(const ObjectLock lock, changed_lock(lock_of(attributes), request, draft_.now));
  set_lock(attributes, lock);
  attributes.set_is_versioned(true);
  if (request.retention) version->set_retention_time(draft_.time().value);
  if (request.legal_hold) {
    version->set_hold_time(draft_.time().value);
    version->set_hold_epoch(draft_.entry.position().epoch_number());
  }
  draft_.put(*version);
  return version;
}

Result<OptionalRow> KeyHistory::set_label(const replica::SetLabel& request) {
  OptionalRow version = current_;
  if (!version) return fail(Code::not_found, "the object to label does not exist");
  GODWIT_CHECK(apply_label(*version, request.label));
  draft_.put(*version);
  return version;
}

Result<OptionalRow> KeyHistory::set_class(const replica::SetClass& request) {
  GODWIT_TRY(OptionalRow version, request.version.empty() ? current_ : find(request.version));
  if (!version || version->attributes().is_delete_marker())
    return fail(Code::not_found, "the version to move does not exist");
  (*version->mutable_attributes()->mutable_user_metadata())[kClassMetadata] = request.storage_class;
  draft_.put(*version);
  return version;
}

Result<OptionalRow> KeyHistory::import_older(Row version, const ImportedVersion& imported) {
  GODWIT_CHECK(apply_label(version, imported.label));
  const format::Attributes& attributes = version.attributes();
  GODWIT_TRY(const OptionalRow namesake, find(alias_of(attributes)));
  if (namesake && namesake->attributes().version_id() == attributes.version_id()) return namesake;
  if (namesake) return fail(Code::invalid_argument, "another version has the same ID");
  version.set_key(key_);
  add_older(version, imported.replaced);
  return version;
}

Result<OptionalRow> KeyHistory::find(const std::string& id) const {
  if (current_ && label_of(*current_).is_named(id)) return current_;
  return find_older_version(draft_.rows, key_, id);
}

Result<OptionalRow> KeyHistory::next_older(const std::string& after) const {
  return draft_.rows.first(format::VERSION, key_ + '\0', key_ + '\0' + after);
}

/// Gives `next` its identity, and moves aside or destroys the replaced versions.
Result<void> KeyHistory::succeed_current(Row& next) {
  // The times of all entries increase, so the ID sorts after those of the key's other versions.
  GODWIT_ASSERT(!current_ || current_->time() <= draft_.time().value);
  constexpr std::uint64_t kWriterMask = 0xffff'ffff'ffff;
  const std::uint64_t writer = draft_.entry.position().epoch_id() & kWriterMask;
  next.set_key(key_);
  next.set_time(draft_.time().value);
  format::Attributes& attributes = *next.mutable_attributes();
  attributes.set_version_id(replica::make_version_id(draft_.time(), writer));
  attributes.clear_service_id();
  attributes.set_is_null(policy_.state != Versioning::enabled);
  attributes.set_is_versioned(policy_.state != Versioning::off);
  if (attributes.modified() == 0)
    attributes.set_modified(draft_.time().wall().time_since_epoch().count());

  // A key has at most one null version.
  const bool destroys_current =
      current_ && attributes.is_null() && current_->attributes().is_null();
  if (destroys_current) {
    retain(*current_);
    return {};
  }
  if (policy_.state == Versioning::suspended) {
    GODWIT_TRY(const OptionalRow null_version, find(std::string(kNullVersion)));
    if (null_version) {
      erase_older(*null_version);
      retain(*null_version);
    }
  }
  if (current_) add_older(*current_, draft_.time().wall());
  return {};
}

Result<void> KeyHistory::check_lock_enabled() const {
  if (policy_.has_lock) return {};
  return fail(Code::invalid_argument, "object lock is not enabled for the bucket");
}

void KeyHistory::make_current(Row version) {
  draft_.put(std::move(version));
  if (tombstone_) draft_.erase(RowKey::of(*tombstone_));
}

void KeyHistory::add_older(Row version, WallTime replaced) {
  format::Attributes& attributes = *version.mutable_attributes();
  attributes.set_is_versioned(true);
  attributes.set_replaced(replaced.time_since_epoch().count());
  if (std::string name = alias_of(attributes); !name.empty()) {
    Row alias = tombstone_of({format::ALIAS, key_, std::move(name)});
    alias.set_is_tombstone(false);
    alias.set_value(attributes.version_id());
    draft_.put(std::move(alias));
  }
  version.set_table(format::VERSION);
  version.set_subkey(version_subkey(attributes.version_id()));
  draft_.put(std::move(version));
}

void KeyHistory::erase_older(const Row& version) {
  draft_.erase(RowKey::of(version));
  if (std::string name = alias_of(version.attributes()); !name.empty())
    draft_.erase({format::ALIAS, key_, std::move(name)});
}

void KeyHistory::retain(Row version) {
  if (draft_.keeps_versions && version.has_body())
    draft_.put(retained(std::move(version), draft_.time()));
}

}  // namespace godwit::log
