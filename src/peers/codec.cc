// Pairs the C++ structs with the messages of wire.proto. This is the only source file that includes
// the generated code.
#include <fmt/format.h>

#include <array>

#include "peers/codec_mapping.h"

namespace godwit::peers {
namespace codec {

// If the compiler reports that a type "decomposes into N elements", its struct has a new member.
// Add the member here and to wire.proto, or list the member as not sent.

GODWIT_MAP(Metadata, Metadata,
           (content_type, cache_control, content_disposition, content_encoding, content_language,
            expires, storage_class, user, tags));
GODWIT_MAP_PART(ObjectInfo, ObjectInfo,
                (key, size, etag, modified, metadata, parts, part_size, label, attributes),
                /*not sent:*/ (permissions));
GODWIT_MAP_PART(ListEntry, ListEntry, (key, size, etag, modified, is_prefix, label),
                /*not sent:*/ (changed));
GODWIT_MAP_PART(ListOptions, ListOptions, (prefix, start_after, end_before, depth, page_size),
                /*not sent:*/ (left_out, unreadable));
GODWIT_MAP(ByteRange, ByteRange, (offset, size));
GODWIT_MAP_PART(GetOptions, GetOptions, (range, if_match), /*not sent:*/ (size_hint));
GODWIT_MAP(catalog::Dot, Dot, (replica, counter));
GODWIT_MAP(GetRequest, GetRequest, (key, options, write));
GODWIT_MAP(KeyRequest, KeyRequest, (key, write));
GODWIT_MAP(RemoteObjectInfo, RemoteObjectInfo, (info, etag_is_md5));
GODWIT_MAP(SmallObject, SmallObject, (head, body));

GODWIT_MAP(catalog::Content, Content,
           (etag, is_rebuilt, attributes, value, region, replaced, label, crc, blocks));
GODWIT_MAP(catalog::Version, KeyVersion, (dot, time, epoch, content));
GODWIT_MAP(catalog::Record, Record, (versions, context, hidden));
GODWIT_MAP(catalog::StoredObject, StoredObject, (size, etag, gap, part_sizes));
GODWIT_MAP(catalog::OwnWrite, OwnWrite, (id, base));
GODWIT_MAP(catalog::FeedEntry, FeedEntry,
           (key, record, position, stored, own, is_undecided, is_withdrawn, cut_followers));
GODWIT_MAP(HistoryRequest, HistoryRequest, (key, after));
GODWIT_MAP(FeedRequest, FeedRequest, (after, max_rows));
GODWIT_MAP(catalog::Timeline, Timeline, (writes, unfinished, end, epoch));
GODWIT_MAP(replica::CutRequest, CutRequest, (reader, from, after, max_rows, keeping));
GODWIT_MAP(replica::LastCut, LastCut, (timeline, is_open_ended));
GODWIT_MAP(catalog::FeedPage, FeedPage,
           (offers, end, is_last, clock, timeline, cut_followers, traceparents));
GODWIT_MAP(replica::Vote, Vote, (record, missing));
GODWIT_MAP(WriterRequest, WriterRequest, (replica));
GODWIT_MAP(Counter, Counter, (value));

GODWIT_MAP(replica::PushedObject, PushedObject, (metadata, md5, modified, body));
GODWIT_MAP(replica::Push, Push,
           (from, epoch, write, entry, object, history, request_id, traceparent));
GODWIT_MAP(PushResult, PushResult, (error, holding));

GODWIT_MAP(http::ProtocolRange, ProtocolRange, (oldest, newest));
GODWIT_MAP(NodeInfo, NodeInfo, (store, process, settings, release, protocols, secret_ids));
GODWIT_MAP(SyncProgress, SyncProgress,
           (objects, total_objects, bytes, total_bytes, is_total_known, time_left));
GODWIT_MAP(LastComparison, LastComparison, (when, by, compared, differ, extra, prefix, level));
GODWIT_MAP(ScrubStatus, ScrubStatus, (store, finished, objects, bytes, repaired, damaged));
GODWIT_MAP(replica::SelfReport, SelfReport,
           (health, last_error, caught_up, tasks, lacks_since, in_doubt, dead_letters, replicated,
            bytes, counted_since, is_scanned, sync, last_comparison, stores, scrub, holes,
            voided_cuts, set_aside, left_out, unreadable));
GODWIT_MAP(ReportRequest, ReportRequest, (tag));
GODWIT_MAP(ReplicaReport, ReplicaReport,
           (tag, id, last, is_paused, is_complete, may_vote, has_synced, is_seed, objects, bytes,
            uncommitted_writes, clock, node, duplicates, report, waited, last_cut, is_torn,
            counter));

GODWIT_MAP(FailoverCount, FailoverCount, (last, day, that_day));
GODWIT_MAP(FailbackCount, FailbackCount, (last, relapses));
GODWIT_MAP(FailoverVeto, FailoverVeto, (changes, is_set));
GODWIT_MAP(MemberState, MemberState,
           (name, standing, is_leaving, is_paused, is_former, is_unmerged, is_displaced));
GODWIT_MAP(Incident, Incident,
           (kind, store, began, ended, cause, successor, moved, epoch, is_lossless, lost_writes,
            recovery_point));
GODWIT_MAP_PART(GroupState, GroupState,
                (epoch, primary, members, failovers, failover_is_paused, lease, changes, successor,
                 is_forced, inherits_commits, forced_epoch, may_lack_commits, failbacks, veto,
                 created),
                /*not sent:*/ (incidents, log_epoch, wanted));
GODWIT_MAP(ClockReading, ClockReading, (process, time));
GODWIT_MAP(FeedAck, FeedAck, (reader, position, sent));
GODWIT_MAP(primary::Heartbeat, Heartbeat,
           (store, state, working, coordinator_is_reachable, is_serving, follows,
            finds_primary_dead, is_stopping, is_reconfiguring, clock, forwards_streams, time,
            reached, primary_round_trip, reads_locally, failover_hold, incident_digest, incidents));

GODWIT_MAP(Version, Version, (epoch, time, region));
GODWIT_MAP(Expected, Expected, (version));
GODWIT_MAP(Retention, Retention, (mode, until));
GODWIT_MAP(ObjectLock, ObjectLock, (retention, legal_hold));
GODWIT_MAP(replica::DeleteVersion, DeleteVersion, (version, bypasses_governance));
GODWIT_MAP(replica::SetLock, SetLock, (version, retention, legal_hold, bypasses_governance));
GODWIT_MAP(replica::CreateBucket, CreateBucket, (has_lock, pointer));
GODWIT_MAP(replica::Origin, WriteOrigin, (epoch, time));
GODWIT_MAP(replica::Replay, Replay, (origin, needs_row, is_forced));
GODWIT_MAP_PART(WriteParams, WriteOptions,
                (metadata, expected, mode, priority, lock, attributes, bucket, incarnation,
                 subscriptions, replay),
                /*not sent:*/ (region, time, merge, receipt));
GODWIT_MAP_PART(
    ReadOptions, ReadOptions, (at_least, from, range),
    /*not sent:*/ (preference, region, max_bytes, timeout, request_id, may_be_local, traceparent));
GODWIT_MAP_PART(MoveOptions, MoveOptions, (kind, to, dry_run, patience),
                /*not sent:*/ (automatic, is_temporary, request_id));
GODWIT_MAP(group::RecordCursor, RecordCursor, (journal, changes, is_listing, listed));
GODWIT_MAP(group::RecordQuery, RecordQuery, (prefix, cursor, names, max_wait));
GODWIT_MAP(group::RecordValue, RecordValue, (name, value));
GODWIT_MAP(group::RecordChanges, RecordChanges, (records, cursor, is_restart, has_more));
GODWIT_MAP(Forwarded, Forwarded,
           (state, timeout, key, write, replaced, read, list, move, records, holder, s3_etag, etag,
            deadline, keeps_replaced, delete_version, set_lock, create_bucket, deletes_bucket,
            must_lack_settings));
GODWIT_MAP_PART(transfer::UploadedPart, UploadedPart, (number, size, etag, token, modified),
                /*not sent:*/ (attributes));
GODWIT_MAP(transfer::Uploaded, Uploaded, (id, token, etag, parts));
GODWIT_MAP(primary::RequestEnvelope, RequestEnvelope, (state, deadline, id, head));
GODWIT_MAP(TargetAck, TargetAck, (target, ack));
GODWIT_MAP(Receipt, Receipt, (version, etag, superseded, targets, label));
GODWIT_MAP(WriteResult, WriteResult, (error, receipt, should_retry, replaced));
GODWIT_MAP(Head, Head, (info, version, from));
GODWIT_MAP(Newest, Newest, (record));
GODWIT_MAP(primary::FeedProgress, FeedProgress, (epoch, feed, end, committed, is_leased));
GODWIT_MAP(WriteAtRisk, WriteAtRisk, (key, version, removal));
GODWIT_MAP_PART(MoveReport, MoveReport,
                (from, to, epoch, kind, lacking, backfilled, at_risk, exact, sync, last_cut,
                 is_torn),
                /*not sent:*/ (automatic, write_pause));

template <>
struct Mapping<std::vector<ListEntry>> : ListMapping<wire::ListPage> {};
template <>
struct Mapping<std::vector<KeyRequest>> : ListMapping<wire::KeyRequests> {};
template <>
struct Mapping<std::vector<SmallObject>> : ListMapping<wire::SmallObjects> {};
template <>
struct Mapping<std::vector<replica::Push>> : ListMapping<wire::Pushes> {};
template <>
struct Mapping<std::vector<PushResult>> : ListMapping<wire::PushResults> {};

/// Holds one message, on the stack as far as the message fits.
template <class T>
class Scratch {  // NOLINT(cppcoreguidelines-pro-type-member-init): the arena initialises `block_`
 public:
  using Message = Mapping<T>::Message;
  Message& message() { return *message_; }

