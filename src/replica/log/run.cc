#include "replica/log/run.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/assert.h"
#include "store/objects.h"

namespace godwit::log {
namespace {

constexpr std::size_t kMaxSegmentsInFlight = 4;
constexpr std::size_t kMaxQueuedSegments = 16;
constexpr Duration kRepeatPause = std::chrono::milliseconds(500);
constexpr Duration kLinger = std::chrono::milliseconds(5);
/// Lets most bodies arrive before their entry is sent, which saves a segment with a note.
constexpr Duration kLazyLinger = std::chrono::milliseconds(250);
constexpr Duration kLazyInterval = std::chrono::seconds(1);
constexpr Duration kFullCheckInterval = std::chrono::minutes(5);
constexpr Bytes kFieldOverhead = 16;

Bytes size_of(std::span<const InlineBody> bodies) {
  Bytes size = 0;
  for (const InlineBody& body : bodies) size += body.id.size() + body.bytes.size() + kFieldOverhead;
  return size;
}

Error displaced() {
  return Error(Code::precondition_failed, "another process has opened the store for writing")
      .with_hint("let only one process write, and connect the others to it");
}

Duration check_lifetime(Fencing fencing) {
  if (fencing == Fencing::revocations) return {};
  return fencing == Fencing::seals ? kSealCheckLifetime : kClaimCheckLifetime;
}

struct Fenced {
  RunId id;
  Tail tail;
};

/// Takes the name after the log's end.
Task<Fenced> seal(const Context& context, LogObjects& objects, LogReader& reader) {
  constexpr int kMaxAttempts = 10;
  for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
    GODWIT_CO_TRY(Tail tail, co_await reader.read(context));
    const RunId id{tail.end.run.generation + 1, context.world().random()};
    format::Segment seal;
    *seal.mutable_place() = to_message(tail.end.next());
    *seal.mutable_successor() = to_message({id, 1});
    GODWIT_CO_TRY(const bool is_sealed,
                  co_await objects.create(context, tail.end.next(), encode_segment(seal)));
    if (!is_sealed) continue;
    // The name may have been free only because its segment was collected.
    const std::string checkpoint = manifest_key(from_message(tail.checkpoint.place()));
    GODWIT_CO_TRY(const bool is_current, co_await objects.exists(context, checkpoint));
    if (is_current) co_return Fenced{id, std::move(tail)};
  }
  co_return fail(displaced());
}

/// Writes the claim of the run `id`, and revokes the earlier claims if the store's fencing says so.
Task<void> announce(const Context& context, LogObjects& objects, RunId id) {
  GODWIT_CO_CHECK(co_await objects.create(context, {id, 0}, {}));
  if (objects.fencing() != Fencing::revocations) co_return Result<void>();
  GODWIT_CO_TRY(const auto listed, co_await objects.list(context, kSegmentKeys));
  std::vector<std::string> claims;
  for (const ListedObject& object : listed) {
    if (object.place.number == 0 && object.place.run < id) claims.push_back(object.key);
  }
  co_return co_await objects.remove(context, claims);
}

/// Appends the segment `place` again, because a file shows an append before that is durable, and
/// even after its sync has failed.
Task<void> repeat_append(const Context& context, LogObjects& objects, Place place) {
  GODWIT_CO_TRY(const Place holder, co_await objects.find_holder(context, place));
  if (holder == place || !objects.store().capabilities().appends) co_return Result<void>();
  GODWIT_CO_TRY(const std::string file,
                co_await objects.read(context, segment_key(holder), kMaxSegmentSize));
  GODWIT_CO_TRY(const auto segments, decode_segments(file, holder));
  const auto found = std::ranges::find(segments, place, &StoredSegment::place);
  // The checkpoint covers a segment that the reader has not seen.
  if (found == segments.end()) co_return Result<void>();
  const auto offset = static_cast<Bytes>(found->frame.data() - file.data());
  co_return co_await objects.append(context, holder, offset, found->frame);
}

/// Announces a run above all others, and reads the log once no other process can acknowledge.
Task<Fenced> claim(const Context& context, LogObjects& objects, LogReader& reader) {
  GODWIT_CO_TRY(Tail tail, co_await reader.read(context));
  const RunId highest = tail.later_claims.empty() ? tail.end.run : tail.later_claims.back();
  const RunId id{highest.generation + 1, context.world().random()};
  GODWIT_CO_CHECK(co_await announce(context, objects, id));
  GODWIT_CO_TRY(tail, co_await reader.read(context));
  const bool is_contested = !tail.is_closed() || tail.later_claims != std::vector{id};
  if (is_contested && objects.fencing() == Fencing::claims) {
    GODWIT_CO_CHECK(co_await context.sleep(kHandoverTime));
    GODWIT_CO_TRY(tail, co_await reader.read(context));
  }
  if (tail.later_claims.empty() || tail.later_claims.back() != id) co_return fail(displaced());
  GODWIT_CO_CHECK(co_await repeat_append(context, objects, tail.end));
  co_return Fenced{id, std::move(tail)};
}

}  // namespace

