#include <algorithm>

#include "base/text.h"
#include "base/timestamp.h"
#include "base/utf8.h"
#include "gateway/calls/call.h"
#include "gateway/calls/other_shards.h"
#include "gateway/calls/version_calls.h"
#include "gateway/protocol/object_headers.h"
#include "http/url.h"
#include "objects/policy.h"

namespace godwit::gateway {
namespace {

constexpr Bytes kMaxBucketsPerPage = 10'000;

bool is_list_v2(const Request& request) { return request.parameter("list-type") == "2"; }

/// Rejects a position of the other version of ListObjects, which would repeat the first page.
S3Result<void> check_list_type(const Request& request) {
  if (!is_list_v2(request) && request.parameter("list-type").value_or("1") != "1")
    return refuse(kInvalidArgument, "list-type must be 1 or 2");
  if (request.parameter(is_list_v2(request) ? "marker" : "start-after").value_or("").empty())
    return {};
  return refuse(kInvalidArgument, "use start-after with list-type=2, and marker without it");
}

/// Adds the pagination fields for the current page and the next page.
void add_markers(XmlWriter& xml, const Request& request, const ListPage& page) {
  const std::string last = page.entries.empty() ? "" : page.entries.back().key;
  if (!is_list_v2(request)) {
    xml.add("Marker", encode_listed_name(request, request.parameter("marker").value_or("")));
    if (page.is_truncated) xml.add("NextMarker", encode_listed_name(request, last));
    return;
  }
  xml.add("KeyCount", page.entries.size());
  if (const auto after = request.parameter("start-after")) {
    xml.add("StartAfter", encode_listed_name(request, *after));
  }
  if (const auto token = request.parameter("continuation-token")) {
    xml.add("ContinuationToken", *token);
  }
  if (page.is_truncated) xml.add("NextContinuationToken", to_hex(as_bytes(last)));
}

void add_entries(XmlWriter& xml, const Request& request, const ListPage& page) {
  const bool has_owner =
      !is_list_v2(request) ||
      equals_ignoring_case(request.parameter("fetch-owner").value_or(""), "true");
  for (const ListEntry& entry : page.entries) {
    if (entry.is_prefix) continue;
    xml.open("Contents").add("Key", encode_listed_name(request, entry.key));
    xml.add("LastModified", timestamp(entry.modified)).add("ETag", quoted(entry.etag));
    xml.add("Size", entry.size).add("StorageClass", storage_class_of(entry));
    if (has_owner) add_owner(xml);
    xml.close();
  }
  for (const ListEntry& entry : page.entries) {
    if (!entry.is_prefix) continue;
    xml.open("CommonPrefixes").add("Prefix", encode_listed_name(request, entry.key)).close();
  }
}

bool may_see_bucket(const Call& call, const std::string& name) {
  const auto allows = [&](Action action, const std::string& bucket) {
    return import_allows(call.signer, action, bucket, "", {}, call.origin);
  };
  return call.signer.may_somewhere(Right::any, name) &&
         (allows(iam("ListAllMyBuckets"), "") || allows(iam("ListBucket"), name) ||
          allows(iam("GetBucketLocation"), name));
}

std::string region_of_bucket(const Call& call) {
  return call.config.region_of(call.buckets.location_of(call.request.bucket).group);
}

/// The body of a CreateBucket request.
struct BucketConfiguration {
  std::string group;  ///< empty for the default group
  Tags tags;
};

S3Result<BucketConfiguration> parse_bucket_configuration(const Config& config,
                                                         const std::string& xml) {
  BucketConfiguration parsed;
  if (xml.find_first_not_of(" \t\r\n") == std::string::npos) return parsed;
  // Old versions of boto and of the SDK for .NET use another name for the root.
  const bool is_old = xml.contains("<CreateBucketConstraint");
  const char* const name = is_old ? "CreateBucketConstraint" : "CreateBucketConfiguration";
  GODWIT_TRY(const XmlElement root, XmlElement::parse(xml, name));
  GODWIT_CHECK(root.expect("LocationConstraint? Tags{}?"));
  // Clients send their own region by default, so any name is accepted while there is no choice.
  const std::string location = root.text_of("LocationConstraint");
  if (!config.locations.empty() && location != config.region) parsed.group = location;
  if (const XmlElement* const tags = root.find("Tags")) {
    GODWIT_CHECK(tags->expect("Tag{}*"));
    GODWIT_CHECK(add_tag_elements(*tags, kMaxBucketTags, parsed.tags));
  }
  return parsed;
}

/// Checks that the existing bucket of a CreateBucket request has exactly the requested tags.
S3Task<void> check_existing_tags(const Call& call, const std::string& tagging) {
  GODWIT_CO_TRY(const Bucket existing, co_await call.bucket());
  const Fields& fields = existing.state->settings->fields;
  const auto found = fields.find(kBucketTags.field);
  if (found != fields.end() && found->second == tagging) co_return S3Result<void>();
  co_return refuse(kBucketExists,
                   "the bucket already exists with other tags: see PutBucketTagging");
}

}  // namespace

S3Result<PageQuery> page_query_of(const Request& request, std::string_view marker) {
  const auto parameter = [&](std::string_view name) {
    return std::string(request.parameter(name).value_or(""));
  };
  GODWIT_TRY(const Bytes max_entries, integer_parameter(request, "max-keys", kMaxPageSize));
  PageQuery query{.prefix = parameter("prefix"),
                  .delimiter = parameter("delimiter"),
                  .after = parameter(marker),
                  .max_entries = std::min<std::size_t>(max_entries, kMaxPageSize)};
  if (const std::string token = parameter("continuation-token"); !token.empty()) {
    const auto after = from_hex(token);
    if (!after) return refuse(kInvalidArgument, "the continuation token is invalid");
    query.after = *after;
  }
  for (const std::string* const text : {&query.prefix, &query.delimiter, &query.after}) {
    if (!is_utf8(*text) || text->contains('\0')) {
      return refuse(kInvalidArgument, "prefix, delimiter and marker must be UTF-8 without NUL");
    }
  }
  if (request.parameter("encoding-type").value_or("url") != "url") {
    return refuse(kInvalidArgument, "encoding-type must be 'url'");
  }
  return query;
}

void add_owner(XmlWriter& xml) {
  xml.open("Owner").add("ID", "godwit").add("DisplayName", "godwit").close();
}

std::string encode_listed_name(const Request& request, std::string_view name) {
  if (!request.query.contains("encoding-type")) return std::string(name);
  return http::uri_encode(name, http::Slash::keep);
}

Reply list_buckets(const Call& call) {
  const Request& request = call.request;
  GODWIT_CO_TRY(const PageQuery query, page_query_of(request, "continuation-token"));
  GODWIT_CO_TRY(const Bytes limit, integer_parameter(request, "max-buckets", kMaxBucketsPerPage));
  if (limit < 1 || limit > kMaxBucketsPerPage) {
    co_return refuse(kInvalidArgument, "max-buckets must be from 1 to 10,000");
  }
  GODWIT_CO_TRY(std::vector<BucketInfo> buckets, co_await call.buckets.all(call.id));
  if (call.shards != nullptr) GODWIT_CO_CHECK(co_await call.shards->add_buckets(buckets));
  std::erase_if(buckets, [&](const BucketInfo& bucket) {
    const std::string region = call.config.region_of(bucket.location.group);
    return request.parameter("bucket-region").value_or(region) != region ||
           bucket.name <= query.after || !bucket.name.starts_with(query.prefix) ||
           !may_see_bucket(call, bucket.name);
  });
  XmlWriter xml("ListAllMyBucketsResult");
  add_owner(xml);
  if (!query.prefix.empty()) xml.add("Prefix", query.prefix);
  // A client that asks for no pages would not read the token.
  if (buckets.size() > limit && request.query.contains("max-buckets")) {
    buckets.resize(limit);
    xml.add("ContinuationToken", to_hex(as_bytes(buckets.back().name)));
  }
  xml.open("Buckets");
  for (const BucketInfo& bucket : buckets) {
    xml.open("Bucket").add("Name", bucket.name);
    xml.add("CreationDate", timestamp(bucket.settings.created));
    xml.add("BucketRegion", call.config.region_of(bucket.location.group)).close();
  }
  co_return call.xml_response(xml.finish());
}

S3Task<bool> ensure_bucket(const Call& call) {
  const auto lock_header = call.request.headers.find("x-amz-bucket-object-lock-enabled");
  const bool wants_lock = equals_ignoring_case(lock_header.value_or(""), "true");
  if (wants_lock) {
    const Action action = iam("PutBucketObjectLockConfiguration");
    GODWIT_CO_CHECK(co_await call.authorize(action, call.request.bucket, ""));
  }
  GODWIT_CO_TRY(const Document body, co_await read_document(call));
  GODWIT_CO_TRY(const BucketConfiguration wanted,
                parse_bucket_configuration(call.config, body.text));
  const std::string& group = wanted.group;
  if (!wanted.tags.empty())
    GODWIT_CO_CHECK(co_await call.authorize(iam("PutBucketTagging"), call.request.bucket, ""));
  // Creating an existing bucket succeeds, as in us-east-1. Some clients do so before each upload,
  // even with a key that may write only below a prefix.
  S3Result<void> created = co_await call.authorize(iam("CreateBucket"), call.request.bucket, "");
  if (created) {
    created =
        co_await call.buckets.create(call.request.bucket, call.id, {.has_lock = wants_lock}, group);
  } else if (co_await call.bucket()) {
    if (group.empty() || group == call.buckets.location_of(call.request.bucket).group)
      created = refuse(kBucketExists, "the bucket already exists");
  }
  if (!created && created.error().code != kBucketExists) co_return std::unexpected(created.error());
  if (wants_lock) GODWIT_CO_CHECK(created);  // success would claim that an existing bucket has lock
  if (wanted.tags.empty()) co_return created.has_value();
  const std::string tagging = tagging_document(wanted.tags);
  if (created) {
    GODWIT_CO_CHECK(co_await call.buckets.set(call.request.bucket, call.id, kBucketTags, tagging));
  } else {
    GODWIT_CO_CHECK(co_await check_existing_tags(call, tagging));
  }
  co_return created.has_value();
}

Reply head_bucket(const Call& call) {
  GODWIT_CO_CHECK(co_await call.bucket());
  http::ServerResponse response = call.response();
  response.headers.add("x-amz-bucket-region", region_of_bucket(call));
  co_return response;
}

Reply delete_bucket(const Call& call) {
  const std::string& name = call.request.bucket;
  // The second test applies a session policy.
  const bool is_owner =
      call.signer.may(Right::own, name, "") && has_owner_grant(call, iam("DeleteBucketPolicy"));
  const replica::DeleteBucket request{.must_lack_settings = !is_owner};
  GODWIT_CO_CHECK(co_await call.buckets.remove(name, call.id, request));
  co_return call.response(204);
}

Reply get_location(const Call& call) {
  const S3Result<Bucket> found = co_await call.bucket();
  const std::string group = call.buckets.location_of(call.request.bucket).group;
  if (!call.config.foreign_locations.contains(group)) GODWIT_CO_CHECK(found);
  XmlWriter xml("LocationConstraint");
  // S3 reports us-east-1 as an empty location.
  if (const std::string region = region_of_bucket(call); region != "us-east-1") xml.text(region);
  co_return call.xml_response(xml.finish());
}

Reply list_objects(const Call& call) {
  const Request& request = call.request;
  GODWIT_CO_TRY(const Bucket bucket, co_await call.bucket());
  GODWIT_CO_CHECK(check_list_type(request));
  GODWIT_CO_TRY(const PageQuery query,
                page_query_of(request, is_list_v2(request) ? "start-after" : "marker"));
  GODWIT_CO_TRY(const ListPage page, co_await bucket.list(query));
  if (page.entries.empty()) GODWIT_CO_CHECK(co_await bucket.confirm_empty(query));
  XmlWriter xml("ListBucketResult");
  xml.add("Name", request.bucket).add("Prefix", encode_listed_name(request, query.prefix));
  if (!query.delimiter.empty()) xml.add("Delimiter", encode_listed_name(request, query.delimiter));
  if (request.query.contains("encoding-type")) xml.add("EncodingType", "url");
  xml.add("MaxKeys", query.max_entries).flag("IsTruncated", page.is_truncated);
  add_markers(xml, request, page);
  add_entries(xml, request, page);
  co_return call.xml_response(xml.finish());
}

}  // namespace godwit::gateway
