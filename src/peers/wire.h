#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "catalog/tables.h"
#include "godwit/object.h"
#include "http/calls.h"
#include "primary/role/other_node.h"
#include "replica/state/peer.h"
#include "store/store.h"

/// The node-to-node protocol in C++ types. wire.proto lists the calls and defines their encoding.
namespace godwit::peers {

/// The protocol versions that this release supports. Two nodes cooperate if their ranges overlap.
/// See docs/internals/protocol.md.
inline constexpr http::ProtocolRange kProtocols{.oldest = 17, .newest = 17};

/// Returns the error for a message or a call that only a newer release understands.
[[nodiscard]] std::unexpected<Error> needs_upgrade(std::string message);

/// Maximum size of a call's arguments, excluding object data.
inline constexpr Bytes kMaxArgumentsSize = 64 * kKiB;
/// Maximum size of the arguments of `take`, which include small objects.
inline constexpr Bytes kMaxPushesSize = 4 * kMiB;
/// Maximum number of feed rows per response.
inline constexpr std::uint64_t kMaxRows = 1000;
/// The header that carries an object's serialized attributes (base64) when the body is the object.
inline constexpr const char* kInfoHeader = "X-Godwit-Object";

/// The settings that must be equal on all nodes of a group, by config key.
using Settings = std::map<std::string, std::string>;

/// Describes how two nodes' settings differ. Returns an empty string if they are equal.
[[nodiscard]] std::string describe_difference(const Settings& here, const Settings& there);

/// A node's description of itself.
struct NodeInfo {
  std::string store;         ///< the name of one store that the node serves
  std::string process = {};  ///< random; distinguishes a cloned machine from its original
  Settings settings = {};
  std::string release = {};
  http::ProtocolRange protocols = kProtocols;
  std::vector<std::string> secret_ids = {};  ///< see objects::secret_ids; empty if unknown
  bool operator==(const NodeInfo&) const = default;
};

/// The state of a replica and its node, as reported to followers by the `self` call.
struct ReplicaReport {
  /// Identifies the other fields. A follower polls with the tag and not with the report, because an
  /// older follower drops unknown fields, and its copy would always differ.
  std::uint64_t tag = 0;
  catalog::ReplicaId id = 0;
  catalog::FeedPosition last = 0;
  bool is_paused = false;
  bool is_complete = false;
  bool may_vote = false;
  bool has_synced = false;
  bool is_seed = false;
  std::uint64_t objects = 0;
  Bytes bytes = 0;
  std::size_t uncommitted_writes = 0;
  catalog::VersionVector clock = {};
  NodeInfo node = {};
  /// The nodes, each named by a store, for which the sender has recently seen two processes.
  std::set<std::string> duplicates = {};
  replica::SelfReport report = {};
  Duration waited{};  ///< how long the sender held the long poll; not covered by `tag`
  std::optional<catalog::Timeline> last_cut = {};  ///< only its `end` and `epoch`
  bool is_torn = false;
  /// The number of writes that a target has begun, as when it was the primary. Otherwise 0.
  std::uint64_t counter = 0;

  bool operator==(const ReplicaReport&) const = default;
};

/// The attributes of an object in a replica's store.
struct RemoteObjectInfo {
  ObjectInfo info;
  bool etag_is_md5 = false;  ///< see Capabilities
};

/// One object in the response to `gets`. Without `head`, the caller must use `get` instead.
struct SmallObject {
  std::optional<RemoteObjectInfo> head;
  std::string body;
};

/// A client call that is forwarded to the primary. Each call uses only its own options.
struct Forwarded {
  GroupState state;
  Duration timeout{};  ///< 0: unlimited
  std::string key = {};
  WriteParams write = {};
  catalog::VersionVector replaced = {};
  ReadOptions read = {};
  ListOptions list = {};
  MoveOptions move = {};
  group::RecordQuery records = {};
  std::string holder = {};  ///< the store that asks for a read lease, or is to be probed
  bool s3_etag = false;     ///< use the body's MD5 as the ETag; see transfer::Incoming
  std::string etag = {};
  ClockReading deadline = {};   ///< for the start of a write, on the receiver's clock
  bool keeps_replaced = false;  ///< see group::ClientWrite
  // The call "remove" has at most one of these operations, and without one is a replica::Delete.
  std::optional<replica::DeleteVersion> delete_version = {};
  std::optional<replica::SetLock> set_lock = {};
  std::optional<replica::CreateBucket> create_bucket = {};
  bool deletes_bucket = false;
  bool must_lack_settings = false;  ///< see replica::DeleteBucket
};

/// The result of a forwarded write. A write with too few acknowledgements sets both fields.
struct WriteResult {
  std::optional<Error> error;
  Receipt receipt;
  bool should_retry = false;             ///< see primary::WriteAttempt
  catalog::VersionVector replaced = {};  ///< the versions that a retry must supersede
};

/// The response to one push. `holding` is valid only without an error.
struct PushResult {
  std::optional<Error> error;
  replica::Holding holding = replica::Holding::version;
};

// The remaining requests and responses.

struct ReportRequest {
  std::uint64_t tag = 0;  ///< of the last ReplicaReport; 0 requests an immediate response
};
struct KeyRequest {
  std::string key;
  std::optional<catalog::Dot> write = {};  ///< for `head` and `gets`; see Peer::view_for
};
struct GetRequest {
  std::string key;
  GetOptions options;
  std::optional<catalog::Dot> write = {};  ///< see Peer::view_for
};
struct FeedRequest {
  catalog::FeedPosition after = 0;
  std::uint64_t max_rows = 0;
};
struct HistoryRequest {
  std::string key;
  catalog::FeedPosition after = 0;
};
struct FeedAck {
  catalog::ReplicaId reader = 0;
  catalog::FeedPosition position = 0;
  ClockReading sent = {};  ///< orders the reports of one process
};
struct WriterRequest {
  catalog::ReplicaId replica = 0;
};
struct Counter {
  std::uint64_t value = 0;
};
struct Newest {
  primary::NewestRecord record;
};

/// Serializes a request or a response. codec.cc lists the possible types. Thread-safe.
template <class T>
[[nodiscard]] std::string encode(const T& value);
/// Deserializes a request or a response, and ignores unknown fields. Thread-safe.
/// Errors: corrupted; unsupported if this release would misread the message.
template <class T>
[[nodiscard]] Result<T> decode(std::string_view text);

/// Serializes the value of `result` as a response, or passes on its error.
template <class T>
[[nodiscard]] Result<std::string> encoded(const Result<T>& result) {
  if (!result) return std::unexpected(result.error());
  if constexpr (!std::is_void_v<T>) return encode(*result);
  return "";
}

/// Makes a call and decodes its response. Errors: those of the call and of `decode`.
template <class T>
[[nodiscard]] Task<T> ask(const Context& context, const http::RpcClient& node, std::string call,
                          std::string arguments) {
  GODWIT_CO_TRY(const std::string response, co_await node.ask(context, call, arguments));
  if constexpr (std::is_void_v<T>) {
    co_return Result<void>();
  } else {
    co_return decode<T>(response);
  }
}

}  // namespace godwit::peers
