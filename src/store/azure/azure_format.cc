#include "store/azure/azure_format.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/checksum.h"
#include "base/integer.h"
#include "base/percent.h"
#include "base/text.h"
#include "store/etag.h"
#include "store/s3/s3_headers.h"
#include "store/s3/s3_xml.h"

namespace godwit::azure {
namespace {

constexpr std::string_view kMetadataHeader = "x-ms-meta-";
constexpr std::string_view kTagsName = "_godwit_tags";
constexpr std::string_view kExpiresName = "_godwit_expires";
constexpr std::string_view kEncodedValue = "base64:";
/// Azure's limit of 8 KiB, less the space for a `PartsEtag`.
constexpr std::size_t kMaxMetadataSize = 8 * kKiB - 100;
constexpr std::size_t kMaxSegments = 254;

/// Returns true for the fields of `s3::kFields` that are also properties of a blob.
bool is_property(std::string_view header) {
  return header.starts_with("content-") || header == "cache-control";
}

/// Returns `name` if it is an identifier that starts with a letter. Otherwise returns '_' and the
/// percent-encoded name, with '_' in the place of '%': "a-b" becomes "_a_2db".
std::string encode_name(std::string_view name) {
  const auto is_letter = [](char c) { return c >= 'a' && c <= 'z'; };
  const auto is_plain = [&](char c) { return is_letter(c) || (c >= '0' && c <= '9') || c == '_'; };
  if (!name.empty() && is_letter(name.front()) && std::ranges::all_of(name, is_plain)) {
    return std::string(name);
  }
  std::string encoded = "_" + lower(percent_encode(name, ""));
  std::ranges::replace(encoded, '%', '_');
  return encoded;
}

/// Reverses `encode_name`. Returns any other name unchanged, since another program has written it.
std::string decode_name(const std::string& encoded) {
  if (!encoded.starts_with('_')) return encoded;
  std::string name = encoded.substr(1);
  std::ranges::replace(name, '_', '%');
  return percent_decode(name) && encode_name(name) == encoded ? name : encoded;
}

/// Returns `value` if a signed ASCII header preserves it, and otherwise a base64 form.
std::string encode_value(const std::string& value) {
  const bool is_ascii = std::ranges::all_of(value, [](char c) { return c >= ' ' && c <= '~'; });
  const bool is_plain = is_ascii && !value.empty() && trim(value) == value &&
                        !value.contains("  ") && !value.starts_with(kEncodedValue);
  return is_plain ? value : std::string(kEncodedValue) + to_base64(as_bytes(value));
}

std::string decode_value(const std::string& value) {
  if (value == kEncodedValue) return {};
  if (!value.starts_with(kEncodedValue)) return value;
  return from_base64(value.substr(kEncodedValue.size())).value_or(value);
}

/// Formats tags as "NAME=VALUE&…". Escapes only the delimiters, to save space.
std::string encode_tags(const std::map<std::string, std::string>& tags) {
  std::string text;
  const auto append = [&text](const std::string& part, char delimiter) {
    for (const char c : part) {
      text += c == '%' ? "%25" : c == '&' ? "%26" : c == '=' ? "%3D" : std::string(1, c);
    }
    text += delimiter;
  };
  for (const auto& [name, value] : tags) {
    append(name, '=');
    append(value, '&');
  }
  return text;
}

Result<void> decode_tags(const std::string& text, std::map<std::string, std::string>& tags) {
  for (std::string_view pair : split(text, '&')) {
    std::string name(take_until(pair, '='));
    std::string value(pair);
    if (!percent_decode(name) || !percent_decode(value)) {
      return fail(Code::corrupted, "the tags in the blob's metadata are malformed");
    }
    tags[name] = value;
  }
  return {};
}

/// Returns true if `text` starts with a character that Azure rejects, rewrites or sorts elsewhere.
/// Source: learn.microsoft.com, "Naming and referencing containers, blobs, and metadata".
bool starts_with_odd_character(std::string_view text) {
  const auto is_within = [text](std::string_view first, std::string_view end) {
    return text >= first && text < end;
  };
  return text < " " || text.front() == '\\' || is_within("\x7f", "\x80") ||
         is_within("\u0080", "\u00a0") || is_within("\xef\xb7\x90", "\xef\xb7\xb0") ||
         text >= "\xef\xbf\xb0";  // also all surrogate pairs, which UTF-16 sorts before U+E000
}

}  // namespace

std::string PartsEtag::to_text() const { return fmt::format("{} {} {}", etag, size, part_size); }

std::optional<PartsEtag> PartsEtag::parse(std::string_view text, Bytes blob_size) {
  PartsEtag parts{std::string(take_until(text, ' '))};
  const bool is_valid = ContentEtag::parse(parts.etag) &&
                        parse_integer_into(take_until(text, ' '), parts.size) &&
                        parse_integer_into(text, parts.part_size) && parts.size == blob_size;
  return is_valid ? std::optional(parts) : std::nullopt;
}

std::string etag_of(const std::optional<PartsEtag>& parts, std::string_view md5_base64,
                    std::string_view native_etag) {
  if (parts) return parts->etag;
  const std::string digest = from_base64(md5_base64).value_or("");
  return digest.size() == Md5Digest().size() ? to_hex(as_bytes(digest)) : s3::unquote(native_etag);
}

Result<void> check_name(std::string_view name) {
  GODWIT_CHECK(check_key(name));
  const auto refuse = [](const char* what) {
    return fail(Error(Code::invalid_argument, fmt::format("a blob name cannot have {}", what))
                    .with_hint("add escape_keys=yes to the URL"));
  };
  if (name.size() > kLongestKey) return refuse("more than 1024 bytes");
  for (std::size_t i = 0; i < name.size(); ++i) {
    if (starts_with_odd_character(name.substr(i))) {
      return refuse("a backslash, a control character or a character above U+FFEF");
    }
  }
  const std::vector<std::string_view> segments = split(name, '/');
  const auto is_odd = [](std::string_view each) { return each.empty() || each.ends_with('.'); };
  if (name.ends_with('/') || std::ranges::any_of(segments, is_odd)) {
    return refuse("a segment that is empty or ends in '.'");
  }
  if (segments.size() > kMaxSegments) return refuse("more than 254 segments");
  return {};
}

Result<http::Headers> metadata_headers(const PutOptions& options) {
  const Metadata& metadata = options.metadata;
  http::Headers headers;
  for (const auto& [name, field] : s3::kFields) {
    if (!is_property(name) || (metadata.*field).empty()) continue;
    headers.add(fmt::format("x-ms-blob-{}", name), encode_value(metadata.*field));
  }
  // Use S3's default, so that the object reads back the same from every service.
  if (metadata.content_type.empty()) headers.add("x-ms-blob-content-type", "binary/octet-stream");
  std::size_t size = 0;
  const auto add = [&](std::string_view name, const std::string& value) {
    headers.add(fmt::format("{}{}", kMetadataHeader, name), encode_value(value));
    size += name.size() + headers.fields().back().second.size();
  };
  for (const auto& [name, value] : metadata.user) add(encode_name(name), value);
  if (options.modified && !metadata.user.contains(kModifiedMetadata)) {
    add(kModifiedMetadata, s3::mtime_text(*options.modified));
  }
  if (!metadata.expires.empty()) add(kExpiresName, metadata.expires);
  if (!metadata.tags.empty()) add(kTagsName, encode_tags(metadata.tags));
  if (size <= kMaxMetadataSize) return headers;
  return fail(Code::invalid_argument, "the metadata and tags exceed Azure's limit of 8 KiB");
}

Result<ObjectInfo> read_blob_info(const std::string& key, const http::Response& response) {
  GODWIT_TRY(ObjectInfo info, s3::read_info(key, response.headers));
  Metadata& metadata = info.metadata;
  for (const auto& [name, field] : s3::kFields) metadata.*field = decode_value(metadata.*field);
  std::optional<PartsEtag> parts;
  for (const auto& [header, encoded] : response.headers.fields()) {
    std::string name = lower(header);
    if (!name.starts_with(kMetadataHeader)) continue;
    name.erase(0, kMetadataHeader.size());
    std::string value = decode_value(encoded);
    if (name == kPartsEtagName) {
      parts = PartsEtag::parse(value, info.size);
    } else if (name == kExpiresName) {
      metadata.expires = std::move(value);
    } else if (name == kTagsName) {
      GODWIT_CHECK(decode_tags(value, metadata.tags));
    } else {
      metadata.user[decode_name(name)] = std::move(value);
    }
  }
  // Append blobs and page blobs change without a change of their MD5.
  const bool is_block_blob = response.headers.find("x-ms-blob-type") == "BlockBlob";
  const char* md5_header = response.status == 206 ? "x-ms-blob-content-md5" : "content-md5";
  const auto digest = is_block_blob ? response.headers.find(md5_header) : std::nullopt;
  info.etag = etag_of(parts, digest.value_or(""), info.etag);
  if (parts) {
    info.parts = ContentEtag::parse(parts->etag)->parts;
    info.part_size = parts->part_size;
  }
  return info;
}

}  // namespace godwit::azure
