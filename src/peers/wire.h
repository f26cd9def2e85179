#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "catalog/tables.h"
#include "godwit/object.h"
#include "replica/peer.h"
#include "store/store.h"
#include "topology/other_node.h"

/// What nodes say to one another: calls (http/calls.h) to /GROUP/STORE/. All but `get` are asked.
///
///   who      nothing                               -> NodeInfo::process
///   self     Known, as the caller has heard it     -> Known, once it is another, or after a while
///   feed     after which place, and how many rows  -> Page
///   key      KEY                                   -> Page, of that key alone
///   state    KEY                                   -> Vote: `Peer::state_of`
///   take     FROM, Page of a key                   -> nothing: `RemoteReplica::take`
///   last     REPLICA                               -> a counter: `RemoteReplica::last_of`
///   read     READER PLACE                          -> nothing: `Peer::note_read`
///   recheck  KEY                                   -> nothing: `Peer::recheck`
///   head     KEY                                   -> ObjectInfo
///   get      KEY, a range, a token                 -> the bytes; the ObjectInfo is in kInfoHeader
///
/// In a group with a primary also those of topology::OtherNode. All but the first are `Forwarded`:
///
///   primary/heartbeat  Heartbeat                   -> Heartbeat
///   primary/put        the bytes are sent          -> WriteResult
///   primary/remove     no bytes are sent           -> WriteResult
///   primary/get                                    -> the bytes; the Head is in kInfoHeader
///   primary/head                                   -> Head
///   primary/newest                                 -> a catalog::Entry, or nothing
///   primary/list                                   -> a page of ListEntry
///   primary/move                                   -> MoveReport
///
/// Failure of all that decode: corrupted.
namespace godwit::peers {

/// Of the protocol. Nodes of another one are refused.
inline constexpr std::uint64_t kProtocol = 3;
/// Of a call, but for the bytes of an object.
inline constexpr Bytes kLongestArguments = 64 * kKiB;
/// Of a feed, in one answer.
inline constexpr std::uint64_t kMostRows = 1000;
/// The packed ObjectInfo of an answer whose body are its bytes, in base64.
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

/// What a replica is told to take at once.
struct Taken {
  std::string from;     ///< the replica that has it
  catalog::Page known;  ///< there, of one key
};

/// One object, or a part of it.
struct Wanted {
  std::string key;
  GetOptions options;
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
};

/// What became of a write. One that too few targets have acknowledged has both.
struct WriteResult {
  std::optional<Error> error;
  Receipt receipt;
};

[[nodiscard]] std::string encode(const Known& known);
[[nodiscard]] std::string encode(const catalog::Page& page);
[[nodiscard]] std::string encode(const replica::Vote& vote);
[[nodiscard]] std::string encode(const Taken& taken);
[[nodiscard]] std::string encode(const ObjectInfo& info);
[[nodiscard]] std::string encode(const Wanted& wanted);
[[nodiscard]] std::string encode(const topology::Heartbeat& heartbeat);
[[nodiscard]] std::string encode(const Forwarded& forwarded);
[[nodiscard]] std::string encode(const WriteResult& result);
[[nodiscard]] std::string encode(const Head& head);
[[nodiscard]] std::string encode(const std::vector<ListEntry>& entries);
[[nodiscard]] std::string encode(const MoveReport& move);
[[nodiscard]] Result<Known> decode_known(std::string_view text);
[[nodiscard]] Result<catalog::Page> decode_page(std::string_view text);
[[nodiscard]] Result<replica::Vote> decode_vote(std::string_view text);
[[nodiscard]] Result<Taken> decode_taken(std::string_view text);
[[nodiscard]] Result<ObjectInfo> decode_info(std::string_view text);
[[nodiscard]] Result<Wanted> decode_wanted(std::string_view text);
[[nodiscard]] Result<topology::Heartbeat> decode_heartbeat(std::string_view text);
[[nodiscard]] Result<Forwarded> decode_forwarded(std::string_view text);
[[nodiscard]] Result<WriteResult> decode_result(std::string_view text);
[[nodiscard]] Result<Head> decode_head(std::string_view text);
[[nodiscard]] Result<std::vector<ListEntry>> decode_entries(std::string_view text);
[[nodiscard]] Result<MoveReport> decode_move(std::string_view text);

}  // namespace godwit::peers
