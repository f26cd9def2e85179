#pragma once

#include "codec/codec.h"
#include "coordination/coordinator.h"
#include "group/interface/group_interface.h"
#include "http/calls.h"
#include "http/permits.h"
#include "primary/nodes/local_reads.h"

// The calls between the nodes of a group: those of primary/peer.h, heartbeats, and the calls of
// clients on their way to the primary.
//
// A request's body is a codec::Frame with a Sender and the call's arguments, followed by the bytes
// of any object. The response is a Reply, in a frame if the bytes of an object follow.
namespace godwit {
BOOST_DESCRIBE_ENUM(RetentionMode, none, governance, compliance)
}

namespace godwit::log {

/// Lower versions belong to an incompatible protocol, which must never be accepted.
inline constexpr http::ProtocolRange kProtocols{.oldest = 100, .newest = 100};

/// Accompanies every request and every reply.
struct Sender {
  std::string store;
  ClockReading clock;
  std::uint64_t count = 0;  ///< orders the messages of one process
  FollowerState follower;
  std::uint32_t state_digest = 0;
  std::optional<GroupState> state;  ///< absent if the receiver has the same digest
};

struct Nothing {
  bool unused = false;
};

template <class T>
struct Reply {
  Sender sender;
  std::optional<Error> error;
  T value;
};

/// The report of each node to each other node, four times a second.
struct Heartbeat {
  std::optional<Error> fault = {};  ///< of the sender's store
  StoreReport report = {};
  std::optional<Replication> replication = {};  ///< from the primary
  std::optional<Error> unserved = {};           ///< why the primary accepts no calls
  std::string failover_hold = {};               ///< why the primary, whose store has failed, stays
  /// In a reply to the primary: a promise not to start a failover for one lease period.
  bool follows = false;
  bool finds_primary_dead = false;  ///< see Lease
  bool is_stopping = false;
  bool wants_check = false;  ///< The receiver should check its store now.
  /// The settings that must be equal on all nodes, by their keys in the config.
  std::map<std::string, std::string> settings = {};
  std::string release = {};
  std::vector<std::string> secret_ids = {};  ///< see objects::secret_ids
  std::optional<ReadGrant> reads = {};       ///< in a reply of the primary
  Names unreachable = {};  ///< the stores whose nodes do not respond to the sender's heartbeats
};

/// Describes the bytes that follow a request's frame. See transfer::Incoming.
struct Upload {
  std::optional<Bytes> size = {};
  bool s3_etag = false;
  std::string etag = {};
  std::vector<Bytes> part_sizes = {};
  std::optional<transfer::Uploaded> parts = {};  ///< take the place of the bytes
  /// The sender cannot repeat the put, so the receiver passes it on if the primary moves.
  bool is_streamed = false;
  std::optional<transfer::Origin> origin = {};  ///< takes the place of the bytes
  bool has_trailer = false;                     ///< see trailer.h
};

struct BodyQuery {
  format::Body body;
  std::optional<ByteRange> range;
};

struct InstallQuery {
  std::string key;
  Position entry;
};

/// The arguments of a client's call, with the limits of its execution.
template <class T>
struct Forwarded {
  T arguments;
  std::uint32_t epoch = 0;  ///< of the GroupState in which the call may run
  Duration timeout{};       ///< 0: unlimited
  http::PermitTerms permit = {};
};

/// A replica::Operation. Without any of the optional members, it is a delete.
struct WriteCall {
  std::string key;
  WriteParams options;
  std::optional<Upload> put = {};
  std::optional<replica::DeleteVersion> delete_version = {};
  std::optional<replica::SetLock> set_lock = {};
  std::optional<replica::CreateBucket> create_bucket = {};
  std::optional<replica::DeleteBucket> delete_bucket = {};
  std::optional<replica::SetLabel> set_label = {};
  std::optional<replica::SetClass> set_class = {};
  bool confirms_protections = false;
};

struct ReadCall {
  std::string key;
  ReadOptions options;
};

/// See ListOptions.
struct ListCall {
  std::string prefix;
  std::string start_after;
  std::string end_before;
  bool is_level = false;
  std::size_t page_size = 0;
};

struct ListPage {
  std::vector<ListEntry> entries;
};

/// An http::Envelope, for the gateway or the admin API of the receiver.
struct EnvelopeCall {
  std::string envelope;
};

struct AdminResponse {
  std::string text;
};

}  // namespace godwit::log
