#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "base/public_enums.h"
#include "catalog/packed_clock.h"
#include "catalog/tables.h"
#include "godwit/object.h"
#include "http/calls.h"
#include "primary/other_node.h"
#include "replica/peer.h"
#include "store/store.h"

/// The node-to-node protocol: calls (http/calls.h) to /GROUP/STORE/NAME. Every response is a packed
/// value, except that `get` streams an object.
///
///   who      nothing                            -> NodeInfo::process
///   self     the caller's last report           -> ReplicaReport, once it differs or times out
///   feed     a position and a row limit         -> a page of the feed
///   key      a key                              -> FeedEntry
///   state    a key                              -> Vote: `Peer::state_of`
///   take     a list of Push                     -> a PushResult for each: `RemoteReplica::take`
///   copied   nothing                            -> a counter: `Applier::copied_bytes`
///   last     a replica ID                       -> a counter: `RemoteReplica::last_of`
///   read     the reader's ID and a position     -> nothing: `Peer::acknowledge_feed`
///   recheck  a key                              -> nothing: `Peer::recheck`
///   list     ListOptions                        -> a page of ListEntry
///   admin    opaque bytes                       -> opaque bytes: `AdminHandler`
///   head     a key                              -> RemoteObjectInfo
///   get      a key and GetOptions               -> the body, with RemoteObjectInfo in kInfoHeader
///
/// A primary-replica group adds the calls of primary::OtherNode. Except for the heartbeat, their
/// argument is a `Forwarded`:
///
///   primary/heartbeat  Heartbeat                   -> Heartbeat
///   primary/put        body: the object            -> WriteResult
///   primary/complete   body: the part list         -> WriteResult
///   primary/remove     empty body                  -> WriteResult
///   primary/get                                    -> the body, with Head in kInfoHeader
///   primary/head                                   -> Head
///   primary/newest                                 -> NewestRecord
///   primary/list                                   -> a page of ListEntry
///   primary/move                                   -> MoveReport
///
/// Arguments and responses use the encoding of base/described.h. The descriptions at the end of
/// this file list the fields that are sent.
namespace godwit::peers {

/// The protocol version. Nodes with a different version are rejected.
inline constexpr std::uint64_t kProtocol = 10;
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
  bool operator==(const NodeInfo&) const = default;
};

/// The state of a replica and its node, as reported to followers by the `self` call.
struct ReplicaReport {
  std::uint64_t protocol = kProtocol;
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
  bool operator==(const ReplicaReport&) const = default;
};

/// The attributes of an object in a replica's store.
struct RemoteObjectInfo {
  ObjectInfo info;
  bool etag_is_md5 = false;  ///< see Capabilities
};

/// A client call that is forwarded to the primary. Each call uses only its own options.
struct Forwarded {
  GroupState state;
  Duration timeout{};  ///< 0: unlimited
  std::string key = {};
  WriteOptions write = {};
  catalog::VersionVector replaced = {};
  ReadOptions read = {};
  ListOptions list = {};
  MoveOptions move = {};
  bool s3_etag = false;  ///< use the body's MD5 as the ETag; see transfer::Incoming
  std::string etag = {};
  primary::ClockReading deadline = {};  ///< for the start of a write, on the receiver's clock
  bool keeps_replaced = false;          ///< see group::ClientWrite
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

/// Serializes the value of `result` as a response, or passes on its error.
template <class T>
[[nodiscard]] Result<std::string> packed(const Result<T>& result) {
  if (!result) return std::unexpected(result.error());
  if constexpr (!std::is_void_v<T>) return pack(*result);
  return "";
}

/// Deserializes `text` into `values`. Errors: corrupted.
template <class... T>
[[nodiscard]] Result<void> decode_into(std::string_view text, T&... values) {
  if (unpack(text, values...)) return {};
  return fail(Code::corrupted, "cannot decode a message from another node");
}
/// Deserializes `text` as one value. Errors: corrupted.
template <class T>
[[nodiscard]] Result<T> decode(std::string_view text) {
  if constexpr (std::is_void_v<T>) {
    return decode_into(text);
  } else {
    T value{};
    GODWIT_CHECK(decode_into(text, value));
    return value;
  }
}
/// Makes a call and decodes its response. Errors: corrupted; those of the call.
template <class T>
[[nodiscard]] Task<T> ask(const Context& context, const http::RpcClient& node, std::string call,
                          std::string arguments) {
  GODWIT_CO_TRY(const std::string response, co_await node.ask(context, call, arguments));
  co_return decode<T>(response);
}
/// Decodes a ReplicaReport. Errors: corrupted; unsupported if the protocol version differs.
[[nodiscard]] Result<ReplicaReport> decode_report(std::string_view text);

BOOST_DESCRIBE_STRUCT(NodeInfo, (), (store, process, settings))
BOOST_DESCRIBE_STRUCT(ReplicaReport, (),
                      (protocol, id, last, is_paused, is_complete, may_vote, has_synced, is_seed,
                       objects, bytes, uncommitted_writes, clock, node, duplicates, report))
BOOST_DESCRIBE_STRUCT(Forwarded, (),
                      (state, timeout, key, write, replaced, read, list, move, s3_etag, etag,
                       deadline, keeps_replaced))
BOOST_DESCRIBE_STRUCT(RemoteObjectInfo, (), (info, etag_is_md5))
BOOST_DESCRIBE_STRUCT(WriteResult, (), (error, receipt, should_retry, replaced))
BOOST_DESCRIBE_STRUCT(PushResult, (), (error, holding))

}  // namespace godwit::peers