Task<Run::Opened> Run::open(const Context& context, const Context& background, LogObjects& objects,
                            RowLoader& loader) {
  LogReader reader(objects, loader);
  const MonoTime begun = context.world().mono_now();
  Task<Fenced> fencing = objects.fencing() == Fencing::seals ? seal(context, objects, reader)
                                                             : claim(context, objects, reader);
  GODWIT_CO_TRY(Fenced fenced, co_await std::move(fencing));
  std::unique_ptr<Run> run(new Run(background, objects, fenced.id, fenced.tail, begun));
  // Only a first segment fixes the previous run's end, and shows that the log is no longer closed.
  if (objects.fencing() != Fencing::seals) GODWIT_CO_CHECK(co_await run->begin(context));
  co_return Opened{std::move(run), std::move(fenced.tail)};
}

Task<std::unique_ptr<Run>> Run::begin_anew(const Context& context, const Context& background,
                                           LogObjects& objects, RunId last_known) {
  const MonoTime begun = context.world().mono_now();
  for (const std::string_view folder : {kCheckpointKeys, kSegmentKeys}) {
    GODWIT_CO_TRY(const auto listed, co_await objects.list(context, folder));
    if (!listed.empty()) last_known = std::max(last_known, listed.back().place.run);
  }
  // A seal can name the following generation.
  const RunId id{last_known.generation + 2, context.world().random()};
  if (objects.fencing() != Fencing::seals) GODWIT_CO_CHECK(co_await announce(context, objects, id));
  std::unique_ptr<Run> run(new Run(background, objects, id, Tail(), begun));
  GODWIT_CO_CHECK(co_await run->begin(context));
  co_return run;
}

/// Writes the first segment. After an error, the run may be destroyed.
Task<void> Run::begin(const Context& context) {
  const Result<void> begun = co_await append_empty_segment(context);
  if (!begun) closing_.cancel();
  co_await appends_.join();
  co_return begun;
}

Run::Run(const Context& background, LogObjects& objects, RunId id, const Tail& tail,
         MonoTime checked_at)
    : abort_(background.cancel()),
      background_(background.with_cancel(abort_.token())),
      objects_(objects),
      id_(id),
      predecessor_(tail.end),
      checkpoint_(from_message(tail.checkpoint.place())),
      last_attempt_{id, 0},
      last_listed_{id, 0},
      checked_at_(checked_at),
      appends_(background.world().executor()) {}

const Error* Run::fault() const {
  if (error_) return &*error_;
  return !batches_.empty() && batches_.front().failure ? &*batches_.front().failure : nullptr;
}

MonoTime Run::busy_since() const {
  const bool is_idle = batches_.empty() || batches_.front().progress == Progress::queued;
  return is_idle ? kNoDeadline : batches_.front().sent_at;
}

MonoTime Run::overdue_at(Duration patience) const {
  constexpr Bytes kMinBytesPerSecond = 128 * kKiB;
  if (busy_since() == kNoDeadline) return kNoDeadline;
  for (const Batch& batch : batches_) {
    if (batch.progress == Progress::sent)
      patience += Duration(std::chrono::seconds(1)) * batch.size / kMinBytesPerSecond;
  }
  return busy_since() + patience;
}

void Run::notify() {
  progress_.notify_all();
  observer_();
}

void Run::set_lazy(bool is_lazy) {
  if (std::exchange(is_lazy_, is_lazy && !objects_.has_files()) && !is_lazy_) send_at_once();
}

void Run::send_at_once() {
  for (Batch& batch : batches_) batch.due = {};
  send_batches();
}

Result<void> Run::admit() const {
  if (const Error* const error = fault()) return fail(Error(*error).with(Outcome::not_applied));
  if (batches_.size() < kMaxQueuedSegments) return {};
  return fail(Error(Code::throttled, "the store is too slow for the log")
                  .with(Outcome::not_applied)
                  .with(Retry::later));
}

