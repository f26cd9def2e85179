#include "peers/wire.h"

#include <algorithm>
#include <utility>

#include "base/packing.h"
#include "http/calls.h"

namespace godwit::peers {
namespace {

template <class T>
Result<T> whole(const Unpacker& packed, T value) {
  if (packed.whole()) return value;
  return fail(Code::corrupted, "a node has answered what is no answer");
}

void add(Packer& packer, const catalog::Clock& clock) {
  packer.add(std::uint64_t{clock.dots().size()});
  for (const catalog::Dot& dot : clock.dots()) {
    packer.add(dot.replica);
    packer.add(dot.counter);
  }
}

catalog::Clock clock_of(Unpacker& packed) {
  catalog::Clock clock;
  for (std::uint64_t left = packed.number(); left > 0 && !packed.is_broken(); --left) {
    const std::uint64_t replica = packed.number();
    clock.raise({.replica = replica, .counter = packed.number()});
  }
  return clock;
}

void add(Packer& packer, WallTime time) {
  packer.add(static_cast<std::uint64_t>(time.time_since_epoch().count()));
}

WallTime time_of(Unpacker& packed) {
  return WallTime(WallTime::duration(static_cast<WallTime::rep>(packed.number())));
}

void add(Packer& packer, const Metadata& metadata) {
  for (const std::string* const field :
       {&metadata.content_type, &metadata.cache_control, &metadata.content_disposition,
        &metadata.content_encoding, &metadata.content_language, &metadata.expires}) {
    packer.add(std::string_view(*field));
  }
  packer.add(metadata.user);
  packer.add(metadata.tags);
}

void add(Packer& packer, const replica::SelfReport& report) {
  packer.add(static_cast<std::uint64_t>(report.health));
  packer.add(std::string_view(report.last_error));
  packer.add(std::uint64_t{report.caught_up});
  packer.add(report.tasks);
  add(packer, report.lacks_since);
  packer.add(report.in_doubt);
  packer.add(report.replicated);
  packer.add(report.bytes);
  add(packer, report.counted_since);
}

replica::SelfReport report_of(Unpacker& packed) {
  constexpr auto kLast = static_cast<std::uint64_t>(Health::unhealthy);
  replica::SelfReport report;
  report.health = static_cast<Health>(std::min(packed.number(), kLast));
  report.last_error = packed.text();
  report.caught_up = packed.number() != 0;
  report.tasks = packed.number();
  report.lacks_since = time_of(packed);
  report.in_doubt = packed.number();
  report.replicated = packed.number();
  report.bytes = packed.number();
  report.counted_since = time_of(packed);
  return report;
}

Metadata metadata_of(Unpacker& packed) {
  Metadata metadata;
  for (std::string* const field :
       {&metadata.content_type, &metadata.cache_control, &metadata.content_disposition,
        &metadata.content_encoding, &metadata.content_language, &metadata.expires}) {
    *field = packed.text();
  }
  metadata.user = packed.pairs();
  metadata.tags = packed.pairs();
  return metadata;
}

/// Of an enum whose last value is `last`.
template <class E>
E choice_of(Unpacker& packed, E last) {
  return static_cast<E>(std::min(packed.number(), static_cast<std::uint64_t>(last)));
}

void add(Packer& packer, const std::optional<Version>& version) {
  packer.add(std::uint64_t{version.has_value()});
  if (!version) return;
  packer.add(version->epoch);
  packer.add(version->time.value);
  packer.add(version->region);
}

std::optional<Version> version_from(Unpacker& packed) {
  if (packed.number() == 0) return std::nullopt;
  return Version{.epoch = static_cast<std::uint32_t>(packed.number()),
                 .time = {packed.number()},
                 .region = packed.text()};
}

/// What topology::PrimaryRole uses of it.
void add(Packer& packer, const GroupState& state) {
  packer.add(state.epoch);
  packer.add(state.primary);
  add(packer, state.failovers.last);
  add(packer, state.failovers.day);
  packer.add(state.failovers.that_day);
  packer.add(std::uint64_t{state.failover_is_paused});
  packer.add(static_cast<std::uint64_t>(state.lease));
  packer.add(state.changes);
  packer.add(state.fenced.size());
  for (const std::string& each : state.fenced) packer.add(each);
}

GroupState state_of(Unpacker& packed) {
  GroupState state{.epoch = static_cast<std::uint32_t>(packed.number()),
                   .primary = packed.text(),
                   .failovers = {.last = time_of(packed),
                                 .day = time_of(packed),
                                 .that_day = static_cast<std::uint32_t>(packed.number())},
                   .failover_is_paused = packed.number() != 0,
                   .lease = static_cast<LeaseId>(packed.number()),
                   .changes = packed.number()};
  for (std::uint64_t left = packed.number(); left > 0 && !packed.is_broken(); --left) {
    state.fenced.insert(packed.text());
  }
  return state;
}

void add(Packer& packer, const WriteOptions& options) {
  add(packer, options.metadata);
  packer.add(std::uint64_t{options.expected.has_value()});
  if (options.expected) add(packer, options.expected->version);
  packer.add(std::uint64_t{options.mode.has_value()});
  if (options.mode) packer.add(static_cast<std::uint64_t>(*options.mode));
  packer.add(static_cast<std::uint64_t>(options.priority));
}

WriteOptions write_options_of(Unpacker& packed) {
  WriteOptions options{.metadata = metadata_of(packed)};
  if (packed.number() != 0) options.expected = Expected{version_from(packed)};
  if (packed.number() != 0) options.mode = choice_of(packed, Mode::async);
  options.priority = choice_of(packed, Priority::normal);
  return options;
}

void add(Packer& packer, const ReadOptions& options) {
  add(packer, options.at_least);
  packer.add(std::uint64_t{options.range.has_value()});
  if (!options.range) return;
  packer.add(options.range->offset);
  packer.add(options.range->size);
}

ReadOptions read_options_of(Unpacker& packed) {
  ReadOptions options{.preference = ReadPreference::primary, .at_least = version_from(packed)};
  if (packed.number() != 0) options.range = {.offset = packed.number(), .size = packed.number()};
  return options;
}

}  // namespace

std::string difference(const Settings& here, const Settings& there) {
  std::string text;
  for (const auto& [name, value] : here) {
    const auto other = there.find(name);
    if (other == there.end() || other->second == value) continue;
    text += (text.empty() ? "" : "; ") + name;
    text += " is '" + value + "' here, and '" + other->second + "' there";
  }
  return text;
}

std::string encode(const Known& known) {
  Packer packer;
  packer.add(kProtocol);
  packer.add(known.id);
  packer.add(known.last);
  packer.add(std::uint64_t{known.is_paused});
  packer.add(std::uint64_t{known.is_complete});
  packer.add(std::uint64_t{known.may_vote});
  packer.add(std::uint64_t{known.unrecorded});
  add(packer, known.clock);
  packer.add(std::string_view(known.node.store));
  packer.add(std::string_view(known.node.process));
  packer.add(known.node.settings);
  packer.add(std::uint64_t{known.duplicates.size()});
  for (const std::string& each : known.duplicates) packer.add(std::string_view(each));
  add(packer, known.report);
  return packer.take();
}

Result<Known> decode_known(std::string_view text) {
  Unpacker packed(text);
  if (packed.number() != kProtocol) {
    return fail(Error(Code::unsupported, "the node speaks another protocol")
                    .with_hint("run the same release of godwit on all nodes"));
  }
  Known known{.id = packed.number()};
  known.last = packed.number();
  known.is_paused = packed.number() != 0;
  known.is_complete = packed.number() != 0;
  known.may_vote = packed.number() != 0;
  known.unrecorded = packed.number();
  known.clock = clock_of(packed);
  known.node.store = packed.text();
  known.node.process = packed.text();
  known.node.settings = packed.pairs();
  for (std::uint64_t left = packed.number(); left > 0 && !packed.is_broken(); --left) {
    known.duplicates.insert(packed.text());
  }
  known.report = report_of(packed);
  return whole(packed, std::move(known));
}

std::string encode(const catalog::Page& page) {
  Packer packer;
  packer.add(page.end);
  packer.add(std::uint64_t{page.is_last});
  add(packer, page.clock);
  packer.add(std::uint64_t{page.offers.size()});
  for (const catalog::Offer& each : page.offers) {
    packer.add(std::string_view(each.key));
    const catalog::StoredObject shown{.size = each.stored.size, .etag = each.stored.etag};
    const catalog::Entry entry{.record = each.record, .position = each.position, .stored = shown};
    packer.add(std::string_view(catalog::encode(entry)));
  }
  return packer.take();
}

Result<catalog::Page> decode_page(std::string_view text) {
  Unpacker packed(text);
  catalog::Page page{.end = packed.number()};
  page.is_last = packed.number() != 0;
  page.clock = clock_of(packed);
  const std::uint64_t rows = packed.number();
  for (std::uint64_t i = 0; i < std::min(rows, kMostRows) && !packed.is_broken(); ++i) {
    std::string key = packed.text();
    GODWIT_TRY(catalog::Entry entry, catalog::decode_entry(packed.text()));
    page.offers.push_back({.key = std::move(key),
                           .record = std::move(entry.record),
                           .position = entry.position,
                           .stored = std::move(entry.stored)});
  }
  return whole(packed, std::move(page));
}

std::string encode(const replica::Vote& vote) {
  Packer packer;
  packer.add(std::string_view(catalog::encode(catalog::Entry{.record = vote.record})));
  packer.add(std::string_view(vote.missing));
  return packer.take();
}

Result<replica::Vote> decode_vote(std::string_view text) {
  Unpacker packed(text);
  GODWIT_TRY(catalog::Entry entry, catalog::decode_entry(packed.text()));
  replica::Vote vote{.record = std::move(entry.record), .missing = packed.text()};
  return whole(packed, std::move(vote));
}

std::string encode(const Taken& taken) {
  Packer packer;
  packer.add(std::string_view(taken.from));
  packer.add(std::string_view(encode(taken.known)));
  return packer.take();
}

Result<Taken> decode_taken(std::string_view text) {
  Unpacker packed(text);
  Taken taken{.from = packed.text(), .known = {}};
  GODWIT_TRY(taken.known, decode_page(packed.text()));
  if (taken.known.offers.size() != 1) return fail(Code::corrupted, "a node tells of no key");
  return whole(packed, std::move(taken));
}

std::string encode(const ObjectInfo& info) {
  Packer packer;
  packer.add(std::string_view(info.key));
  packer.add(info.size);
  packer.add(std::string_view(info.etag));
  add(packer, info.modified);
  add(packer, info.metadata);
  packer.add(std::uint64_t{info.parts.value_or(0)});
  packer.add(info.part_size.value_or(0));
  return packer.take();
}

Result<ObjectInfo> decode_info(std::string_view text) {
  Unpacker packed(text);
  ObjectInfo info{.key = packed.text()};
  info.size = packed.number();
  info.etag = packed.text();
  info.modified = time_of(packed);
  info.metadata = metadata_of(packed);
  const std::uint64_t parts = packed.number();
  if (parts > 0) info.parts = static_cast<std::uint32_t>(parts);
  const Bytes part_size = packed.number();
  if (part_size > 0) info.part_size = part_size;
  return whole(packed, std::move(info));
}

std::string encode(const Wanted& wanted) {
  Packer packer;
  packer.add(std::string_view(wanted.key));
  const ByteRange range = wanted.options.range.value_or(ByteRange());
  packer.add(range.offset);
  packer.add(range.size);
  packer.add(std::string_view(wanted.options.if_match));
  return packer.take();
}

Result<Wanted> decode_wanted(std::string_view text) {
  Unpacker packed(text);
  Wanted wanted{.key = packed.text(), .options = {}};
  const Bytes offset = packed.number();
  const Bytes size = packed.number();
  if (size > 0) wanted.options.range = ByteRange{.offset = offset, .size = size};
  wanted.options.if_match = packed.text();
  return whole(packed, std::move(wanted));
}

std::string encode(const topology::Heartbeat& heartbeat) {
  Packer packer;
  packer.add(heartbeat.store);
  add(packer, heartbeat.state);
  for (const bool flag :
       {heartbeat.store_answers, heartbeat.coordinator_answers, heartbeat.is_serving,
        heartbeat.follows, heartbeat.finds_primary_dead, heartbeat.is_stopping}) {
    packer.add(std::uint64_t{flag});
  }
  return packer.take();
}

Result<topology::Heartbeat> decode_heartbeat(std::string_view text) {
  Unpacker packed(text);
  topology::Heartbeat heartbeat{.store = packed.text(), .state = state_of(packed)};
  for (bool* const flag :
       {&heartbeat.store_answers, &heartbeat.coordinator_answers, &heartbeat.is_serving,
        &heartbeat.follows, &heartbeat.finds_primary_dead, &heartbeat.is_stopping}) {
    *flag = packed.number() != 0;
  }
  return whole(packed, std::move(heartbeat));
}

std::string encode(const Forwarded& forwarded) {
  Packer packer;
  add(packer, forwarded.state);
  packer.add(static_cast<std::uint64_t>(forwarded.timeout.count()));
  packer.add(forwarded.key);
  add(packer, forwarded.write);
  add(packer, forwarded.replaced);
  add(packer, forwarded.read);
  packer.add(forwarded.list.prefix);
  packer.add(forwarded.list.start_after);
  packer.add(forwarded.list.end_before);
  packer.add(std::uint64_t{forwarded.list.depth == Depth::all});
  packer.add(forwarded.list.page_size);
  packer.add(static_cast<std::uint64_t>(forwarded.move.kind));
  packer.add(forwarded.move.to);
  packer.add(std::uint64_t{forwarded.move.dry_run});
  packer.add(static_cast<std::uint64_t>(forwarded.move.patience.count()));
  return packer.take();
}

Result<Forwarded> decode_forwarded(std::string_view text) {
  Unpacker packed(text);
  Forwarded forwarded{.state = state_of(packed),
                      .timeout = Duration(packed.number()),
                      .key = packed.text(),
                      .write = write_options_of(packed),
                      .replaced = clock_of(packed),
                      .read = read_options_of(packed),
                      .list = {.prefix = packed.text(),
                               .start_after = packed.text(),
                               .end_before = packed.text(),
                               .depth = packed.number() != 0 ? Depth::all : Depth::level,
                               .page_size = packed.number()},
                      .move = {.kind = choice_of(packed, MoveKind::failover),
                               .to = packed.text(),
                               .dry_run = packed.number() != 0,
                               .patience = Duration(packed.number())}};
  return whole(packed, std::move(forwarded));
}

std::string encode(const WriteResult& result) {
  Packer packer;
  packer.add(result.error ? http::encode_error(*result.error) : "");
  if (result.error) packer.add(static_cast<std::uint64_t>(result.error->outcome()));
  add(packer, std::optional(result.receipt.version));
  packer.add(result.receipt.etag);
  packer.add(result.receipt.targets.size());
  for (const TargetAck& each : result.receipt.targets) {
    packer.add(each.target);
    packer.add(static_cast<std::uint64_t>(each.ack));
  }
  return packer.take();
}

Result<WriteResult> decode_result(std::string_view text) {
  Unpacker packed(text);
  WriteResult result;
  if (const std::string error = packed.text(); !error.empty()) {
    result.error = http::decode_error(error).with(choice_of(packed, Outcome::unknown));
  }
  result.receipt = {.version = version_from(packed).value_or(Version()), .etag = packed.text()};
  for (std::uint64_t left = packed.number(); left > 0 && !packed.is_broken(); --left) {
    result.receipt.targets.push_back({packed.text(), choice_of(packed, Ack::excluded)});
  }
  return whole(packed, std::move(result));
}

std::string encode(const Head& head) {
  Packer packer;
  packer.add(encode(head.info));
  add(packer, std::optional(head.version));
  packer.add(head.from);
  return packer.take();
}

Result<Head> decode_head(std::string_view text) {
  Unpacker packed(text);
  GODWIT_TRY(ObjectInfo info, decode_info(packed.text()));
  Head head{std::move(info), version_from(packed).value_or(Version()), packed.text()};
  return whole(packed, std::move(head));
}

std::string encode(const std::vector<ListEntry>& entries) {
  Packer packer;
  packer.add(entries.size());
  for (const ListEntry& each : entries) {
    packer.add(each.key);
    packer.add(each.size);
    packer.add(each.etag);
    add(packer, each.modified);
    packer.add(std::uint64_t{each.is_prefix});
  }
  return packer.take();
}

Result<std::vector<ListEntry>> decode_entries(std::string_view text) {
  Unpacker packed(text);
  std::vector<ListEntry> entries;
  for (std::uint64_t left = packed.number(); left > 0 && !packed.is_broken(); --left) {
    entries.push_back({.key = packed.text(),
                       .size = packed.number(),
                       .etag = packed.text(),
                       .modified = time_of(packed),
                       .is_prefix = packed.number() != 0});
  }
  return whole(packed, std::move(entries));
}

std::string encode(const MoveReport& move) {
  Packer packer;
  packer.add(move.from);
  packer.add(move.to);
  packer.add(move.epoch);
  packer.add(static_cast<std::uint64_t>(move.kind));
  packer.add(move.lacking);
  packer.add(move.backfilled);
  packer.add(std::uint64_t{move.exact});
  packer.add(move.at_risk.size());
  for (const WriteAtRisk& each : move.at_risk) {
    packer.add(each.key);
    add(packer, std::optional(each.version));
    packer.add(std::uint64_t{each.removal});
  }
  return packer.take();
}

Result<MoveReport> decode_move(std::string_view text) {
  Unpacker packed(text);
  MoveReport move{.from = packed.text(),
                  .to = packed.text(),
                  .epoch = static_cast<std::uint32_t>(packed.number()),
                  .kind = choice_of(packed, MoveKind::failover),
                  .lacking = packed.number(),
                  .backfilled = packed.number(),
                  .exact = packed.number() != 0};
  for (std::uint64_t left = packed.number(); left > 0 && !packed.is_broken(); --left) {
    move.at_risk.push_back(
        {packed.text(), version_from(packed).value_or(Version()), packed.number() != 0});
  }
  return whole(packed, std::move(move));
}

}  // namespace godwit::peers
