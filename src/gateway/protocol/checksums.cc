#include "gateway/protocol/checksums.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "base/checksum.h"
#include "base/integer.h"
#include "base/text.h"

namespace godwit::gateway {
namespace {

constexpr std::string_view kChecksumHeader = "x-amz-checksum-";
constexpr std::string_view kChecksumElement = "Checksum";

struct ChecksumFormat {
  std::string_view element;
  std::size_t digest_size;
};
/// Indexed by ChecksumKind.
constexpr std::array kChecksumFormats = std::to_array<ChecksumFormat>({
    {kChecksumElement, 0},
    {"ChecksumCRC32", 4},
    {"ChecksumCRC32C", 4},
    {"ChecksumCRC64NVME", 8},
    {"ChecksumSHA1", 20},
    {"ChecksumSHA256", 32},
});

const ChecksumFormat& format_of(ChecksumKind kind) {
  return kChecksumFormats.at(std::to_underlying(kind));
}

S3Result<ChecksumKind> parse_algorithm(std::string_view name) {
  for (std::size_t i = 1; i < kChecksumFormats.size(); ++i) {
    const auto kind = static_cast<ChecksumKind>(i);
    if (equals_ignoring_case(name, checksum_name(kind))) return kind;
  }
  return refuse(
      kNotImplemented,
      fmt::format("unsupported checksum '{}': use CRC32, CRC32C, CRC64NVME, SHA1 or SHA256", name));
}

/// Returns the algorithm in the name of a header that carries a checksum, and otherwise "".
std::string_view algorithm_in(std::string_view header) {
  if (!header.starts_with(kChecksumHeader)) return {};
  header.remove_prefix(kChecksumHeader.size());
  return header == "mode" || header == "type" || header == "algorithm" ? "" : header;
}

/// The AWS SDK for JavaScript presigns a PUT without knowing the body, and by default puts the
/// CRC32 of an empty body into the URL.
bool is_presigning_placeholder(const Request& request, std::string_view header) {
  return request.parameter(header) == "AAAAAA==" && request.headers.find(header) == "AAAAAA==" &&
         request.query.contains("x-amz-sdk-checksum-algorithm");
}

std::string checksum_text(const Attributes& checksum) {
  std::string text = to_base64(as_bytes(checksum.digest));
  if (checksum.is_composite) text += fmt::format("-{}", checksum.part_count);
  return text;
}

}  // namespace

std::string_view checksum_name(ChecksumKind kind) {
  return format_of(kind).element.substr(kChecksumElement.size());
}

std::string_view checksum_type(const Attributes& checksum) {
  return checksum.is_composite ? "COMPOSITE" : "FULL_OBJECT";
}

S3Result<Attributes> parse_checksum(std::string_view name, std::string_view value) {
  Attributes checksum;
  GODWIT_TRY(checksum.kind, parse_algorithm(name));
  const bool has_count = value.contains('-');
  checksum.digest = from_base64(take_until(value, '-')).value_or("");
  checksum.part_count = parse_integer<std::uint32_t>(value).value_or(0);
  if (checksum.digest.size() != format_of(checksum.kind).digest_size ||
      (has_count && checksum.part_count == 0)) {
    return refuse(kBadDigest, fmt::format("the checksum is not a base64-encoded {}", name));
  }
  return checksum;
}

S3Result<Attributes> declared_checksum(const Request& request) {
  Attributes checksum;
  for (const auto& [name, value] : request.headers.fields()) {
    const bool is_trailer = name == "x-amz-trailer";
    if (!is_trailer && (algorithm_in(name).empty() || is_presigning_placeholder(request, name))) {
      continue;
    }
    if (checksum.kind != ChecksumKind::none) {
      return refuse(kInvalidRequest, "the request has several checksums");
    }
    if (is_trailer) {
      GODWIT_TRY(checksum.kind, parse_algorithm(algorithm_in(lower(value))));
    } else {
      GODWIT_TRY(checksum, parse_checksum(algorithm_in(name), value));
    }
  }
  return checksum;
}

S3Result<ChecksumKind> requested_algorithm(const Request& request) {
  const auto name = request.headers.find("x-amz-checksum-algorithm");
  return name ? parse_algorithm(*name) : ChecksumKind::none;
}

S3Result<std::optional<bool>> requests_composite(const Request& request) {
  const auto type = request.headers.find("x-amz-checksum-type");
  if (!type) return std::optional<bool>();
  if (type == "COMPOSITE" || type == "FULL_OBJECT") return std::optional(type == "COMPOSITE");
  return refuse(kInvalidRequest, "x-amz-checksum-type must be COMPOSITE or FULL_OBJECT");
}

S3Result<Attributes> upload_checksum(const Request& request) {
  GODWIT_TRY(const ChecksumKind kind, requested_algorithm(request));
  GODWIT_TRY(const std::optional<bool> requested, requests_composite(request));
  if (kind == ChecksumKind::none) {
    if (!requested.has_value()) return Attributes();
    return refuse(kInvalidRequest, "x-amz-checksum-type requires x-amz-checksum-algorithm");
  }
  const bool may_compose = kind != ChecksumKind::crc64nvme;
  Attributes checksum{.kind = kind, .is_composite = requested.value_or(may_compose)};
  if (checksum.is_composite ? may_compose : is_crc(kind)) return checksum;
  return refuse(kInvalidRequest, fmt::format("a {} checksum cannot have the type {}",
                                             checksum_name(kind), checksum_type(checksum)));
}

void add_checksum(http::Headers& headers, const Attributes& checksum) {
  if (checksum.digest.empty()) return;
  headers.add(std::string(kChecksumHeader) + lower(checksum_name(checksum.kind)),
              checksum_text(checksum));
}

void add_checksum(XmlWriter& xml, const Attributes& checksum) {
  if (!checksum.digest.empty()) xml.add(format_of(checksum.kind).element, checksum_text(checksum));
}

void add_checksum_type(http::Headers& headers, const Attributes& checksum) {
  if (checksum.digest.empty()) return;
  headers.add("x-amz-checksum-type", std::string(checksum_type(checksum)));
}

void add_checksum_type(XmlWriter& xml, const Attributes& checksum) {
  if (!checksum.digest.empty()) xml.add("ChecksumType", checksum_type(checksum));
}

}  // namespace godwit::gateway
