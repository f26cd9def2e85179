#pragma once

#include <optional>
#include <string_view>

#include "gateway/protocol/xml.h"
#include "objects/versions.h"

/// Parses the documents and values of versioning and object lock. Does no I/O.
/// Errors of the document parsers: MalformedXML, naming the element.
namespace godwit::gateway {

inline constexpr S3Code kInvalidRetentionPeriod{400, "InvalidRetentionPeriod"};

/// Returns "GOVERNANCE" or "COMPLIANCE". REQUIRES: `mode` is not `none`.
[[nodiscard]] const char* mode_name(RetentionMode mode);
[[nodiscard]] std::optional<RetentionMode> parse_retention_mode(std::string_view name);
/// Parses an RFC 3339 date up to the year 2200.
[[nodiscard]] std::optional<RetentionDate> parse_retention_date(std::string_view text);

/// Parses a VersioningConfiguration. Errors: also NotImplemented for MFA delete.
[[nodiscard]] S3Result<Versioning> parse_versioning(std::string_view xml);
/// Parses an ObjectLockConfiguration. Errors: also InvalidRetentionPeriod.
[[nodiscard]] S3Result<replica::DefaultRetention> parse_lock_configuration(std::string_view xml);
/// Parses a Retention. An empty element stands for no retention.
[[nodiscard]] S3Result<Retention> parse_retention(std::string_view xml);
/// Parses a LegalHold, and returns true for "ON".
[[nodiscard]] S3Result<bool> parse_legal_hold(std::string_view xml);

}  // namespace godwit::gateway
