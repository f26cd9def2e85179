#include "store/s3/s3_headers.h"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <algorithm>

#include "base/integer.h"
#include "base/text.h"
#include "http/url.h"
#include "store/etag.h"
#include "store/s3/s3_fit.h"
#include "store/s3/s3_xml.h"

namespace godwit::s3 {
namespace {

constexpr std::string_view kModifiedHeader = "x-amz-meta-mtime";

using TextField = std::string Metadata::*;

std::string decode_base64(std::string_view text) {
  std::string plain(text.size(), '\0');
  const int length = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(plain.data()),
                                     reinterpret_cast<const unsigned char*>(text.data()),
                                     static_cast<int>(text.size()));
  if (length < 0) return std::string(text);
  const auto padding = static_cast<std::size_t>(std::ranges::count(text, '='));
  plain.resize(static_cast<std::size_t>(length) - std::min<std::size_t>(padding, 2));
  return plain;
}

/// Decodes Q-encoding, such as "caf=C3=A9_au_lait" ('_' is a space). Keeps invalid escapes as is.
std::string decode_quoted(std::string_view text) {
  std::string plain;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const std::string_view digits = text.substr(i + 1, 2);
    const bool may_be_escape = text[i] == '=' && digits.size() == 2;
    if (const auto byte = may_be_escape ? parse_integer<unsigned>(digits, 16) : std::nullopt) {
      plain += static_cast<char>(*byte);
      i += digits.size();
    } else {
      plain += text[i] == '_' ? ' ' : text[i];
    }
  }
  return plain;
}

/// Decodes "=?UTF-8?B?...?=" and "=?UTF-8?Q?...?=" (RFC 2047). AWS uses these forms for non-ASCII
/// values, and Ceph for values that are not UTF-8.
std::string decode_word(std::string_view value) {
  static constexpr std::string_view kStart = "=?UTF-8?";
  static constexpr std::string_view kEnd = "?=";
  constexpr std::size_t kCoding = 2;  // length of the encoding tag, "B?" or "Q?"
  if (!value.starts_with(kStart) || !value.ends_with(kEnd)) return std::string(value);
  if (value.size() < kStart.size() + kCoding + kEnd.size()) return std::string(value);
  const std::string_view rest = value.substr(kStart.size());
  const std::string_view text = rest.substr(kCoding, rest.size() - kCoding - kEnd.size());
  std::string decoded(value);
  if (rest.starts_with("B?")) decoded = decode_base64(text);
  if (rest.starts_with("Q?")) decoded = decode_quoted(text);
  // No header can carry these characters, so the object could not be copied.
  const bool fits_header = decoded.find_first_of(std::string_view("\r\n\0", 3)) == decoded.npos;
  return fits_header ? decoded : std::string(value);
}

}  // namespace

std::string mtime_text(WallTime time) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time.time_since_epoch());
  return fmt::format("{}.{:09}", seconds.count(), (time.time_since_epoch() - seconds).count());
}

std::optional<Bytes> to_size(std::string_view text) { return parse_integer<Bytes>(text); }

void add_metadata(http::Headers& headers, const PutOptions& options, const Config& config) {
  const Metadata& metadata = options.metadata;
  for (const auto& [name, field] : kFields) {
    if (!(metadata.*field).empty()) headers.add(name, metadata.*field);
  }
  for (const auto& [name, value] : metadata.user) {
    headers.add(std::string(kUserPrefix) + name, value);
  }
  if (options.modified && !metadata.user.contains(kModifiedMetadata)) {
    headers.add(kModifiedHeader, mtime_text(*options.modified));
  }
  if (config.dialect->has_opaque_etags && ContentEtag::parse(options.content_etag)) {
    headers.set(kRecordedEtag, options.content_etag);
  }
  std::string tags;
  for (const auto& [name, value] : metadata.tags) {
    if (!tags.empty()) tags += '&';
    tags += fmt::format("{}={}", http::uri_encode(name, http::Slash::encode),
                        http::uri_encode(value, http::Slash::encode));
  }
  if (!tags.empty()) headers.add("x-amz-tagging", std::move(tags));
  if (metadata.storage_class.empty() && !config.storage_class.empty()) {
    headers.add("x-amz-storage-class", config.storage_class);
  }
  if (!config.server_side_encryption.empty()) {
    headers.add("x-amz-server-side-encryption", config.server_side_encryption);
  }
  if (!config.kms_key_id.empty()) {
    headers.add("x-amz-server-side-encryption-aws-kms-key-id", config.kms_key_id);
  }
}

void add_condition(http::Headers& headers, const PutOptions& options) {
  switch (options.condition) {
    case Condition::none: break;
    case Condition::absent: headers.add("if-none-match", "*"); break;
    case Condition::matches: headers.add("if-match", options.etag); break;
  }
}

void add_condition(http::Headers& headers, const RemoveOptions& options) {
  if (!options.if_match.empty()) headers.add("if-match", options.if_match);
}

Result<ObjectInfo> read_info(const std::string& key, const http::Headers& headers) {
  ObjectInfo info;
  info.key = key;
  std::optional<Bytes> size;
  std::optional<WallTime> modified;
  std::string name;
  for (const auto& [raw_name, value] : headers.fields()) {
    name = raw_name;
    for (char& c : name) c = lower(c);
    const auto field =
        std::ranges::find(kFields, name, &std::pair<std::string_view, TextField>::first);
    if (field != kFields.end()) {
      info.metadata.*(field->second) = value;
    } else if (name.starts_with(kUserPrefix)) {
      info.metadata.user[name.substr(kUserPrefix.size())] = decode_word(value);
    } else if (name == "etag") {
      info.etag = unquote(value);
    } else if (name == "last-modified") {
      modified = parse_http_date(value);
    } else if (name == "content-length" && !size) {
      size = to_size(value);
    } else if (name == "content-range") {
      // The format is "bytes 0-9/100".
      const std::size_t slash = value.find('/');
      if (slash != std::string::npos) size = to_size(std::string_view(value).substr(slash + 1));
    }
  }
  if (!size) return fail(Code::corrupted, "the response has no valid object size");
  if (!modified) return fail(Code::corrupted, "the response has no valid Last-Modified header");
  restore_tags(info.metadata);
  info.size = *size;
  info.modified = *modified;
  return info;
}

unsigned tag_count(const http::Headers& headers) {
  return static_cast<unsigned>(
      to_size(headers.find("x-amz-tagging-count").value_or("0")).value_or(0));
}

}  // namespace godwit::s3