Result<Place> Run::add(format::Entry entry, std::span<const InlineBody> bodies) {
  GODWIT_TRY(Batch* const batch,
             batch_with_room(entry.ByteSizeLong() + kFieldOverhead + size_of(bodies)));
  *batch->segment.add_entries() = std::move(entry);
  return add_bodies(*batch, bodies);
}

Result<Place> Run::add(const format::Notes& notes, std::span<const InlineBody> bodies) {
  GODWIT_TRY(Batch* const batch, batch_with_room(notes.ByteSizeLong() + size_of(bodies)));
  batch->segment.mutable_notes()->MergeFrom(notes);
  return add_bodies(*batch, bodies);
}

Place Run::add_bodies(Batch& batch, std::span<const InlineBody> bodies) {
  for (const InlineBody& body : bodies) {
    format::InlineBody& listed = *batch.segment.add_inline_bodies();
    listed.set_id(body.id);
    listed.set_size(body.bytes.size());
    batch.inline_bodies += body.bytes;
  }
  const Place place = from_message(batch.segment.place());
  send_batches();
  return place;
}

Result<Run::Batch*> Run::batch_with_room(Bytes size) {
  if (error_) return fail(Error(*error_).with(Outcome::not_applied));
  if (size > kMaxSegmentContent) {
    return fail(Code::limit_exceeded,
                fmt::format("a log entry has {}, but the limit is {}", format_bytes(size),
                            format_bytes(kMaxSegmentContent)));
  }
  if (batches_.empty() || batches_.back().progress != Progress::queued ||
      batches_.back().size + size > kMaxSegmentContent) {
    format::Segment& segment = batches_.emplace_back().segment;
    *segment.mutable_place() = to_message({id_, durable_ + batches_.size()});
    const MonoTime now = background_.world().mono_now();
    MonoTime& due = batches_.back().due;
    if (batches_.size() > 1 && !objects_.has_files()) due = now + kLinger;
    if (is_lazy_) due = std::max(now + kLazyLinger, last_sent_at_ + kLazyInterval);
    if (due > now) appends_.spawn(send_at(due));
    if (segment.place().number() == 1) *segment.mutable_predecessor() = to_message(predecessor_);
  }
  batches_.back().size += size;
  return &batches_.back();
}

/// Sends each batch that is full or has lingered. A lone writer's batch lingers only in a lazy run.
void Run::send_batches() {
  const MonoTime now = background_.world().mono_now();
  const std::size_t in_flight = objects_.has_files() ? 1 : kMaxSegmentsInFlight;
  for (std::size_t i = 0; i < std::min(batches_.size(), in_flight) && !error_; ++i) {
    Batch& batch = batches_[i];
    const bool is_full = i + 1 < batches_.size();
    if (batch.progress != Progress::queued || (!is_full && now < batch.due)) continue;
    batch.progress = Progress::sent;
    last_sent_at_ = now;
    appends_.spawn(append(batch));
  }
}

asio::awaitable<void> Run::send_at(MonoTime due) {
  const Result<void> slept = co_await background_.world().sleep_until(due, closing_.token());
  slept ? send_batches() : send_at_once();
}

asio::awaitable<void> Run::append(Batch& batch) {
  batch.sent_at = background_.world().mono_now();
  batch.segment.set_last_durable(durable_);
  const Place place = from_message(batch.segment.place());
  const std::string bytes =
      encode_segment(std::move(batch.segment), std::exchange(batch.inline_bodies, {}));
  for (Result<void> sent; !(sent = co_await send(batch, place, bytes));) {
    batch.failure = sent.error();
    notify();
    if (error_) co_return end_with(std::move(sent).error());
    if (!co_await background_.with_cancel(closing_.token()).sleep(kRepeatPause))
      co_return end_with(std::move(sent).error());
  }
  batch.progress = Progress::written;
  for (; !batches_.empty() && batches_.front().progress == Progress::written; ++durable_) {
    // A seal would have taken the name of this segment or an earlier one.
    if (objects_.fencing() == Fencing::seals)
      checked_at_ = std::max(checked_at_, batches_.front().sent_at);
    last_written_ = batches_.front().written;
    batches_.pop_front();
  }
  notify();
  send_batches();
}

/// A new file follows each checkpoint, so that the collector can delete all older segments.
bool Run::fits_last_file(Bytes size) const {
  return objects_.has_files() && objects_.store().capabilities().appends &&
         last_written_.holder > last_attempt_ && last_written_.size + size <= kMaxSegmentSize;
}

