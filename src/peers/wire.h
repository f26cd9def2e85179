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
#include "replica/peer.h"
#include "store/store.h"
#include "topology/other_node.h"

/// What nodes say to one another: calls (http/calls.h) to /GROUP/STORE/. All but `get` are asked.
///
///   who      nothing                            -> NodeInfo::process
///   self     Known, as the caller has heard it  -> Known, once it is another, or after a while
///   feed     a position, and how many rows      -> Page
///   key      a key                              -> Offer
///   state    a key                              -> Vote: `Peer::state_of`
///   take     the store that has it, and Offer   -> nothing: `RemoteReplica::take`
///   last     a replica                          -> a counter: `RemoteReplica::last_of`
///   read     the reader, and a position         -> nothing: `Peer::note_read`
///   recheck  a key                              -> nothing: `Peer::recheck`
///   list     ListOptions                        -> a page of ListEntry
///   head     a key                              -> Shown
///   get      a key, and GetOptions              -> the bytes; the Shown is in kInfoHeader
///
/// In a group with a primary also those of topology::OtherNode. All but the first are `Forwarded`:
///
///   primary/heartbeat  Heartbeat                   -> Heartbeat
///   primary/put        the bytes are sent          -> WriteResult
///   primary/complete   Uploaded is sent            -> WriteResult
///   primary/remove     no bytes are sent           -> WriteResult
///   primary/get                                    -> the bytes; the Head is in kInfoHeader
///   primary/head                                   -> Head
///   primary/newest                                 -> NewestRecord
///   primary/list                                   -> a page of ListEntry
///   primary/move                                   -> MoveReport
///
/// And those of Multipart, for the primary's store. Their arguments are an `UploadCall`:
///
///   primary/uploads/create                         -> UploadId
///   primary/uploads/put_part  the bytes are sent   -> PartInfo
///   primary/uploads/parts                          -> PartInfo of each
///   primary/uploads/abort                          -> nothing
///   primary/uploads/list                           -> UploadId of each
///
/// Arguments and answers are packed (base/described.h); the lists at the end say with which fields.
namespace godwit::peers {

/// Of the protocol. Nodes of another one are refused.
inline constexpr std::uint64_t kProtocol = 5;
/// Of a call, but for the bytes of an object.
inline constexpr Bytes kLongestArguments = 64 * kKiB;
/// Of a feed, in one answer.
inline constexpr std::uint64_t kMostRows = 1000;
/// The packed head of an answer whose body are its bytes, in base64.
inline constexpr const char* kInfoHeader = "X-Godwit-Object";

/// What all nodes of a group must have alike, by its names in the config.
using Settings = std::map<std::string, std::string>;

/// In what they differ, for people; "": they agree.
[[nodiscard]] std::string difference(const Settings& here, const Settings& there);

/// What a node says of itself.
struct NodeInfo {
  std::string store;         ///< one that it serves
  std::string process = {};  ///< random: a cloned machine has all else in common with its original
  Settings settings = {};
  bool operator==(const NodeInfo&) const = default;
};

/// What a follower has heard of a replica, and of its node.
struct Known {
  std::uint64_t protocol = kProtocol;
  catalog::ReplicaId id = 0;
  catalog::FeedPosition last = 0;
  bool is_paused = false;
  bool is_complete = false;
  bool may_vote = false;
  std::size_t unrecorded = 0;
  catalog::Clock clock = {};
  NodeInfo node = {};
  /// By a store of each: nodes of which that one has met two processes lately.
  std::set<std::string> duplicates = {};
  replica::SelfReport report = {};
  bool operator==(const Known&) const = default;
};

/// An object of a replica's store.
struct Shown {
  ObjectInfo info;
  bool etag_is_md5 = false;  ///< see Capabilities
};

/// A client's call on its way to the primary. Each call looks at its own options alone.
struct Forwarded {
  GroupState state;
  Duration timeout{};  ///< 0: none
  std::string key = {};
  WriteOptions write = {};
  catalog::Clock replaced = {};
  ReadOptions read = {};
  ListOptions list = {};
  MoveOptions move = {};
  bool s3_etag = false;  ///< this and the next: as of transfer::Incoming
  std::string etag = {};
};

/// Each call looks at what it needs.
struct UploadCall {
  std::string store;
  UploadId upload;  ///< of `create` the key alone; of `list` that is the prefix
  Metadata metadata = {};
  std::uint32_t part = 0;
};

/// What became of a write. One that too few targets have acknowledged has both.
struct WriteResult {
  std::optional<Error> error;
  Receipt receipt;
};

/// The answer to a call that has come to `result`.
template <class T>
[[nodiscard]] Result<std::string> packed(const Result<T>& result) {
  if (!result) return std::unexpected(result.error());
  if constexpr (!std::is_void_v<T>) return pack(*result);
  return "";
}

/// Failure of these four: corrupted.
template <class... T>
[[nodiscard]] Result<void> decode_into(std::string_view text, T&... values) {
  if (unpack(text, values...)) return {};
  return fail(Code::corrupted, "a node has sent what this one cannot read");
}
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
/// The answer to a call. Failure also: the call's.
template <class T>
[[nodiscard]] Task<T> ask(const Context& context, const http::Caller& node, std::string call,
                          std::string arguments) {
  GODWIT_CO_TRY(const std::string answer, co_await node.ask(context, call, arguments));
  co_return decode<T>(answer);
}
/// Failure also: unsupported for another protocol.
[[nodiscard]] Result<Known> decode_known(std::string_view text);

BOOST_DESCRIBE_STRUCT(NodeInfo, (), (store, process, settings))
BOOST_DESCRIBE_STRUCT(Known, (),
                      (protocol, id, last, is_paused, is_complete, may_vote, unrecorded, clock,
                       node, duplicates, report))
BOOST_DESCRIBE_STRUCT(Forwarded, (),
                      (state, timeout, key, write, replaced, read, list, move, s3_etag, etag))
BOOST_DESCRIBE_STRUCT(Shown, (), (info, etag_is_md5))
BOOST_DESCRIBE_STRUCT(UploadCall, (), (store, upload, metadata, part))
BOOST_DESCRIBE_STRUCT(WriteResult, (), (error, receipt))

}  // namespace godwit::peers

