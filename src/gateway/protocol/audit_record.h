#pragma once

#include <boost/describe/enum.hpp>
#include <functional>
#include <optional>
#include <string>

#include "gateway/protocol/access_record.h"

namespace godwit::gateway {

/// Each kind has its own share of the audit log, so a flood of one kind evicts no other kind.
enum class AuditKind : std::uint8_t {
  write,     ///< creates or changes an object, its tags, its ACL or its lock
  deletion,  ///< of an object or of versions
  admin,     ///< changes a bucket's settings, an access key, a group or a daemon
  refused    ///< an attempt at any of these that has had no effect
};
BOOST_DESCRIBE_ENUM(AuditKind, write, deletion, admin, refused)

/// One change, or one attempt at a change. Unknown fields are empty.
struct AuditRecord {
  AuditKind kind = AuditKind::admin;
  std::string operation = {};
  std::string group = {};                  ///< empty if the change can concern any group
  std::string key = {};                    ///< in the group, and so with the folder of its bucket
  std::optional<std::string> prefix = {};  ///< instead of `key`: of all keys that are concerned
  std::string details = {};                ///< further arguments, as NAME=VALUE; never a secret
  std::string error = {};                  ///< empty after a success
  std::string access_key = {};             ///< verified; for the HTTP API, the token's role
  std::string person = {};
  std::string address = {};
  std::string request_id = {};
  // The audit log sets these fields.
  WallTime time{};  ///< the end of the request, in microseconds; unique within a node
  std::string node = {};
  std::uint64_t dropped = 0;  ///< if positive, this record stands for so many lost records

  /// Returns a record with the operation and the client of `request`.
  [[nodiscard]] static AuditRecord of(const AccessRecord& request, AuditKind kind) {
    return {.kind = kind,
            .operation = request.operation,
            .access_key = request.key,
            .person = request.person,
            .address = request.address,
            .request_id = request.request_id};
  }
  /// Appends an argument to `details`, unless `value` is empty.
  void add_detail(std::string_view name, std::string_view value) {
    if (value.empty()) return;
    details.append(details.empty() ? "" : " ").append(name).append("=").append(value);
  }
  /// Records a failure with an HTTP status. After a server's error, the change may have happened.
  void set_error(unsigned status, std::string code) {
    error = std::move(code);
    if (status < 500 || access_key.empty()) kind = AuditKind::refused;
  }
};

using AuditSink = std::function<void(AuditRecord)>;

}  // namespace godwit::gateway
