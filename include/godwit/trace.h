#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "godwit/error.h"
#include "godwit/units.h"

namespace godwit {

/// What a request waits for during a stage.
enum class StageKind : std::uint8_t {
  admission,  ///< the check of the credentials, and the turn of the access key
  client,     ///< the client, which sends or receives a body
  forward,    ///< another node or process, which serves the request or a part of it
  primary,    ///< a primary that may serve, as during a failover or a switchover
  lock,       ///< an earlier write of the same key
  catalog,    ///< the database that indexes a store, usually for an fsync
  store,      ///< one call to a store of this node, with its retries
  commit,     ///< enough targets to hold a write
  target,     ///< one target's acknowledgement, which is a part of `commit`
};

/// A period in which a request waits for one thing. Stages can overlap.
struct Stage {
  StageKind kind = StageKind::admission;
  std::string store = {};      ///< the store that the stage concerns, if any
  std::string operation = {};  ///< of a store or another node, such as "put"
  Duration start{};            ///< since the start of the request
  Duration duration{};         ///< the sum of all `calls`
  /// More than 1 for the pieces of a body, and for the later stages of a very long request.
  std::uint32_t calls = 1;
  std::uint32_t unfinished = 0;    ///< the `calls` that the end of the request has cut short
  std::optional<Code> error = {};  ///< of the last call that has failed
};

/// A request that has ended, with its stages. Unknown fields are empty.
///
/// Two kinds of background work appear as requests. "copy" brings a write with a sampled
/// `traceparent` to a target. "background" is a store call that exceeds ten times `slow_request`.
struct RequestTrace {
  std::string request_id = {};
  std::string operation = {};  ///< such as "put" or "GetObject"
  std::string group = {};      ///< empty for an S3 request
  std::string bucket = {};     ///< only for an S3 request
  std::string key = {};
  WallTime time{};  ///< when the request began
  Duration duration{};
  Bytes bytes = 0;         ///< of the body that was received, sent or copied
  unsigned status = 0;     ///< the HTTP status of an S3 request
  std::string error = {};  ///< an S3 error code, or the name of a `Code`
  bool is_fault = false;   ///< godwit or a store has caused `error`, and not the caller
  bool is_slow = false;    ///< see `GroupSettings::slow_request`
  /// The stage that explains most of `duration`, such as "target office". Empty if no stage
  /// explains a quarter of it.
  std::string waited_for = {};
  std::string traceparent = {};    ///< the W3C context in which the request has arrived
  std::string trace_id = {};       ///< 32 hexadecimal digits
  std::string span_id = {};        ///< 16 hexadecimal digits, if a daemon exports the request
  std::vector<Stage> stages = {};  ///< in the order of their start
};

/// Returns the kind, the store and the operation of `stage`, as in "store office put". Thread-safe.
[[nodiscard]] std::string to_string(const Stage& stage);
/// Serializes the request as a single-line JSON object, as `godwit trace --json` does. Thread-safe.
[[nodiscard]] std::string to_json(const RequestTrace& request);

}  // namespace godwit
