#include "gateway/calls/attribute_calls.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/integer.h"
#include "base/text.h"
#include "gateway/calls/encryption_headers.h"
#include "gateway/calls/version_calls.h"
#include "gateway/protocol/object_headers.h"

namespace godwit::gateway {
namespace {

/// Maximum number of attempts to open a part of an object that keeps changing.
constexpr int kMaxPartAttempts = 5;

S3Result<std::set<std::string_view>> requested_attributes(const Request& request) {
  const std::set<std::string_view> known{"Checksum", "ETag", "ObjectParts", "ObjectSize",
                                         "StorageClass"};
  std::set<std::string_view> names;
  for (const auto& [header, value] : request.headers.fields()) {
    if (header != "x-amz-object-attributes") continue;
    for (const std::string_view name : split(value, ',')) names.insert(trim(name));
  }
  if (!names.empty() && std::ranges::includes(known, names)) return names;
  return refuse(
      kInvalidArgument,
      "x-amz-object-attributes must list Checksum, ETag, ObjectParts, ObjectSize or StorageClass");
}

S3Result<void> add_object_parts(XmlWriter& xml, const Request& request, const Attributes& object) {
  const http::Headers& headers = request.headers;
  const auto after =
      parse_integer<std::uint32_t>(headers.find("x-amz-part-number-marker").value_or("0"));
  const auto wanted =
      parse_integer<std::uint32_t>(headers.find("x-amz-max-parts").value_or("1000"));
  if (!after || !wanted) {
    return refuse(kInvalidArgument,
                  "x-amz-max-parts and x-amz-part-number-marker must be non-negative integers");
  }
  const std::size_t max_parts = std::min<std::size_t>(*wanted, kMaxPageSize);
  const std::size_t end = std::min(*after + max_parts, object.parts.size());
  xml.open("ObjectParts").add("PartsCount", object.part_count).add("PartNumberMarker", *after);
  xml.add("NextPartNumberMarker", end).add("MaxParts", max_parts);
  xml.flag("IsTruncated", end < object.parts.size());
  for (std::size_t i = *after; i < end; ++i) {
    xml.open("Part").add("PartNumber", i + 1).add("Size", object.parts[i].size);
    add_checksum(xml, {object.kind, object.parts[i].digest});
    xml.close();
  }
  xml.close();
  return {};
}

}  // namespace

Reply get_attributes(const Call& call) {
  GODWIT_CO_TRY(const auto names, requested_attributes(call.request));
  GODWIT_CO_TRY(const Object object, co_await resolve_object(call));
  const Context context = object.bucket.operation_context();
  Result<group::ReadResult> head = co_await object.head(context);
  if (head && call.authorized_version && head->version != *call.authorized_version) {
    GODWIT_CO_CHECK(co_await authorize_by_version(call, iam("GetObjectAttributes"), object, *head));
  }
  if (head && involves_key(object.bucket, head->object.info))
    GODWIT_CO_CHECK(co_await check_read_key(call, object, head->object.info));
  GODWIT_CO_CHECK(co_await describe_version(call, object, head));
  const ObjectInfo& info = head->object.info;
  const ConditionResult conditions = evaluate_conditions(call.request.headers, "", info);
  if (conditions == ConditionResult::failed) {
    co_return refuse(kPreconditionFailed, "a precondition failed");
  }
  call.headers.add("Last-Modified", http::http_date(info.modified));
  if (conditions == ConditionResult::not_modified) co_return call.response(304);
  const Attributes attributes = Attributes::decode(info.attributes);
  XmlWriter xml("GetObjectAttributesResponse");
  if (names.contains("ETag")) xml.add("ETag", info.etag);
  if (names.contains("Checksum") && !attributes.digest.empty()) {
    add_checksum(xml.open("Checksum"), attributes);
    add_checksum_type(xml, attributes);
    xml.close();
  }
  if (names.contains("ObjectParts") && attributes.part_count > 0) {
    GODWIT_CO_CHECK(add_object_parts(xml, call.request, attributes));
  }
  if (names.contains("StorageClass")) xml.add("StorageClass", storage_class_of(info.metadata));
  if (names.contains("ObjectSize")) xml.add("ObjectSize", info.size);
  co_return call.xml_response(xml.finish());
}

S3Result<std::uint32_t> requested_part(const Request& request) {
  const auto text = request.parameter("partNumber");
  if (!text) return 0;
  const std::uint32_t number = parse_integer<std::uint32_t>(*text).value_or(0);
  if (number < 1 || number > kMaxPartNumber) {
    return refuse(kInvalidArgument, "partNumber must be from 1 to 10,000");
  }
  if (request.headers.find("range"))
    return refuse(kInvalidRequest, "use either Range or partNumber");
  return number;
}

S3Result<ByteRange> range_of_part(const ObjectInfo& object, std::uint32_t number) {
  GODWIT_ASSERT(number > 0);
  std::vector<Attributes::Part> parts = Attributes::decode(object.attributes).parts;
  if (parts.empty()) parts.push_back({object.size});
  if (number > parts.size()) {
    return refuse(kInvalidPart, fmt::format("the object's last part is number {}", parts.size()));
  }
  ByteRange range{0, parts[number - 1].size};
  for (const Attributes::Part& part : std::span(parts).first(number - 1)) range.offset += part.size;
  return range;
}

Task<group::ReadResult> open_part(const Context& context, const Object& object,
                                  std::uint32_t number) {
  for (int attempt = 0; attempt < kMaxPartAttempts; ++attempt) {
    GODWIT_CO_TRY(group::ReadResult head, co_await object.head(context));
    const S3Result<ByteRange> range = range_of_part(head.object.info, number);
    if (!range || range->size == 0) co_return head;
    auto read = co_await object.open(context, RequestedRange{range->offset, range->size});
    if (!read) co_return read;
    const S3Result<ByteRange> actual = range_of_part(read->object.info, number);
    if (actual && actual->offset == range->offset && actual->size == range->size &&
        read->object.body)
      co_return read;
  }
  co_return fail(Code::unavailable, "the object keeps changing during the read");
}

void add_attribute_headers(const ObjectInfo& object, const Request& request, std::uint32_t number,
                           http::Headers& response) {
  const bool wants_checksum =
      equals_ignoring_case(request.headers.find("x-amz-checksum-mode").value_or(""), "ENABLED");
  if (number == 0 && !wants_checksum) return;
  const Attributes whole = Attributes::decode(object.attributes);
  const bool is_part = number > 0 && !whole.parts.empty();
  GODWIT_ASSERT(!is_part || number <= whole.parts.size());
  if (is_part) response.add("x-amz-mp-parts-count", std::to_string(whole.part_count));
  if (!wants_checksum) return;
  add_checksum(response, is_part ? Attributes{whole.kind, whole.parts[number - 1].digest} : whole);
  add_checksum_type(response, whole);
}

}  // namespace godwit::gateway