namespace godwit::catalog {
BOOST_DESCRIBE_STRUCT(Version, (), (dot, time, epoch))
BOOST_DESCRIBE_STRUCT(Record, (), (versions, context))
BOOST_DESCRIBE_STRUCT(StoredObject, (), (size, etag, cuts))
BOOST_DESCRIBE_STRUCT(Offer, (), (key, record, position, stored))
BOOST_DESCRIBE_STRUCT(Page, (), (offers, end, is_last, clock))
}  // namespace godwit::catalog

namespace godwit::replica {
BOOST_DESCRIBE_STRUCT(Vote, (), (record, missing))
BOOST_DESCRIBE_STRUCT(SelfReport, (),
                      (health, last_error, caught_up, tasks, lacks_since, in_doubt, replicated,
                       bytes, counted_since))
}  // namespace godwit::replica

namespace godwit::transfer {
BOOST_DESCRIBE_STRUCT(Uploaded, (), (store, upload, parts))
}  // namespace godwit::transfer

namespace godwit::topology {
BOOST_DESCRIBE_STRUCT(Heartbeat, (),
                      (store, state, store_answers, coordinator_answers, is_serving, follows,
                       finds_primary_dead, is_stopping))
}  // namespace godwit::topology

namespace godwit {

BOOST_DESCRIBE_ENUM(Depth, all, level)
BOOST_DESCRIBE_ENUM(Outcome, not_applied, applied, unknown)
BOOST_DESCRIBE_STRUCT(HybridTime, (), (value))
BOOST_DESCRIBE_STRUCT(Version, (), (epoch, time, region))
BOOST_DESCRIBE_STRUCT(Metadata, (),
                      (content_type, cache_control, content_disposition, content_encoding,
                       content_language, expires, storage_class, user, tags))
BOOST_DESCRIBE_STRUCT(ObjectInfo, (), (key, size, etag, modified, metadata, parts, part_size))
BOOST_DESCRIBE_STRUCT(Head, (), (info, version, from))
BOOST_DESCRIBE_STRUCT(ListEntry, (), (key, size, etag, modified, is_prefix))
BOOST_DESCRIBE_STRUCT(UploadId, (), (key, id, started))
BOOST_DESCRIBE_STRUCT(PartInfo, (), (number, size, etag))
BOOST_DESCRIBE_STRUCT(ByteRange, (), (offset, size))
BOOST_DESCRIBE_STRUCT(GetOptions, (), (range, if_match))
BOOST_DESCRIBE_STRUCT(ListOptions, (), (prefix, start_after, end_before, depth, page_size))
BOOST_DESCRIBE_STRUCT(ReadOptions, (), (at_least, from, range))
BOOST_DESCRIBE_STRUCT(Expected, (), (version))
BOOST_DESCRIBE_STRUCT(WriteOptions, (), (metadata, expected, mode, priority))
BOOST_DESCRIBE_STRUCT(TargetAck, (), (target, ack))
BOOST_DESCRIBE_STRUCT(Receipt, (), (version, etag, superseded, targets))
BOOST_DESCRIBE_STRUCT(FailoverCount, (), (last, day, that_day))
BOOST_DESCRIBE_STRUCT(GroupState, (),
                      (epoch, primary, fenced, failovers, failover_is_paused, lease, changes))
BOOST_DESCRIBE_STRUCT(MoveOptions, (), (kind, to, dry_run, patience))
BOOST_DESCRIBE_STRUCT(WriteAtRisk, (), (key, version, removal))
BOOST_DESCRIBE_STRUCT(MoveReport, (), (from, to, epoch, kind, lacking, backfilled, at_risk, exact))

template <>
struct Packed<std::optional<Error>> {
  static void add(Packer& packer, const std::optional<Error>& error);
  [[nodiscard]] static bool read(Unpacker& packed, std::optional<Error>& error);
};

}  // namespace godwit
