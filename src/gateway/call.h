#pragma once

#include <optional>
#include <string>

#include "gateway/buckets.h"
#include "gateway/payload.h"
#include "gateway/room.h"
#include "gateway/xml.h"

/// The operations of S3. Source: docs.aws.amazon.com, Amazon S3 API Reference, "Actions".
namespace godwit::gateway {

/// A request that is signed, and allowed at its bucket.
struct Call {
  World& world;
  const Config& config;
  Buckets& buckets;
  Room& room;
  http::Exchange& exchange;
  const std::string& id;
  const Request& request;
  const AccessKey& signer;
  Payload& payload;
};

/// With the headers that every answer has.
[[nodiscard]] http::Answer answer_of(World& world, const std::string& id, unsigned status = 200);
[[nodiscard]] http::Answer with_document(http::Answer answer, const std::string& document);

/// What an operation answers. One that has answered by itself yields any.
using Reply = Step<http::Answer>;

/// The document that `work` yields. Where that takes long, the answer begins with 200 and a blank
/// now and then, so that no client gives up; an error follows in the body then, as in S3.
[[nodiscard]] Reply reply_when_done(const Call& call, Step<std::string> work);

/// An object of a call.
struct Object {
  Bucket bucket;
  std::string key;  ///< in its group
};
[[nodiscard]] Step<Object> object_of(const Call& call);

/// What `If-Match` or `If-None-Match` of a write expects. Cost: the former a HEAD.
[[nodiscard]] Step<std::optional<Expected>> expected_of(const Call& call, const Object& object);
/// Puts an object; refused with PreconditionFailed where `options.expected` does not hold.
[[nodiscard]] Step<Receipt> put_into(const Object& object, const transfer::Incoming& body,
                                     const WriteOptions& options);
/// What `x-amz-copy-source` names.
struct OpenSource {
  GetResult object;
  Room::Share stream;
};
/// Opens it, if the signer may read it and its conditions hold.
[[nodiscard]] Step<OpenSource> open_copy_source(const Call& call, std::optional<ByteRange> range);

// bucket_calls.cc
[[nodiscard]] Reply list_buckets(const Call& call);
[[nodiscard]] Reply create_bucket(const Call& call);
[[nodiscard]] Reply head_bucket(const Call& call);
[[nodiscard]] Reply delete_bucket(const Call& call);
[[nodiscard]] Reply get_location(const Call& call);
[[nodiscard]] Reply get_versioning(const Call& call);
[[nodiscard]] Reply list_objects(const Call& call);
/// A name in a list, as `encoding-type` wants it.
[[nodiscard]] std::string listed_name(const Request& request, std::string_view name);

// object_calls.cc
[[nodiscard]] Reply get_object(const Call& call);
[[nodiscard]] Reply get_tags(const Call& call);
[[nodiscard]] Reply put_object(const Call& call);
[[nodiscard]] Reply delete_object(const Call& call);
[[nodiscard]] Reply delete_objects(const Call& call);

// upload_calls.cc
[[nodiscard]] Reply create_upload(const Call& call);
[[nodiscard]] Reply put_part(const Call& call);
[[nodiscard]] Reply list_parts(const Call& call);
[[nodiscard]] Reply complete_upload(const Call& call);
[[nodiscard]] Reply abort_upload(const Call& call);
[[nodiscard]] Reply list_uploads(const Call& call);

}  // namespace godwit::gateway
