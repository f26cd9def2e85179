#include "cli/group_objects.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "http/url.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_xml.h"
#include "store/schemes/schemes.h"

namespace godwit::cli {
namespace {

/// Returns the GROUP of GROUP:KEY, or nullopt if `text` does not name a group.
std::optional<std::string> group_of(Session& session, const std::string& text) {
  const std::size_t colon = text.find(':');
  if (colon == std::string::npos || text.find('/') < colon) return std::nullopt;
  std::string name = text.substr(0, colon);
  const Config& config = session.config();
  const auto schemes = scheme_names();
  const bool is_store =
      config.remotes.contains(name) || std::ranges::find(schemes, name) != schemes.end();
  if (is_store) return std::nullopt;
  const bool is_group = std::ranges::find(config.groups, name) != config.groups.end();
  const bool may_be_group =
      config.groups.empty() && session.world().environment("GODWIT_API").has_value();
  return is_group || may_be_group ? std::optional(std::move(name)) : std::nullopt;
}

}  // namespace

GroupObject::GroupObject(ServiceClient client, const std::string& group, std::string key)
    : client_(std::move(client)),
      key_(std::move(key)),
      path_(group_path(group, "/objects/" + http::uri_encode(key_, http::Slash::keep))) {}

Result<std::optional<GroupObject>> GroupObject::find(Session& session, const std::string& text,
                                                     const std::string& name) {
  const auto group = group_of(session, text);
  if (!group) return std::nullopt;
  std::string key = text.substr(group->size() + 1);
  if (key.empty() || key.ends_with('/')) key += base_name(name);
  if (key.empty() || key.ends_with('/')) {
    return usage_error(fmt::format("'{}' does not name an object", text), "append a key");
  }
  GODWIT_TRY(ServiceClient client, ServiceClient::make(session, {}));
  return GroupObject(std::move(client), *group, std::move(key));
}

Task<void> GroupObject::put(Body& body, Bytes size, const Metadata& metadata) {
  ServiceCall call{.method = "PUT", .path = path_, .content = &body, .content_size = size};
  if (!metadata.content_type.empty()) call.headers.set("Content-Type", metadata.content_type);
  for (const auto& [name, value] : metadata.user) {
    call.headers.set("X-Godwit-Meta-" + name, value);
  }
  GODWIT_CO_CHECK(co_await client_.call(call));
  co_return Result<void>();
}

Task<GroupObject::Download> GroupObject::get() {
  const ServiceCall call{.path = path_};
  GODWIT_CO_TRY(http::Response response, co_await client_.open_response(call));
  const auto length = response.headers.find("Content-Length");
  const auto size = length ? s3::to_size(*length) : std::nullopt;
  if (!size) co_return fail(Code::corrupted, "the daemon's response has no valid Content-Length");
  const auto modified = response.headers.find("Last-Modified");
  co_return Download{.body = std::move(response.body),
                     .size = *size,
                     .modified = modified ? s3::parse_http_date(*modified) : std::nullopt};
}

}  // namespace godwit::cli
