#pragma once

#include <functional>
#include <optional>
#include <string>

#include "gateway/admission/admission_control.h"
#include "gateway/protocol/access_record.h"
#include "gateway/protocol/payload.h"
#include "gateway/protocol/xml.h"
#include "objects/acl.h"
#include "objects/buckets.h"
#include "objects/policy.h"
#include "objects/protocol/action.h"
#include "objects/records/access_keys.h"
#include "objects/tags.h"
#include "objects/uploads.h"

/// The S3 operations. Source: docs.aws.amazon.com, Amazon S3 API Reference, "Actions".
namespace godwit::gateway {

using objects::Object;  // hides the library type godwit::Object

class OtherShards;

/// The state of a request that has been authenticated and authorized for its bucket.
struct Call {
  World& world;
  const Config& config;
  Buckets& buckets;
  Uploads& uploads;
  AdmissionControl& admission;
  http::Exchange& exchange;
  const RequestId& id;
  const Request& request;
  const AccessKey& signer;  ///< may be anonymous (see `is_anonymous`)
  Payload& payload;
  AccessRecord& record;    ///< operations add the details that only they know
  http::Headers& headers;  ///< added to the response, even if that is an error
  /// The settings as of the start of the request, or null if the bucket has no record.
  const BucketSettings* settings = nullptr;
  ClientOrigin origin = {};
  const OtherShards* shards = nullptr;  ///< null unless the group has several shards
  /// The version whose ACL or tags have authorized this request, if nothing else has.
  std::optional<Version> authorized_version = {};
  bool may_be_local = false;  ///< see `may_read_locally`
  bool is_forwarded = false;  ///< the gateway of another region has sent the request
  /// The headers that the result adds to the response, once they are known ahead of the commit.
  mutable std::optional<http::Headers> early_headers = {};
  /// Fails if `signer` has expired, or has been revoked or changed, since the request began.
  std::function<S3Result<void>()> confirm_signer = {};

  [[nodiscard]] AdmissionControl::Holder holder() const {
    return {signer.id, exchange, id.trace().get()};
  }
  /// Returns a response with the common headers and no body.
  [[nodiscard]] http::ServerResponse response(unsigned status = 200) const;
  /// Returns a 200 response whose body is `document`.
  [[nodiscard]] http::ServerResponse xml_response(const std::string& document) const;
  /// Returns the response to PutObject or UploadPart.
  [[nodiscard]] http::ServerResponse upload_response(const std::string& etag,
                                                     const Attributes& checksum) const;
  /// Resolves the bucket that the request addresses. Errors: see `Buckets::find`.
  [[nodiscard]] S3Task<Bucket> bucket() const { return bucket(request.bucket); }
  [[nodiscard]] S3Task<Bucket> bucket(const std::string& name) const;
  [[nodiscard]] ObjectAcl acl_of(const Object& object) const {
    return {buckets, config, request.bucket, id, object};
  }
  /// Checks that the client may perform `action` on an object, on a listed prefix, or with an empty
  /// `key` on a whole bucket. The route's own action is checked before its handler runs.
  /// Errors: AccessDenied; see `Buckets::find`.
  [[nodiscard]] S3Task<void> authorize(Action action, const std::string& bucket_name,
                                       std::string_view key) const;
};

/// Returns a response with the common headers: Date, Server and the request ID.
[[nodiscard]] http::ServerResponse new_response(World& world, const std::string& id,
                                                unsigned status = 200);
/// Sets the body of `response` to an XML document, adding the XML declaration.
[[nodiscard]] http::ServerResponse with_document(http::ServerResponse response,
                                                 const std::string& document);

/// The result of an operation. The response is not sent if the operation already streamed its own.
using Reply = S3Task<http::ServerResponse>;

/// Maps one S3 operation (method, path type and query parameter) to the function that serves it.
struct Route {
  enum class Level : std::uint8_t { service, bucket, object };