 private:
  alignas(std::max_align_t) std::array<char, 4 * kKiB> block_;
  google::protobuf::Arena arena_{block_.data(), block_.size()};
  Message* message_ = google::protobuf::Arena::CreateMessage<Message>(&arena_);
};

/// Checks the version that precedes the message in `text`, and parses the message.
Result<void> parse(std::string_view text, google::protobuf::MessageLite& message) {
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(text.data()),
                                               static_cast<int>(text.size()));
  std::uint32_t required = 0;
  const bool has_version = input.ReadVarint32(&required);
  if (has_version && required > kProtocols.newest) {
    return needs_upgrade(
        fmt::format("a message requires protocol version {}, but its receiver supports {} to {}",
                    required, kProtocols.oldest, kProtocols.newest));
  }
  text.remove_prefix(static_cast<std::size_t>(input.CurrentPosition()));
  if (has_version && message.ParseFromArray(text.data(), static_cast<int>(text.size()))) return {};
  return fail(Code::corrupted, "cannot decode a message from another node");
}

}  // namespace codec

template <class T>
std::string encode(const T& value) {
  codec::Scratch<T> scratch;
  codec::Writer writer;
  codec::Mapping<T>::write(writer, value, scratch.message());
  static_assert(kProtocols.newest < 128, "the version must be a varint of one byte");
  std::string text(1, static_cast<char>(writer.required));
  scratch.message().AppendToString(&text);
  return text;
}

