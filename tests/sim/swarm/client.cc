#include "sim/swarm/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "http/url.h"
#include "objects/protocol/xml.h"

namespace godwit::swarm {
namespace {

using objects::XmlElement;
using test::S3Request;
using test::S3Response;

constexpr const char* kEncryption = "x-amz-server-side-encryption";
constexpr const char* kRetainUntil = "2100-01-01T00:00:00Z";

constexpr const char* kModelledTag = "tag";

std::string in_one_part(std::string content) {
  if (content.ends_with(kInParts)) content.pop_back();
  return content;
}

std::string body_of(const std::string& content) {
  std::string body = in_one_part(content);
  const std::size_t mark = body.find(kSized);
  if (mark == std::string::npos) return body;
  const std::size_t size = std::stoul(body.substr(mark + 1));
  // The offsets reveal a piece that is repeated or out of place.
  while (body.size() < size) body += fmt::format("{:>1000}", body.size());
  body.resize(size);
  return body;
}

std::string tagging_xml(const TextPairs& tags) {
  objects::XmlWriter xml("Tagging");
  xml.open("TagSet");
  for (const auto& [key, value] : tags) xml.open("Tag").add("Key", key).add("Value", value).close();
  return xml.finish();
}

std::string tagging_header(const TextPairs& tags) {
  std::string text;
  for (const auto& [key, value] : tags) {
    text +=
        fmt::format("{}{}={}", text.empty() ? "" : "&", http::uri_encode(key, http::Slash::encode),
                    http::uri_encode(value, http::Slash::encode));
  }
  return text;
}

std::string etag_of(const std::string& content) {
  if (content.ends_with(kInParts)) return test::multipart_etag({body_of(content)});
  return test::single_part_etag(body_of(content));
}

/// Returns the text between the first `opening` and the next `closing`, or "".
std::string between(std::string_view text, std::string_view opening, std::string_view closing) {
  const std::size_t first = text.find(opening);
  if (first == std::string_view::npos) return "";
  text.remove_prefix(first + opening.size());
  return std::string(text.substr(0, text.find(closing)));
}

S3Request encode_put(const Request& request, const std::string& path) {
  S3Request put{"PUT", path, body_of(request.value)};
  if (request.expected == "") put.headers.push_back({"if-none-match", "*"});
  if (!request.expected.value_or("").empty())
    put.headers.push_back({"if-match", etag_of(*request.expected)});
  if (request.lock.is_held) put.headers.push_back({"x-amz-object-lock-legal-hold", "ON"});
  if (request.lock.is_retained) {
    put.headers.push_back({"x-amz-object-lock-mode", "COMPLIANCE"});
    put.headers.push_back({"x-amz-object-lock-retain-until-date", kRetainUntil});
  }
  return put;
}

S3Request encode_object_request(const Request& request, const std::string& key, TextPairs tags) {
  const std::string path =
      fmt::format("/{}/{}", request.bucket, http::uri_encode(key, http::Slash::keep));
  const std::string version = fmt::format("{}?versionId={}", path, request.version);
  switch (request.verb) {
    case Verb::put: return encode_put(request, path);
    case Verb::copy:
      return {"PUT",
              path,
              "",
              {{"x-amz-copy-source", version}, {"x-amz-tagging-directive", "REPLACE"}}};
    case Verb::remove: return {"DELETE", path};
    case Verb::remove_version: return {"DELETE", version};
    case Verb::set_tags:
      tags[kModelledTag] = request.value;
      return {"PUT", version + "&tagging", tagging_xml(tags)};
    case Verb::set_retention:
      return {
          "PUT", version + "&retention",
          fmt::format(
              "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>{}</RetainUntilDate></Retention>",
              kRetainUntil)};
    case Verb::set_hold:
      return {"PUT", version + "&legal-hold",
              fmt::format("<LegalHold><Status>{}</Status></LegalHold>", request.value)};
    case Verb::get_version: return {"GET", version};
    case Verb::get_tags: return {"GET", version + "&tagging"};
    case Verb::list_versions:
      return {"GET", fmt::format("/{}?versions&prefix={}", request.bucket,
                                 http::uri_encode(key, http::Slash::encode))};
    default: return {"GET", path};
  }
}

S3Request encode_bucket_request(const Request& request) {
  constexpr const char* kPolicy =
      R"({{"Statement": [{{"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", )"
      R"("Resource": "arn:aws:s3:::{}/{}"}}]}})";
  constexpr const char* kRule =
      "<LifecycleConfiguration><Rule><Filter><Prefix>{}</Prefix></Filter><Status>Enabled</Status>"
      "<Expiration><Days>1</Days></Expiration><NoncurrentVersionExpiration><NoncurrentDays>1"
      "</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
      // No object is this large, so the second rule visits every key, and must expire none.
      "<Rule><Filter><ObjectSizeGreaterThan>1000000000</ObjectSizeGreaterThan></Filter>"
      "<Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>"
      // The third rule rewrites the row of every version, which must change nothing else.
      "<Rule><Filter><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></Filter><Status>Enabled"
      "</Status><Transition><Days>0</Days><StorageClass>STANDARD_IA</StorageClass></Transition>"
      "<NoncurrentVersionTransition><NoncurrentDays>0</NoncurrentDays><StorageClass>GLACIER_IR"
      "</StorageClass></NoncurrentVersionTransition></Rule>"
      "</LifecycleConfiguration>";
  constexpr const char* kLocation =
      "<CreateBucketConfiguration><LocationConstraint>{}</LocationConstraint>"
      "</CreateBucketConfiguration>";
  const std::string path = "/" + request.bucket;
  const std::string& value = request.value;
  switch (request.verb) {
    case Verb::create_bucket:
      return {"PUT",
              path,
              request.location.empty() ? "" : fmt::format(kLocation, request.location),
              {{"x-amz-bucket-object-lock-enabled", value.empty() ? "false" : "true"}}};
    case Verb::delete_bucket: return {"DELETE", path};
    case Verb::set_versioning:
      return {"PUT", path + "?versioning",
              fmt::format("<VersioningConfiguration><Status>{}</Status></VersioningConfiguration>",
                          value)};
    case Verb::set_policy:
      if (value.empty()) return {"DELETE", path + "?policy"};
      return {"PUT", path + "?policy", fmt::format(kPolicy, request.bucket, value)};
    case Verb::set_lifecycle:
      if (value.empty()) return {"DELETE", path + "?lifecycle"};
      return {"PUT", path + "?lifecycle", fmt::format(kRule, value)};
    case Verb::get_versioning: return {"GET", path + "?versioning"};
    case Verb::get_lock: return {"GET", path + "?object-lock"};
    case Verb::get_policy: return {"GET", path + "?policy"};
    case Verb::get_hidden: return {"GET", path + "/" + value};
    default: return {"GET", path + "?location"};  // unlike HEAD, this request has error codes
  }
}

/// Returns the status and the error of a response.
Response outcome_of(const S3Response& received) {
  if (!received.is_complete) return {};
  const std::string error = received.error_code();
  if (error.empty() && received.status / 100 == 2) return {Status::ok};
  if (error.empty()) return {Status::refused, received.summary()};
  // A slow request reports its error in the body of a 200 response, so the status is no guide.
  const bool is_fault =
      error == "ServiceUnavailable" || error == "SlowDown" || error == "InternalError";
  return {is_fault ? Status::failed : Status::refused, error};
}

Response outcome_of(const Error& error) {
  return {Status::failed, std::string(to_string(error.code()))};
}

asio::awaitable<Response> change_access_key(objects::AccessKeys& keys, const Request& request) {
  const objects::Grant reading{"*", {objects::Right::read}};
  Result<objects::KeyInfo> changed;
  if (request.verb == Verb::create_key) {
    changed = co_await keys.create(request.key, request.value);
  } else if (request.verb == Verb::set_right && request.value == kAllow) {
    changed = co_await keys.allow(request.key, reading);
  } else if (request.verb == Verb::set_right) {
    changed = co_await keys.deny(request.key, reading);
  } else if (auto revoked = co_await keys.revoke(request.key); !revoked) {
    changed = fail(std::move(revoked).error());
  }
  if (changed) co_return Response{Status::ok};
  const Code code = changed.error().code();
  if (code == Code::not_found) co_return Response{Status::refused, "InvalidAccessKeyId"};
  if (code == Code::precondition_failed) co_return Response{Status::refused, "KeyExists"};
  co_return outcome_of(changed.error());
}

/// Returns the bucket `name` if it has notifications, as the daemon does for a restore.
Task<std::optional<objects::Bucket>> watched_bucket(objects::Buckets& buckets,
                                                    const std::string& name) {
  GODWIT_CO_TRY(const auto settings, to_result(co_await buckets.settings(name)));
  if (!settings || !settings->notifications) co_return std::nullopt;
  co_return to_result(co_await buckets.find(name, std::string("restore")));
}

/// Makes the cluster look for failovers now, because the nodes report them only after a delay.
void date_failovers(sim::Cluster& cluster) {
  for (const std::string& group : cluster.groups()) cluster.promotions(group);
}

}  // namespace

std::vector<sim::Cluster::Node*> running_nodes(sim::Cluster& cluster) {
  std::vector<sim::Cluster::Node*> nodes;
  for (sim::Cluster::Node& node : cluster.nodes()) {
    if (node.is_up) nodes.push_back(&node);
  }
  return nodes;
}

Failovers lossy_failovers(sim::Cluster& cluster, Mode mode, const std::string& group) {
  Failovers failovers;
  for (const auto& [time, epoch, is_forced] : cluster.promotions(group)) {
    if (mode != Mode::async && !is_forced) continue;
    failovers.push_back(
        {time.time_since_epoch(), group == sim::Cluster::kGroup ? epoch : 0, is_forced});
  }
  return failovers;
}

asio::awaitable<Response> Client::send(Node& node, Request request) {
  co_await node.world->until_running();
  if (!node.is_up) co_return Response();
  Operation operation{.request = std::move(request), .start = now(), .is_final = is_final_};
  const Request& sent = operation.request;
  const auto primary = [&node] { return node.state() ? ">" + node.state()->primary : ""; };
  const std::string first_primary = primary();
  date_failovers(cluster_);
  if (node.state() != nullptr) operation.epoch = node.state()->epoch;
  ++node.calls;
  if (sent.verb == Verb::restore) {
    operation.response = co_await restore(node, sent);
  } else if (sent.bucket.empty() && operation.is_write()) {
    operation.response = co_await change_access_key(node.gateway->registry().keys(), sent);
  } else {
    operation.response = co_await send_to_gateway(node, operation);
  }
  operation.origin = node.name + first_primary + (primary() == first_primary ? "" : primary());
  --node.calls;
  if (!node.is_up) operation.response = {};
  operation.end = now();
  date_failovers(cluster_);
  history_.push_back(operation);
  if (story_.tells_everything())
    story_.add(fmt::format("{:<8} {}", sent.bucket, operation.to_string()));
  co_return std::move(operation.response);
}

void Client::record_external(Request request) {
  Response response{Status::ok};
  if (request.verb == Verb::put) {
    remember_content(request.value);
    response.versions = {{kNullId, request.value}};
  }
  history_.push_back({std::move(request), std::move(response), now(), now(), kExternal});
}

void Client::remember_content(const std::string& content) {
  contents_[between(etag_of(content), "\"", "\"")] = content;
  if (content.ends_with(kInParts)) remember_content(in_one_part(content));
}

bool Client::is_hostile(const Request& request) const {
  return hostile_seed_ && request.bucket != kExisting;
}

std::string Client::key_of(const Request& request) const {
  return is_hostile(request) ? hostile_key(*hostile_seed_, request.key) : request.key;
}

/// Returns the tags that every version of the request's key has, besides `kModelledTag`.
TextPairs Client::tags_of(const Request& request) const {
  return is_hostile(request) ? hostile_tags(*hostile_seed_, request.key) : TextPairs();
}

TextPairs Client::metadata_of(const Request& request, const std::string& content) const {
  const std::string name = in_one_part(content);
  TextPairs headers = is_hostile(request) ? hostile_metadata(*hostile_seed_, name) : TextPairs();
  if (request.bucket == kDocs && request.key.starts_with(kRefusedPrefix) &&
      Dice(0, name).chance(40))
    headers[fmt::format("x-amz-meta-{}", kRefusedMetadata)] = "yes";
  return headers;
}

S3Request Client::encode(const Request& request) const {
  if (request.verb == Verb::use_key) {
    // Authorization precedes the search for the bucket, so any bucket name will do.
    return {.method = "GET",
            .target = "/nowhere/nothing",
            .credentials = {{request.key, request.value}}};
  }
  if (request.key.empty()) return encode_bucket_request(request);
  const TextPairs tags = tags_of(request);
  S3Request encoded = encode_object_request(request, key_of(request), tags);
  if (request.verb <= Verb::copy && !tags.empty())
    encoded.headers.emplace_back("x-amz-tagging", tagging_header(tags));
  if (request.verb == Verb::put)
    std::ranges::copy(metadata_of(request, request.value), std::back_inserter(encoded.headers));
  if (request.bytes_per_second > 0) {
    encoded.connection = {.piece_size = request.bytes_per_second / 2,
                          .piece_delay = std::chrono::milliseconds(500)};
  }
  return encoded;
}

asio::awaitable<Response> Client::send_to_gateway(Node& node, Operation& operation) {
  const Request& request = operation.request;
  const bool is_get = request.verb == Verb::get || request.verb == Verb::get_version;
  if (is_get && ranges_ && ranges_->chance(50)) {
    const Response part = co_await get_range(node, request);
    if (part.error != "InvalidRange") co_return part;  // the client does not know the size
  }
  S3Request encoded = encode(request);
  if (encrypts_ && (request.verb == Verb::put || request.verb == Verb::copy) && ++writes_ % 3 != 0)
    encoded.headers.push_back({kEncryption, "AES256"});
  if (request.verb == Verb::put) remember_content(request.value);
  if (request.verb == Verb::put && request.value.ends_with(kInParts)) {
    const Response prepared = outcome_of(co_await upload_part(node, encoded));
    if (prepared.status == Status::refused) co_return prepared;
    if (prepared.status != Status::ok) co_return Response{Status::declined, prepared.error};
    operation.start = now();
  }
  const S3Response received = co_await node.s3->send(std::move(encoded));
  if (!operation.is_write() && !received.header(kEncryption).empty())
    world_.mark("an encrypted object is read");
  co_return decode(request, received);
}

asio::awaitable<Response> Client::get_range(Node& node, const Request& request) {
  const auto draw = [this] { return ranges_->below(ranges_->chance(70) ? 4 : kTwoBlocks); };
  const ByteRange range{draw(), 1 + draw()};
  S3Request get = encode(request);
  get.headers.emplace_back("range",
                           fmt::format("bytes={}-{}", range.offset, range.offset + range.size - 1));
  const S3Response received = co_await node.s3->send(std::move(get));
  if (received.status == 206) world_.mark("a range is read");
  co_return decode(request, received, range);
}

/// Uploads the body of `put` as the only part of an upload, since all parts but the last need
/// 5 MiB. On success, replaces `put` with the request that completes the upload.
asio::awaitable<S3Response> Client::upload_part(Node& node, S3Request& put) {
  S3Request create{"POST", put.target + "?uploads"};
  S3Request complete{"POST"};
  for (const auto& header : put.headers) {
    (header.first.starts_with("if-") ? complete : create).headers.push_back(header);
  }
  S3Response response = co_await node.s3->send(std::move(create));
  if (response.status != 200) co_return response;
  complete.target = put.target + "?uploadId=" + response.element("UploadId");
  response = co_await node.s3->send({"PUT", complete.target + "&partNumber=1", put.body});
  complete.body = test::completion_xml({response.header("ETag")});
  put = std::move(complete);
  co_return response;
}

asio::awaitable<Response> Client::restore(Node& node, const Request& request) {
  const Context context = Context(*node.world)
                              .with_timeout(cluster_.options().timeouts.call)
                              .with_cancel(node.ended.token());
  const RestoreOptions options{.key = request.bucket + "/" + key_of(request),
                               .version = request.version};
  const objects::FindBucket find = [&](const std::string& /*key*/) {
    return watched_bucket(node.gateway->registry().buckets(), request.bucket);
  };
  const auto report = co_await node.group->archive().restore(context, options, find);
  if (!report || report->steps.empty()) co_return Response{Status::declined, "nothing to restore"};
  const RestoreStep& step = report->steps.front();
  if (step.error) co_return outcome_of(*step.error);
  co_return Response{step.version->replaced ? Status::ok : Status::declined};
}

Response Client::decode(const Request& request, const S3Response& received,
                        std::optional<ByteRange> range) const {
  Response response = outcome_of(received);
  if (response.status == Status::failed && received.body.contains("had no effect")) {
    if (!request.key.empty()) {
      response.status = Status::declined;
    } else if (request.verb <= kLastWrite) {
      story_.exemptions().excuse(Exemption::partial_bucket_change);
    }
  }
  if (response.error == "AccessDenied" && received.body.contains("may have lost recent writes"))
    response.status = Status::declined;
  if (request.key.starts_with(kRefusedPrefix) && request.verb <= kLastWrite &&
      (response.error == "InvalidRequest" || response.error == "NotImplemented") &&
      story_.exemptions().excuse(Exemption::refusal_passed_on)) {
    response.status = Status::declined;
  }
  if (response.status != Status::ok) return response;
  const std::string header = received.header("x-amz-version-id");
  ShownVersion version{header.empty() ? kNullId : header, request.value};
  switch (request.verb) {
    case Verb::put:
    case Verb::copy:
    case Verb::remove:
      // A slow copy or completion sends its head before it knows the ID of the version.
      if (!header.empty() || (request.verb == Verb::put && !request.value.ends_with(kInParts))) {
        response.versions = {version};
      }
      break;
    case Verb::get_version:
      version.lock = {received.header("x-amz-object-lock-mode") == "COMPLIANCE",
                      received.header("x-amz-object-lock-legal-hold") == "ON"};
      [[fallthrough]];
    case Verb::get:
      version.content = decode_content(request, received, range);
      response.versions = {version};
      break;
    case Verb::list_versions: response.versions = decode_listing(request, received.body); break;
    case Verb::get_tags: response.value = decode_tag(request, received); break;
    case Verb::get_versioning: response.value = received.element("Status"); break;
    case Verb::head_bucket:
      response.value = between(between(received.body, "<LocationConstraint", "<"), ">", "\n");
      if (!response.value.empty()) world_.mark("a bucket has a location");
      break;
    case Verb::get_policy:
      response.value = between(received.body, request.bucket + "/", "\"");
      break;
    default: break;
  }
  return response;
}

std::string Client::decode_content(const Request& request, const S3Response& received,
                                   std::optional<ByteRange> range) const {
  std::string content = content_of(between(received.header("ETag"), "\"", "\""));
  std::string body = body_of(content);
  if (range) body = body.substr(std::min<Bytes>(range->offset, body.size()), range->size);
  if (body != received.body) return content + " with the body " + received.body.substr(0, 40);
  for (const auto& [name, value] : metadata_of(request, content)) {
    if (received.header(name) != value)
      return fmt::format("{} with {}: {:.40}", content, name, received.header(name));
  }
  return content;
}

std::string Client::decode_tag(const Request& request, const S3Response& received) const {
  const XmlElement tagging = XmlElement::parse(received.body, "Tagging").value();
  TextPairs tags;
  for (const XmlElement* const tag : tagging.find("TagSet")->all("Tag"))
    tags.emplace(tag->text_of("Key"), tag->text_of("Value"));
  const std::string value = tags[kModelledTag];
  tags.erase(kModelledTag);
  return tags == tags_of(request) ? value
                                  : fmt::format("{} with {:.80}", value, tagging_header(tags));
}

std::vector<ShownVersion> Client::decode_listing(const Request& request,
                                                 const std::string& xml) const {
  std::vector<ShownVersion> versions;
  const std::string start =
      fmt::format("<Key>{}{}", request.key, is_hostile(request) ? kSuffixMark : "</Key>");
  for (std::size_t at = xml.find(start); at != std::string::npos; at = xml.find(start, at + 1)) {
    const std::string_view entry = std::string_view(xml).substr(at);
    ShownVersion& version = versions.emplace_back(between(entry, "<VersionId>", "<"));
    version.is_latest = between(entry, "<IsLatest>", "<") == "true";
    if (std::string_view(xml).substr(0, at).ends_with("<Version>")) {
      version.content = content_of(between(entry, "<ETag>\"", "\""));
    }
  }
  return versions;
}

std::string Client::content_of(const std::string& etag) const {
  const auto found = contents_.find(etag);
  return found == contents_.end() ? kUnknownContent + etag : found->second;
}

}  // namespace godwit::swarm
