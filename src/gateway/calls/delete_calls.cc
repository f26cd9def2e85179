// DeleteObject and DeleteObjects, with versions and conditions.
#include <utility>

#include "gateway/calls/version_calls.h"
#include "gateway/protocol/object_headers.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_xml.h"
#include "world/signal.h"

namespace godwit::gateway {
namespace {

constexpr std::size_t kConcurrentDeletes = 32;

S3Result<void> check_deletion(const Deletion& deletion, const ObjectInfo& object) {
  bool is_met = !deletion.etag || matches_etag(*deletion.etag, object.etag);
  if (deletion.size) {
    const auto size = s3::to_size(*deletion.size);
    if (!size) return refuse(kInvalidArgument, "the size to match is not a number");
    is_met = is_met && *size == object.size;
  }
  if (deletion.modified) {
    auto time = s3::parse_http_date(*deletion.modified);
    if (!time) time = s3::parse_timestamp(*deletion.modified);
    if (!time) return refuse(kInvalidArgument, "the modification time to match is not a date");
    using std::chrono::seconds;
    is_met = is_met && floor<seconds>(*time) == floor<seconds>(object.modified);
  }
  if (!is_met) return refuse(kPreconditionFailed, "the object does not match the conditions");
  return {};
}

/// Checks the conditions, and restricts the delete to the version that met them.
/// Returns false if there is nothing to delete.
S3Task<bool> apply_conditions(const Context& context, const Deletion& deletion, Object& object,
                              WriteParams& options) {
  const auto read = co_await object.head(context);
  if (read) {
    GODWIT_CO_CHECK(check_deletion(deletion, read->object.info));
    const std::string& label = read->object.info.label;
    if (object.version_id.empty() || label.empty()) {
      options.expected = Expected{read->version};
    } else {
      object.version_id = replica::Label::parse(label).id;  // "null" can name a later write
    }
    co_return true;
  }
  if (read.error().code() != Code::not_found) co_return std::unexpected(read.error());
  GODWIT_CO_TRY(const VersioningPolicy policy, co_await versioning_of(object.bucket));
  if (policy.state == Versioning::off) co_return false;
  GODWIT_CO_TRY(const auto marker, co_await find_version(object));
  if (!marker || !marker->version.is_marker) co_return false;
  GODWIT_CO_CHECK(check_deletion(deletion, {.modified = marker->object.modified}));
  if (object.version_id.empty()) {
    options.expected = Expected();
  } else {
    object.version_id = marker->exact_id;
  }
  co_return true;
}

/// Returns the marker that the delete has added, or the version that it has removed. The ID is
/// empty if a conditional delete has found nothing.
S3Task<VersionId> remove_object(const Call& call, const Bucket& bucket, const Deletion& deletion) {
  const Action action = iam("DeleteObject").on_version(deletion.version_id);
  GODWIT_CO_CHECK(co_await call.authorize(action, call.request.bucket, deletion.key));
  GODWIT_CO_TRY(std::string key, bucket.key_of(deletion.key));
  Object object{bucket, std::move(key), deletion.version_id};
  const Context context = object.bucket.operation_context();
  WriteParams options;
  object.bypasses_governance = co_await bypasses_governance(call, deletion.key);
  if (deletion.etag || deletion.size || deletion.modified) {
    GODWIT_CO_TRY(const bool exists, co_await apply_conditions(context, deletion, object, options));
    if (!exists && !object.version_id.empty() && bucket.has_primary) {
      const WriteParams in_bucket{.bucket = bucket.name, .incarnation = bucket.incarnation};
      GODWIT_CO_CHECK(co_await confirm_protections(context, *bucket.group, object.key, in_bucket));
    }
    if (!exists) co_return VersionId();
  }
  GODWIT_CO_TRY(const Receipt receipt, co_await object.remove(context, options));
  co_return version_of(receipt);
}

/// Work queue shared by the coroutines of one DeleteObjects request.
struct DeleteQueue {
  const Bucket& bucket;
  const std::vector<Deletion>& objects;
  std::vector<S3Result<VersionId>> outcomes = std::vector<S3Result<VersionId>>(objects.size());
  std::size_t left = objects.size();
};

/// Works backwards. Clients name versions as listed, from the newest to the oldest, and deleting in
/// that order would copy each version to make it current.
asio::awaitable<void> remove_worker(const Call& call, DeleteQueue& queue) {
  while (queue.left > 0) {
    const std::size_t i = --queue.left;
    auto outcome = co_await remove_object(call, queue.bucket, queue.objects[i]);
    queue.outcomes[i] = std::move(outcome);
  }
}

void add_outcome(XmlWriter& xml, const Deletion& deletion, const S3Result<VersionId>& outcome) {
  xml.open(outcome ? "Deleted" : "Error").add("Key", deletion.key);
  if (!deletion.version_id.empty()) xml.add("VersionId", deletion.version_id);
  if (!outcome) {
    xml.add("Code", outcome.error().code.name).add("Message", outcome.error().message);
  } else if (outcome->is_marker) {
    xml.add("DeleteMarker", "true").add("DeleteMarkerVersionId", outcome->id);
  }
  xml.close();
}

}  // namespace

Reply delete_object(const Call& call) {
  const auto header = [&call](std::string_view name) {
    return std::optional<std::string>(call.request.headers.find(name));
  };
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  const Deletion deletion{.key = call.request.key,
                          .version_id = object.version_id,
                          .etag = header("if-match"),
                          .size = header("x-amz-if-match-size"),
                          .modified = header("x-amz-if-match-last-modified-time")};
  GODWIT_CO_TRY(const VersionId version, co_await remove_object(call, object.bucket, deletion));
  const std::string& id = version.is_marker ? version.id : object.version_id;
  if (!id.empty()) call.headers.add("x-amz-version-id", id);
  if (version.is_marker) call.headers.add("x-amz-delete-marker", "true");
  // Without this header, a client could not use a conditional delete as a compare-and-swap.
  if (version.id.empty()) call.headers.add("x-godwit-absent", "true");
  co_return call.response(204);
}

Reply delete_objects(const Call& call) {
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  GODWIT_CO_TRY(const Document body, co_await read_document(call));
  GODWIT_CO_TRY(const DeleteRequest requested, parse_deletions(body.text));
  DeleteQueue queue{bucket, requested.objects};
  TaskGroup workers(call.world.executor());
  for (std::size_t i = 0; i < kConcurrentDeletes; ++i) workers.spawn(remove_worker(call, queue));
  co_await workers.join();
  XmlWriter xml("DeleteResult");
  for (std::size_t i = 0; i < requested.objects.size(); ++i) {
    const S3Result<VersionId>& outcome = queue.outcomes[i];
    DeleteOutcome recorded{requested.objects[i].key, requested.objects[i].version_id};
    if (!outcome) {
      recorded.error = outcome.error().code.name;
      recorded.status = outcome.error().code.status;
    }
    call.record.deletions.push_back(std::move(recorded));
    if (!outcome || !requested.is_quiet) add_outcome(xml, requested.objects[i], outcome);
  }
  co_return call.xml_response(xml.finish());
}

}  // namespace godwit::gateway