/// Writes the segment of `batch`, unless an earlier attempt has, and then checks the tenure.
Task<void> Run::send(Batch& batch, const Place& place, std::string_view bytes) {
  if (!batch.failure && fits_last_file(bytes.size())) {
    const auto [holder, size] = last_written_;
    const Result<void> appended = co_await objects_.append(background_, holder, size, bytes);
    if (appended) batch.written = {holder, size + bytes.size()};
    has_lost_file_ |= !appended && (appended.error().code() == Code::not_found ||
                                    appended.error().code() == Code::precondition_failed);
  }
  // After a failed append, the segment begins a new file.
  if (batch.written.size == 0) {
    GODWIT_CO_TRY(const bool is_own, co_await objects_.create(background_, place, bytes));
    if (!is_own) end_with(displaced());
    if (!is_own) co_return fail(*error_);
    batch.written = {place, bytes.size()};
  }
  co_return co_await confirm_tenure(background_);
}

/// Checks for a newer run, unless the last check is recent.
Task<void> Run::confirm_tenure(const Context& context) {
  const MonoTime now = background_.world().mono_now();
  if (now - checked_at_ < check_lifetime(objects_.fencing())) co_return Result<void>();
  GODWIT_CO_TRY(const bool is_proven, co_await has_witness(context));
  if (!is_proven) GODWIT_CO_CHECK(co_await look_for_newer_run(context));
  if (objects_.fencing() != Fencing::seals) checked_at_ = std::max(checked_at_, now);
  co_return error_ ? fail(*error_) : Result<void>();
}

/// Returns true if the store has an object that a successor would have deleted, which is cheaper to
/// find than a newer run.
Task<bool> Run::has_witness(const Context& context) {
  // A successor writes a segment, then deletes this checkpoint, and only then its seal.
  if (objects_.fencing() == Fencing::seals)
    co_return co_await objects_.exists(context, manifest_key(checkpoint_));
  // A late request could write a revoked claim again.
  if (objects_.fencing() == Fencing::claims || !objects_.store().capabilities().no_late_writes)
    co_return false;
  // An NFS client may serve a HEAD from the cache, but asks the server to open a file.
  const auto own_claim = co_await objects_.read(context, segment_key({id_, 0}), 0);
  if (!own_claim && !is_unusable(own_claim.error())) co_return fail(own_claim.error());
  co_return own_claim.has_value();
}

Task<void> Run::look_for_newer_run(const Context& context) {
  const Place after_own_run{id_, std::numeric_limits<std::uint64_t>::max()};
  GODWIT_CO_TRY(const auto newer, co_await objects_.list(context, kSegmentKeys, after_own_run));
  if (!newer.empty()) end_with(displaced());
  co_return error_ ? fail(*error_) : Result<void>();
}

/// Looks for the segments that the checks have skipped. A snapshot from between two checks lacks
/// only some of those.
Task<bool> Run::has_no_gap(const Context& context) {
  const Place known = std::max(last_listed_, checkpoint_);
  const Place last = last_skipped_;
  if (last <= known) co_return true;
  GODWIT_CO_TRY(const auto listed, co_await objects_.list(context, kSegmentKeys, known.next()));
  if (!has_segments(listed, known, last)) co_return false;
  last_listed_ = last;
  co_return true;
}

// Any segment after the checkpoint reveals an emptied store, and the one from the previous check
// reveals most restores. A service bills each request, so a routine check skips what these imply.
Task<bool> Run::is_intact(const Context& context, Check check) {
  GODWIT_CO_CHECK(co_await check_tenure(context));
  const MonoTime now = context.world().mono_now();
  const Place checkpoint = checkpoint_;
  const std::array extents{last_seen_, last_written_};
  const bool is_brief = check == Check::routine && !objects_.has_files() &&
                        extents[0].holder > checkpoint && now < next_full_check_;
  const bool is_writing = now - last_sent_at_ < kInstallCheckLifetime;
  if (!objects_.has_files() && extents[1].holder.number > extents[0].holder.number + 1)
    last_skipped_ = {id_, extents[1].holder.number - 1};
  bool exists = true;
  if (!is_brief) {
    GODWIT_CO_TRY(exists, co_await objects_.exists(context, manifest_key(checkpoint)));
    if (exists && (check == Check::full || (check == Check::routine && now >= next_full_check_))) {
      GODWIT_CO_TRY(exists, co_await has_no_gap(context));
    }
    next_full_check_ = exists ? now + kFullCheckInterval : now;
  }
  const bool needs_last = extents[0] != extents[1] && !(is_brief && is_writing);
  for (const Extent& extent : std::span(extents).first(needs_last ? 2 : 1)) {
    if (!exists || extent.size == 0 || extent.holder <= checkpoint) continue;
    const std::string key = segment_key(extent.holder);
    GODWIT_CO_TRY(const auto object, co_await head_if_exists(context, objects_.store(), key));
    exists = object && object->size >= extent.size;
  }
  if (!has_lost_file_ && (exists || checkpoint != checkpoint_)) {
    last_seen_ = extents.back();
    co_return true;
  }
  GODWIT_CO_CHECK(co_await look_for_newer_run(context));
  has_lost_file_ = false;
  co_return false;
}

