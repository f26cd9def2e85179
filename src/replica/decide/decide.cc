#include "replica/decide/decide.h"

#include <fmt/core.h>

#include "base/checksum.h"
#include "base/described.h"
#include "replica/decide/attributes.h"
#include "replica/decide/history.h"
#include "replica/format/bucket_record.h"
#include "replica/format/upload_state.h"
#include "replica/format/version_attributes.h"
#include "store/errors.h"
#include "transfer/block_checksums.h"

namespace godwit::log {
namespace {

using format::Row;
using replica::is_any;

Receipt receipt_at(const Draft& draft) { return {.version = {kOnlyEpoch, draft.time(), ""}}; }

/// Adds a record or a part that is written now.
void put_new(Draft& draft, Row row) {
  row.mutable_attributes()->set_modified(draft.time().wall().time_since_epoch().count());
  draft.put(std::move(row));
}

// Buckets. A bucket exists if it has a record, or if its folder has an object.

struct Bucket {
  OptionalRow record;
  bool exists = false;
};

Result<Bucket> find_bucket(const Rows& rows, const std::string& name) {
  GODWIT_TRY(OptionalRow record, rows.find({format::RECORD, replica::bucket_key(name)}));
  if (record) return Bucket{std::move(record), true};
  GODWIT_TRY(const OptionalRow object, rows.first(format::OBJECT, name + '/', ""));
  return Bucket{std::nullopt, object.has_value()};
}

/// Returns an error if the client's bucket no longer exists.
Result<void> check_bucket(const Rows& rows, const WriteParams& options) {
  if (options.bucket.empty()) return {};
  GODWIT_TRY(const Bucket bucket, find_bucket(rows, options.bucket));
  if (!bucket.exists) return replica::bucket_is_gone(Code::not_found);
  const std::string found = bucket.record ? replica::incarnation_in(bucket.record->value()) : "";
  if (found != options.incarnation) return replica::bucket_is_gone(Code::unavailable);
  return {};
}

Result<void> create_bucket(Draft& draft, const ClientWrite& write, const std::string& name) {
  const auto& request = std::get<replica::CreateBucket>(write.operation);
  GODWIT_TRY(const Bucket bucket, find_bucket(draft.rows, name));
  if (bucket.exists) return fail(Code::precondition_failed, "the bucket already exists");
  put_new(draft, record_row(replica::bucket_key(name),
                            replica::new_bucket_record(kOnlyEpoch, draft.time(), request.pointer)));
  if (request.has_lock) {
    const replica::VersioningPolicy locked{.state = replica::Versioning::enabled, .has_lock = true};
    put_new(draft, record_row(replica::policy_key(write.key), locked.to_text()));
  }
  if (!request.pointer.empty()) return {};
  GODWIT_TRY(KeyHistory marker, KeyHistory::load(draft, write.key));
  GODWIT_CHECK(marker.put(write.content));
  return {};
}

Result<void> delete_bucket(Draft& draft, const ClientWrite& write, const std::string& name) {
  const std::string& folder = write.key;
  const RowKey record_key{format::RECORD, replica::bucket_key(name)};
  const RowKey policy_key{format::RECORD, replica::policy_key(folder)};
  GODWIT_TRY(const OptionalRow record, draft.rows.find(record_key));
  GODWIT_TRY(const OptionalRow policy, draft.rows.find(policy_key));
  const bool has_settings = policy || (record && replica::has_settings(record->value()));
  if (has_settings && std::get<replica::DeleteBucket>(write.operation).must_lack_settings)
    return replica::bucket_has_settings();
  for (const format::Table table : {format::OBJECT, format::VERSION}) {
    GODWIT_TRY(const OptionalRow row, draft.rows.first(table, folder, folder + '\0'));
    if (row) return fail(Code::precondition_failed, "the bucket is not empty");
  }
  for (const RowKey& key : {record_key, policy_key, RowKey{.key = folder}}) draft.erase(key);
  return {};
}

Result<Receipt> change_bucket(Draft& draft, const ClientWrite& write) {
  const std::string name = write.key.substr(0, write.key.find('/'));
  if (write.key != name + '/')
    return fail(Code::invalid_argument, "a bucket is a top-level folder");
  const auto change =
      is_any<replica::CreateBucket>(write.operation) ? create_bucket : delete_bucket;
  GODWIT_CHECK(change(draft, write, name));
  return receipt_at(draft);
}

// Uploads. A completion moves no byte: the object's body names the bodies of the parts.

Result<std::optional<replica::UploadRecord>> find_upload(const Rows& rows, const std::string& id) {
  GODWIT_TRY(const OptionalRow row, rows.find({format::RECORD, replica::upload_record_key(id)}));
  if (!row) return std::nullopt;
  return replica::decode_upload(row->value());
}

/// Moves the parts of `upload` into the body of `object`.
Result<void> take_parts(Draft& draft, const transfer::Uploaded& upload, Row& object) {
  transfer::BlockChecksums checksums;
  format::Body& body = *object.mutable_body();
  for (const transfer::UploadedPart& listed : upload.parts) {
    const RowKey key{format::PART, replica::part_key(upload.id, listed)};
    GODWIT_TRY(const OptionalRow part, draft.rows.find(key));
    if (!part) return fail(Code::not_found, "a part of the upload is missing");
    checksums.append(transfer::BlockChecksums::decode(part->body().block_checksums()));
    format::Body& added = *body.add_parts();
    added.set_id(part->body().id());
    added.set_size(part->body().size());
    body.set_size(body.size() + added.size());
    draft.erase(key);
  }
  body.set_block_checksums(checksums.encode());
  return {};
}

Result<OptionalRow> complete_upload(Draft& draft, const ClientWrite& write, KeyHistory& history,
                                    const transfer::Uploaded& upload) {
  GODWIT_TRY(const auto record, find_upload(draft.rows, upload.id));
  if (!record || !record->is_open() || record->key != write.key) return no_such_upload();
  Row object = write.content;
  GODWIT_CHECK(take_parts(draft, upload, object));
  GODWIT_TRY(OptionalRow written, history.put(std::move(object), write.options.lock));
  const replica::UploadRecord completed{.key = write.key,
                                        .changed = draft.now,
                                        .etag = upload.etag,
                                        .parts_etag = upload.etag,
                                        .label = public_label(*written),
                                        .attributes = write.options.attributes};
  put_new(draft, record_row(replica::upload_record_key(upload.id), encode_upload(completed)));
  return written;
}

/// Writes or deletes a system record or the data of a part. Neither has versions.
Result<Receipt> change_internal(Draft& draft, const ClientWrite& write, format::Table table) {
  if (!is_any<replica::Put, replica::Delete>(write.operation))
    return fail(Code::invalid_argument, "the key is reserved for godwit");
  const RowKey key{table, write.key};
  GODWIT_TRY(const OptionalRow current, draft.rows.find(key));
  GODWIT_CHECK(check_condition(write.options, current));
  Receipt receipt = receipt_at(draft);
  if (is_any<replica::Delete>(write.operation)) {
    if (current) draft.erase(key);
    return receipt;
  }
  Row row = table == format::RECORD ? record_row(write.key, write.content.value()) : write.content;
  if (table == format::PART) {
    GODWIT_TRY(const auto upload, find_upload(draft.rows, replica::upload_id_in(write.key)));
    row.set_table(table);
    row.set_key(write.key);
    if (upload) row.set_owner(upload->key);
  }
  receipt.etag = row.attributes().etag();
  put_new(draft, std::move(row));
  return receipt;
}

// Objects.

/// Adds a notification of the change of `version` for each subscriber.
void announce(Draft& draft, const ClientWrite& write, const Row& version) {
  const bool is_removal = is_any<replica::DeleteVersion>(write.operation) ||
                          (is_any<replica::Delete>(write.operation) && version.has_body());
  const format::Position& position = draft.entry.position();
  for (const auto& [destination, subscription] : write.subscriptions) {
    const ListEntry listed = list_entry_of(version);
    Row event;
    event.set_table(format::EVENT);
    event.set_key(destination);
    event.set_owner(draft.entry.bucket());
    event.set_subkey(fmt::format("{:012X}{:016X}", position.epoch_number(), position.index()));
    event.set_value(pack(subscription, listed.key, listed.size, listed.etag,
                         label_of(version).to_text(), is_removal, draft.now));
    draft.put(std::move(event));
  }
}

Result<OptionalRow> change_versions(Draft& draft, const ClientWrite& write, KeyHistory& history) {
  const replica::Operation& operation = write.operation;
  if (const auto* const put = std::get_if<replica::Put>(&operation)) {
    if (write.options.imported) return history.import_older(write.content, *write.options.imported);
    const transfer::Uploaded* const upload = put->body->rest.uploaded;
    return upload != nullptr ? complete_upload(draft, write, history, *upload)
                             : history.put(write.content, write.options.lock);
  }
  if (is_any<replica::Delete>(operation)) return history.remove();
  if (const auto* const removal = std::get_if<replica::DeleteVersion>(&operation))
    return history.remove_version(*removal);
  if (const auto* const lock = std::get_if<replica::SetLock>(&operation))
    return history.change_lock(*lock);
  if (const auto* const change = std::get_if<replica::SetClass>(&operation))
    return history.set_class(*change);
  return history.set_label(std::get<replica::SetLabel>(operation));
}

Result<Receipt> change_object(Draft& draft, const ClientWrite& write) {
  GODWIT_TRY(KeyHistory history, KeyHistory::load(draft, write.key));
  GODWIT_CHECK(check_condition(write.options, history.current()));
  GODWIT_TRY(const OptionalRow version, change_versions(draft, write, history));
  Receipt receipt = receipt_at(draft);
  if (!version) return receipt;
  announce(draft, write, *version);
  if (is_any<replica::Put>(write.operation)) receipt.etag = version->attributes().etag();
  receipt.label = public_label(*version);
  return receipt;
}

/// Returns the key of the object that an upload's state or an attribute's record describes, or "".
Result<std::string> subject_of(const Rows& rows, const ClientWrite& write) {
  const std::string& value = write.content.value();
  if (write.key.starts_with(replica::kTagRecords))
    return replica::AttributeRecord::decode(value).value_or(replica::AttributeRecord()).key;
  if (!replica::is_upload_state(write.key)) return "";
  GODWIT_TRY(const auto upload, find_upload(rows, replica::upload_id_in(write.key)));
  return upload ? upload->key : replica::decode_upload(value).value_or(replica::UploadRecord()).key;
}

/// Returns format::Entry::bucket. A library's key space is one bucket, so its writes have none.
Result<std::string> bucket_of(const Rows& rows, const ClientWrite& write) {
  const std::string& key = write.key;
  if (key.starts_with(std::string(replica::kSystemKeys) + "keys/")) return ".";
  for (const std::string& folder : {replica::bucket_key(""), replica::policy_key("/")}) {
    if (key.starts_with(folder)) return key.substr(folder.size());
  }
  if (!write.options.bucket.empty()) return write.options.bucket;
  const bool is_bucket = is_any<replica::CreateBucket, replica::DeleteBucket>(write.operation);
  GODWIT_TRY(const std::string object, is_bucket ? key : subject_of(rows, write));
  return object.contains('/') ? object.substr(0, object.find('/')) : "";
}

}  // namespace

std::optional<std::string> completed_key(const std::string& key,
                                         const replica::Operation& operation) {
  const auto* const put = std::get_if<replica::Put>(&operation);
  if (put == nullptr || !replica::is_upload_state(key) ||
      key != replica::upload_record_key(replica::upload_id_in(key)))
    return std::nullopt;
  const auto upload = replica::decode_upload(put->body->begun);
  return upload && !upload->etag.empty() ? std::optional(upload->key) : std::nullopt;
}

Result<void> check_condition(const WriteParams& options, const OptionalRow& current) {
  if (!options.expected) return {};
  const std::optional<Version>& wanted = options.expected->version;
  if (wanted ? current && current->time() == wanted->time.value : !current) return {};
  return fail(Error(Code::precondition_failed, "the object does not match the write's precondition")
                  .with(Reason::condition_failed));
}

Result<Receipt> decide(Draft& draft, const ClientWrite& write) {
  // The bucket and the kind also determine what a refusal waits for.
  GODWIT_TRY(*draft.entry.mutable_bucket(), bucket_of(draft.rows, write));
  if (replica::is_protection(write.key) ||
      is_any<replica::SetLock, replica::DeleteVersion, replica::CreateBucket, replica::DeleteBucket,
             replica::ConfirmProtections>(write.operation))
    draft.entry.set_kind(format::Entry::PROTECTION);
  GODWIT_CHECK(check_bucket(draft.rows, write.options));
  if (is_any<replica::ConfirmProtections>(write.operation))
    return fail(Code::precondition_failed, "the protections are unchanged");
  const replica::KeyKind& kind = replica::kind_of(write.key);
  if (kind.has_value_in_catalog) return change_internal(draft, write, format::RECORD);
  if (kind.is_part) return change_internal(draft, write, format::PART);
  if (is_any<replica::CreateBucket, replica::DeleteBucket>(write.operation))
    return change_bucket(draft, write);
  return change_object(draft, write);
}

Result<bool> continues_from_before(const Rows& rows, const format::Entry& entry,
                                   std::uint64_t epoch) {
  if (entry.kind() == format::Entry::PROTECTION ||
      std::ranges::count(entry.rows(), format::OBJECT, &Row::table) == 0)
    return false;
  GODWIT_TRY(const OptionalRow bucket,
             rows.find({format::RECORD, replica::bucket_key(entry.bucket())}));
  return !bucket || bucket->changed_at().epoch_number() < epoch;
}

Result<group::Notice> notice_in(const Row& row) {
  group::Notice notice{.destination = row.key(), .sequence = row.subkey()};
  ListEntry& version = notice.version;
  if (unpack(row.value(), notice.subscription, version.key, version.size, version.etag,
             version.label, notice.is_removal, notice.time))
    return notice;
  return fail(Code::corrupted, "the row of an event is damaged");
}

Result<std::string> bucket_state_of(const std::string& key, const RowLookup& find) {
  const std::string name = key.substr(0, key.find('/'));
  GODWIT_TRY(const OptionalRow bucket, find({format::RECORD, replica::bucket_key(name)}));
  std::string state = pack(bucket ? replica::incarnation_in(bucket->value()) : "");
  for (std::string& record : replica::policy_keys_of(key)) {
    GODWIT_TRY(const OptionalRow policy, find({format::RECORD, std::move(record)}));
    state += pack(policy ? policy->value() : "");
  }
  return state;
}

Row review_item(Row version) {
  version.set_table(format::REVIEW);
  version.set_subkey(to_hex(as_bytes(version.body().id())));
  version.set_is_body_optional(true);
  if (version.has_body()) version.mutable_body()->clear_parts();
  version.clear_time();
  version.clear_changed_at();
  return version;
}

Result<void> put_review_item(Draft& draft, Row item) {
  GODWIT_TRY(const OptionalRow row, draft.rows.find({format::RECORD, std::string(kEpochKey)}));
  format::EpochRecord record;
  if (!row || !record.ParseFromString(row->value()) || record.last_loss() > 0)
    item.clear_is_leftover();
  draft.put(std::move(item));
  return {};
}

Row record_row(std::string key, std::string value) {
  Row row;
  row.set_table(format::RECORD);
  row.set_key(std::move(key));
  row.mutable_attributes()->set_etag(to_hex(md5(as_bytes(value))));
  row.set_value(std::move(value));
  return row;
}

}  // namespace godwit::log