namespace godwit::catalog {
BOOST_DESCRIBE_STRUCT(Version, (), (dot, time, epoch, content))
BOOST_DESCRIBE_STRUCT(Record, (), (versions, context, hidden))
BOOST_DESCRIBE_ENUM(Gap, none, skipped, kept, held)
BOOST_DESCRIBE_STRUCT(StoredObject, (), (size, etag, gap, part_sizes))
BOOST_DESCRIBE_STRUCT(FeedEntry, (), (key, record, position, stored))
BOOST_DESCRIBE_STRUCT(FeedPage, (), (offers, end, is_last, clock))
}  // namespace godwit::catalog

namespace godwit::replica {
BOOST_DESCRIBE_ENUM(Holding, version, successor)
BOOST_DESCRIBE_STRUCT(PushedObject, (), (metadata, md5, modified, body))
BOOST_DESCRIBE_STRUCT(Push, (), (from, epoch, write, entry, object))
BOOST_DESCRIBE_STRUCT(Vote, (), (record, missing))
BOOST_DESCRIBE_STRUCT(SelfReport, (),
                      (health, last_error, caught_up, tasks, lacks_since, in_doubt, dead_letters,
                       replicated, bytes, counted_since, is_scanned, sync, last_comparison, stores))
}  // namespace godwit::replica

namespace godwit::primary {
BOOST_DESCRIBE_STRUCT(ClockReading, (), (process, time))
BOOST_DESCRIBE_STRUCT(Heartbeat, (),
                      (store, state, store_is_reachable, coordinator_is_reachable, is_serving,
                       follows, finds_primary_dead, is_stopping, is_reconfiguring, clock))
}  // namespace godwit::primary

namespace godwit {

BOOST_DESCRIBE_ENUM(Depth, all, level)
BOOST_DESCRIBE_ENUM(Outcome, not_applied, applied, unknown)
BOOST_DESCRIBE_STRUCT(HybridTime, (), (value))
BOOST_DESCRIBE_STRUCT(Version, (), (epoch, time, region))
BOOST_DESCRIBE_STRUCT(Metadata, (),
                      (content_type, cache_control, content_disposition, content_encoding,
                       content_language, expires, storage_class, user, tags))
BOOST_DESCRIBE_STRUCT(ObjectInfo, (),
                      (key, size, etag, modified, metadata, parts, part_size, label))
BOOST_DESCRIBE_STRUCT(Head, (), (info, version, from))
BOOST_DESCRIBE_STRUCT(ListEntry, (), (key, size, etag, modified, is_prefix, label))
BOOST_DESCRIBE_STRUCT(ByteRange, (), (offset, size))
BOOST_DESCRIBE_STRUCT(GetOptions, (), (range, if_match))
BOOST_DESCRIBE_STRUCT(ListOptions, (), (prefix, start_after, end_before, depth, page_size))
BOOST_DESCRIBE_STRUCT(ReadOptions, (), (at_least, from, range))
BOOST_DESCRIBE_STRUCT(Expected, (), (version))
BOOST_DESCRIBE_STRUCT(WriteOptions, (), (metadata, expected, mode, priority, history))
BOOST_DESCRIBE_STRUCT(TargetAck, (), (target, ack))
BOOST_DESCRIBE_STRUCT(Receipt, (), (version, etag, superseded, targets, label))
BOOST_DESCRIBE_STRUCT(FailoverCount, (), (last, day, that_day))
BOOST_DESCRIBE_STRUCT(GroupState, (),
                      (epoch, primary, fenced, failovers, failover_is_paused, lease, changes,
                       paused, successor))
BOOST_DESCRIBE_STRUCT(MoveOptions, (), (kind, to, dry_run, patience))
BOOST_DESCRIBE_STRUCT(WriteAtRisk, (), (key, version, removal))
BOOST_DESCRIBE_STRUCT(SyncProgress, (),
                      (objects, total_objects, bytes, total_bytes, is_total_known, time_left))
BOOST_DESCRIBE_STRUCT(LastComparison, (), (when, by, compared, differ, extra, prefix, level))
BOOST_DESCRIBE_STRUCT(MoveReport, (),
                      (from, to, epoch, kind, lacking, backfilled, at_risk, exact, sync))

template <>
struct Packed<std::shared_ptr<const replica::PushedObject>> {
  using Pointer = std::shared_ptr<const replica::PushedObject>;
  static void add(Packer& packer, const Pointer& object);
  [[nodiscard]] static bool read(Unpacker& packed, Pointer& object);
};

template <>
struct Packed<std::optional<Error>> {
  static void add(Packer& packer, const std::optional<Error>& error);
  [[nodiscard]] static bool read(Unpacker& packed, std::optional<Error>& error);
};

}  // namespace godwit