template <class T>
Result<T> decode(std::string_view text) {
  codec::Scratch<T> scratch;
  GODWIT_CHECK(codec::parse(text, scratch.message()));
  codec::Reader reader;
  T value{};
  codec::Mapping<T>::read(reader, scratch.message(), value);
  if (!reader.has_unknown_enum) return value;
  return needs_upgrade("unknown enum value in a " + scratch.message().GetTypeName());
}

// The requests and responses.
#define GODWIT_INSTANTIATE(T)            \
  template std::string encode(const T&); \
  template Result<T> decode(std::string_view)
GODWIT_INSTANTIATE(Counter);
GODWIT_INSTANTIATE(FeedAck);
GODWIT_INSTANTIATE(FeedRequest);
GODWIT_INSTANTIATE(Forwarded);
GODWIT_INSTANTIATE(GetRequest);
GODWIT_INSTANTIATE(Head);
GODWIT_INSTANTIATE(HistoryRequest);
GODWIT_INSTANTIATE(KeyRequest);
GODWIT_INSTANTIATE(ListOptions);
GODWIT_INSTANTIATE(MoveReport);
GODWIT_INSTANTIATE(Newest);
GODWIT_INSTANTIATE(NodeInfo);
GODWIT_INSTANTIATE(RemoteObjectInfo);
GODWIT_INSTANTIATE(ReplicaReport);
GODWIT_INSTANTIATE(ReportRequest);
GODWIT_INSTANTIATE(WriteResult);
GODWIT_INSTANTIATE(WriterRequest);
GODWIT_INSTANTIATE(catalog::FeedEntry);
GODWIT_INSTANTIATE(catalog::FeedPage);
GODWIT_INSTANTIATE(group::RecordChanges);
GODWIT_INSTANTIATE(primary::FeedProgress);
GODWIT_INSTANTIATE(primary::Heartbeat);
GODWIT_INSTANTIATE(primary::RequestEnvelope);
GODWIT_INSTANTIATE(replica::CutRequest);
GODWIT_INSTANTIATE(replica::LastCut);
GODWIT_INSTANTIATE(replica::Vote);
GODWIT_INSTANTIATE(transfer::Uploaded);
GODWIT_INSTANTIATE(std::vector<KeyRequest>);
GODWIT_INSTANTIATE(std::vector<ListEntry>);
GODWIT_INSTANTIATE(std::vector<SmallObject>);
GODWIT_INSTANTIATE(std::vector<PushResult>);
GODWIT_INSTANTIATE(std::vector<replica::Push>);

}  // namespace godwit::peers