Task<void> Run::check_tenure(const Context& context) {
  while (!error_) {
    const MonoTime now = context.world().mono_now();
    if (now - checked_at_ < kInstallCheckLifetime) co_return Result<void>();
    const Place next = durable().next();
    if (objects_.fencing() != Fencing::seals) {
      GODWIT_CO_CHECK(co_await confirm_tenure(context));
    } else if (!batches_.empty()) {
      GODWIT_CO_CHECK(co_await wait(context, next));
    } else {
      GODWIT_CO_TRY(const bool is_taken, co_await objects_.exists(context, segment_key(next)));
      GODWIT_CO_CHECK(co_await confirm_tenure(context));
      if (!is_taken) checked_at_ = std::max(checked_at_, now);
      if (is_taken && batches_.empty() && durable().next() == next) end_with(displaced());
    }
  }
  co_return fail(Error(*error_).with(Outcome::not_applied));
}

void Run::end_with(Error error) {
  if (!error_) error_ = std::move(error).with(Outcome::unknown);
  notify();
}

Task<void> Run::wait(const Context& context, Place place) {
  GODWIT_ASSERT(place.run == id_ && place.number <= durable_ + batches_.size());
  auto waited = co_await progress_.wait_until(
      context, [&] { return durable_ >= place.number || fault() != nullptr; });
  if (durable_ >= place.number) co_return Result<void>();
  Error error = !waited ? std::move(waited).error() : *fault();
  co_return fail(std::move(error).with(Outcome::unknown));
}

Task<void> Run::append_empty_segment(const Context& context) {
  GODWIT_CO_TRY(const Place empty, add(format::Notes()));
  co_return co_await wait(context, empty);
}

Task<void> Run::begin_checkpoint(const Context& context, format::Manifest& manifest) {
  if (error_) co_return fail(*error_);
  // A late request of an earlier attempt must not hit this checkpoint, so each needs a new segment.
  if (durable() == last_attempt_) GODWIT_CO_CHECK(co_await append_empty_segment(context));
  const Place place = last_attempt_ = durable();
  *manifest.mutable_place() = to_message(place);
  // A later segment may never become part of the log.
  GODWIT_ASSERT(manifest.replay_from().number() > 0);
  if (from_message(manifest.replay_from()) > place.next())
    *manifest.mutable_replay_from() = to_message(place.next());
  co_return Result<void>();
}

Task<void> Run::end_checkpoint(const Context& context, format::Manifest& manifest) {
  const Place place = from_message(manifest.place());
  GODWIT_ASSERT(place == last_attempt_);
  *manifest.mutable_log_end() = to_message(durable());
  GODWIT_CO_CHECK(co_await write_manifest(context, objects_, manifest));
  // The new checkpoint proves nothing about the tenure, so the check is for the previous one.
  GODWIT_CO_CHECK(co_await confirm_tenure(context));
  checkpoint_ = place;
  co_return Result<void>();
}

asio::awaitable<void> Run::abort_soon() {
  if (co_await background_.sleep(std::chrono::seconds(10))) abort_.cancel();
}

Task<void> Run::close(WallTime late_until) {
  TaskGroup timer(background_.world().executor());
  timer.spawn(abort_soon());
  set_lazy(false);
  closing_.cancel();
  // Earlier segments must not be in flight when the last one says that the run has ended.
  co_await appends_.join();
  auto last = batch_with_room(0);
  if (last) {
    (*last)->segment.set_is_last(true);
    (*last)->segment.set_late_until(late_until.time_since_epoch().count());
    send_batches();
  }
  co_await appends_.join();
  abort_.cancel();
  co_await timer.join();
  Result<void> result = error_ ? Result<void>(fail(*error_)) : Result<void>();
  end_with(Error(Code::precondition_failed, "the log is closed"));
  co_return result;
}

}  // namespace godwit::log