  std::string_view name;  ///< the operation's name in the S3 API
  std::string_view method;
  Level level;
  std::string_view selector;  ///< query parameter that selects this route, if any
  Action action;
  Reply (*handler)(const Call&);
  std::string_view parameters = {};  ///< other allowed parameters, separated by spaces
};
/// Routes a request. Fails with NotImplemented for an unsupported operation, parameter or header.
[[nodiscard]] S3Result<const Route*> find_route(const Request& request);
/// Authorizes the route's action. DeleteObjects and CreateBucket need the right only on some part
/// of the bucket, and their handlers check the rest. Errors: see `Call::authorize`.
[[nodiscard]] S3Task<void> authorize_route(Call& call, const Route& route);
/// Returns true if a target's node may serve a request alone, unless its object authorizes it. The
/// request must be a plain read or listing, and must not rely on a key or a policy that may have
/// been revoked long ago.
[[nodiscard]] bool may_read_locally(const Call& call, const Route& route,
                                    const objects::AccessKeys& keys);
/// Checks that the ACL or the tags of the version in `read` allow `action`.
/// Errors: AccessDenied; those of the group.
[[nodiscard]] S3Task<void> authorize_by_version(const Call& call, Action action,
                                                const Object& object,
                                                const group::ReadResult& read);
/// Checks that the client may give a public ACL to the object that it writes. Errors: AccessDenied.
[[nodiscard]] S3Result<void> authorize_public_write(const Call& call);
/// Returns true if the client is an owner, or if the bucket's policy allows it `action` on the
/// request's object. The right that normally permits `action` does not suffice.
[[nodiscard]] bool has_owner_grant(const Call& call, Action action);
/// Checks that the client may give `tags` to the object that it writes. Errors: AccessDenied.
[[nodiscard]] S3Result<void> authorize_new_tags(const Call& call, const Tags& tags);
/// Checks that the client may replace the tags of an existing object by `tags`, beyond the route's
/// action. Errors: AccessDenied.
[[nodiscard]] S3Result<void> authorize_tag_change(const Call& call, const Tags& tags);

/// An XML request body, and the reservation of its memory.
struct Document {
  std::string text;
  AdmissionControl::Share memory;
};
[[nodiscard]] S3Task<Document> read_document(const Call& call);

/// How long a request stays silent after the last byte of its body.
struct Silence {
  Duration with_headers = std::chrono::seconds(1);  ///< if `Call::early_headers` is set
  Duration longest = std::chrono::seconds(1);
};
/// Awaits `work`. After the `silence`, sends status 200 and the beginning of an XML document, and
/// then periodic spaces, to keep the client from timing out. The caller then ends the response.
[[nodiscard]] S3Task<std::string> with_heartbeats(const Call& call, S3Task<std::string> work,
                                                  Silence silence);
/// Responds with the XML document that `work` produces, using `with_heartbeats`. An error after the
/// early status is reported in the body, as S3 does.
[[nodiscard]] Reply reply_when_done(const Call& call, S3Task<std::string> work,
                                    Silence silence = {});

/// Returns the object or the version that a request addresses.
[[nodiscard]] S3Task<Object> resolve_object(const Call& call);

/// Returns the metadata, the ACL and the lock that a request gives to a new object.
[[nodiscard]] S3Task<WriteParams> new_object_options(const Call& call, const Object& object);
/// The opened source object of a copy.
struct OpenSource {
  GetResult object;
  AdmissionControl::Share stream;               ///< counts the read against the limit on downloads
  std::optional<transfer::Origin> origin = {};  ///< takes the place of the object's body
  /// Set if the source is the current version of the request's own key.
  std::optional<Version> own_version = {};
};
/// Opens the object in `x-amz-copy-source`, checking read permission and the copy conditions.
/// Only describes that object if the stores of `destination`, which may be null, have its bytes.
[[nodiscard]] S3Task<OpenSource> open_copy_source(const Call& call, std::optional<ByteRange> range,
                                                  const Bucket* destination = nullptr);
/// Runs `copy`, which passes its argument to `open_copy_source`. If the stores cannot copy the
/// source by themselves, repeats the copy with the source's bytes.
template <class T>
[[nodiscard]] S3Task<T> copy_into(const Call& call, const Bucket& destination,
                                  std::function<S3Task<T>(const Bucket*)> copy) {
  const http::Headers common = call.headers;
  S3Result<T> copied = co_await copy(&destination);
  if (copied || copied.error().to_error().code() != Code::unsupported) co_return copied;
  call.headers = common;
  co_return co_await copy(nullptr);
}

/// Serves the PUT, GET or DELETE of a bucket setting. For `option`, see `Buckets::set`.
[[nodiscard]] Reply serve_setting(const Call& call, BucketSetting setting,
                                  std::string_view option = {});
/// The handler for all three routes of a setting.
template <const BucketSetting& Setting>
[[nodiscard]] Reply setting_call(const Call& call) {
  return serve_setting(call, Setting);
}

// bucket_calls.cc
[[nodiscard]] Reply list_buckets(const Call& call);
/// Creates the bucket of a CreateBucket request. Returns false if the bucket exists already.
[[nodiscard]] S3Task<bool> ensure_bucket(const Call& call);
[[nodiscard]] Reply head_bucket(const Call& call);
[[nodiscard]] Reply delete_bucket(const Call& call);
[[nodiscard]] Reply get_location(const Call& call);
[[nodiscard]] Reply list_objects(const Call& call);
/// Parses the parameters of a listing. `marker` names the parameter with the last key listed.
[[nodiscard]] S3Result<PageQuery> page_query_of(const Request& request, std::string_view marker);
void add_owner(XmlWriter& xml);
/// Encodes a key or prefix for a listing, according to `encoding-type`.
[[nodiscard]] std::string encode_listed_name(const Request& request, std::string_view name);

// object_calls.cc
[[nodiscard]] Reply get_object(const Call& call);  ///< also HeadObject
[[nodiscard]] Reply put_object(const Call& call);  ///< also CopyObject

// delete_calls.cc
[[nodiscard]] Reply delete_object(const Call& call);
[[nodiscard]] Reply delete_objects(const Call& call);

// upload_calls.cc
[[nodiscard]] Reply create_upload(const Call& call);
[[nodiscard]] Reply put_part(const Call& call);  ///< also UploadPartCopy
[[nodiscard]] Reply list_parts(const Call& call);
[[nodiscard]] Reply complete_upload(const Call& call);
[[nodiscard]] Reply abort_upload(const Call& call);
[[nodiscard]] Reply list_uploads(const Call& call);

}  // namespace godwit::gateway
