#include "replication/writer.h"

#include <algorithm>
#include <map>
#include <utility>

#include "replication/large_put.h"
#include "replication/payload.h"
#include "replication/tenure.h"
#include "replication/versioned.h"

namespace godwit::replication {
namespace {

/// How often an unsettled write is looked at.
constexpr Duration kFirstLook = std::chrono::milliseconds(500);
/// How many of them are looked at side by side.
constexpr std::size_t kMostLooks = 32;

/// Who must acknowledge a write, until when each is waited for, and how many of them.
struct Quorum {
  std::map<std::string, MonoTime> targets;
  std::size_t enough = 0;
  std::size_t awaited = 0;  ///< fewer, where the group may degrade and too few are in reach
};

Quorum quorum_of(const Engine& engine, Mode mode) {
  Quorum quorum;
  if (mode == Mode::async) return quorum;
  const bool may_degrade = engine.config.on_insufficient_acks == OnInsufficientAcks::degrade;
  const MonoTime now = engine.world.mono_now();
  std::size_t in_reach = 0;
  for (const auto& [name, target] : engine.targets) {
    const bool counts = mode == Mode::sync || target->config.role == Role::candidate;
    const bool excluded = target->state == State::paused || target->state == State::removed;
    if (!counts || excluded) continue;
    // One that is down, or has not caught up since, would hold up every write for nothing.
    const bool is_awaited = !may_degrade || target->state == State::active;
    quorum.targets[name] = is_awaited ? now + target->config.sync_timeout : now;
    if (is_awaited) ++in_reach;
  }
  quorum.enough = mode == Mode::sync ? quorum.targets.size() : engine.config.min_sync_replicas;
  quorum.awaited = may_degrade ? std::min(quorum.enough, in_reach) : quorum.enough;
  return quorum;
}

Result<void> check_current(const Engine& engine, const LargePut& large) {
  if (large.is_current()) return {};
  engine.world.mark("the primary moves during a large put");
  return fail(Error(Code::unavailable, "the primary moved while the body came in")
                  .with(Outcome::not_applied)
                  .with_hint("send it again"));
}

/// Failure: invalid_argument when a small body is not of the size that was announced.
Task<void> check_size(const Incoming& incoming, Bytes size) {
  if (!incoming.size) co_return Result<void>();
  std::byte more{};
  GODWIT_CO_TRY(const std::size_t rest, co_await incoming.body->read({&more, 1}));
  if (size == *incoming.size && rest == 0) co_return Result<void>();
  const std::string has = rest == 0 ? std::to_string(size) : "more than " + std::to_string(size);
  co_return fail(Code::invalid_argument, "the body has " + has + " bytes, " +
                                             std::to_string(*incoming.size) + " were announced");
}

}  // namespace

/// One write under way.
struct Writer::Pending {
  const std::string& key;
  const WriteOptions& options;
  bool at_gate = true;                        ///< waits while the gate is closed
  const Outrun* outrun = nullptr;             ///< of a replacement
  std::shared_ptr<const std::string> body{};  ///< of a small put
  LargePut* large = nullptr;                  ///< of another one; neither: a removal
  Receipt receipt{};
  std::optional<Acks::Waiter> waiter{};

  [[nodiscard]] bool puts() const { return body != nullptr || large != nullptr; }
  [[nodiscard]] Bytes size() const {
    if (large != nullptr) return large->size();
    return body ? body->size() : 0;
  }
};

Task<Receipt> Writer::put(const Context& context, const std::string& key, const Incoming& incoming,
                          const WriteOptions& options) {
  GODWIT_CO_CHECK(check_user_key(key));
  Pending write{.key = key, .options = options};
  GODWIT_CO_CHECK(co_await put_body(context, write, incoming));
  co_return co_await acknowledge(context, write);
}

Task<Receipt> Writer::remove(const Context& context, const std::string& key,
                             const WriteOptions& options) {
  GODWIT_CO_CHECK(check_user_key(key));
  Pending write{.key = key, .options = options};
  GODWIT_CO_CHECK(co_await admit(context, write));
  co_return co_await acknowledge(context, write);
}

Task<void> Writer::replace(const Context& context, const std::string& key, Upload upload,
                           const WriteOptions& options, const Outrun& outrun) {
  Pending write{.key = key, .options = options, .at_gate = false, .outrun = &outrun};
  const Incoming incoming{.body = upload.body, .size = upload.size};
  co_return co_await put_body(context, write, incoming);
}

Task<void> Writer::put_body(const Context& context, Pending& write, const Incoming& incoming) {
  const Bytes part_size = engine_.config.part_size;
  // Of one that is known to be large nothing is read here.
  const Bytes most = incoming.size.value_or(part_size);
  const Bytes least = most > part_size ? 0 : most;
  std::string begun;
  GODWIT_CO_TRY(begun, co_await read_up_to(*incoming.body, std::move(begun), least));
  const bool large = incoming.size ? most > part_size : begun.size() == part_size;
  if (large) co_return co_await put_large(context, write, incoming, std::move(begun));
  GODWIT_CO_CHECK(co_await check_size(incoming, begun.size()));
  write.body = std::make_shared<const std::string>(std::move(begun));
  co_return co_await admit(context, write);
}

Task<void> Writer::put_large(const Context& context, Pending& write, const Incoming& incoming,
                             std::string begun) {
  constexpr Duration kLook = std::chrono::milliseconds(20);
  if (engine_.primary->multipart() == nullptr) {
    co_return fail(Code::unsupported, "the primary takes no uploads in parts, nor a body over " +
                                          format_bytes(engine_.config.part_size));
  }
  GODWIT_CO_CHECK(co_await check_expected(context, write));
  while (engine_.open_puts.count() >= LargePut::kMost) {
    GODWIT_CO_CHECK(co_await context.sleep(kLook));
  }
  if (write.at_gate) {
    GODWIT_CO_CHECK(co_await engine_.gate.enter(context));
  }
  const CancelScope scope(context, engine_.writes.token());
  LargePut large(engine_, scope.context(), write.key, write.options.metadata,
                 write.options.mode.value_or(engine_.config.mode));
  write.large = &large;
  write.receipt.version = large.version();
  write.waiter.emplace(engine_.acks, write.key, large.version());
  auto done = co_await large.receive(incoming, std::move(begun));
  if (!done) {
    note_refusal(done.error(), engine_.config.primary);
    Error error = std::move(done).error().with(Outcome::not_applied);
    done = fail(engine_.as_told(context, std::move(error)));
  } else {
    done = co_await admit(context, write);
  }
  if (!done) {
    co_await large.abandon(done.error().outcome());
  } else if (write.receipt.superseded) {
    co_await large.abandon(Outcome::not_applied);
  }
  write.large = nullptr;
  co_return done;
}

/// Through the gate, into journal and primary. What a primary that is lost has not taken goes to
/// the next one, so that its caller sees no error but a longer write; a large body cannot be read
/// again.
Task<void> Writer::admit(const Context& context, Pending& write) {
  if (!write.at_gate) co_return co_await apply(context, write);
  const FailoverConfig& failover = engine_.config.failover;
  const Duration patience = failover.automatic ? 2 * failover.detection_window : Duration::zero();
  const MonoTime begun = engine_.world.mono_now();
  const MonoTime enough = begun + patience;
  while (true) {
    const std::uint32_t epoch = engine_.epoch;
    Result<void> applied;
    {
      GODWIT_CO_TRY(const auto pass, co_await engine_.gate.enter(context));
      applied = co_await apply_until_given_up(context, write);
    }
    if (applied) co_return applied;
    const Error& error = applied.error();
    const bool may_go_on = write.large == nullptr && error.retry() == Retry::later &&
                           error.outcome() == Outcome::not_applied &&
                           check_takes_marker(engine_, begun);
    if (!may_go_on || !co_await may_be_taken_now(context, epoch, enough)) co_return applied;
    engine_.world.mark("a write that the primary did not take is tried again");
  }
}

/// It ends when its caller no longer wants it, or when the primary is given up.
Task<void> Writer::apply_until_given_up(const Context& context, Pending& write) {
  const CancelScope scope(context, engine_.writes.token());
  auto applied = co_await apply(scope.context(), write);
  if (applied) co_return applied;
  const Result<void> serves = engine_.tenure.check();
  if (serves) co_return fail(engine_.as_told(context, std::move(applied).error()));
  co_return fail(Error(serves.error()).with(applied.error().outcome()));
}

/// After the primary of `epoch` has failed: true once it answers, or another one takes its place.
/// False when that takes longer than until `enough`.
asio::awaitable<bool> Writer::may_be_taken_now(const Context& context, std::uint32_t epoch,
                                               MonoTime enough) const {
  const MonoTime failed = engine_.world.mono_now();
  const auto is_given_up = [this, epoch] {
    return engine_.epoch != epoch || engine_.writes.token().cancelled();
  };
  while (!is_given_up()) {
    if (engine_.primary_answered > failed) co_return true;
    if (engine_.world.mono_now() >= enough || !co_await context.sleep(kFirstLook)) co_return false;
  }
  co_return true;
}

/// Under the key's lock.
Task<void> Writer::apply(const Context& context, Pending& write) {
  const std::string& key = write.key;
  GODWIT_CO_TRY(const auto held, co_await engine_.locks.acquire(context, key));
  // Each may take long, and the other be no longer so.
  do {
    GODWIT_CO_CHECK(co_await ensure_tenure(context, engine_));
    // A replacement has no deadline of its own, and must not hold the lock for that long.
    if (write.outrun == nullptr) GODWIT_CO_CHECK(co_await wait_until_settled(context, write));
  } while (!engine_.tenure.holds(engine_.world.mono_now()));
  GODWIT_CO_CHECK(co_await check_expected(context, write));
  if (write.large == nullptr) {
    write.receipt.version = engine_.next_version();
    write.waiter.emplace(engine_.acks, key, write.receipt.version);
  } else {
    GODWIT_CO_CHECK(check_current(engine_, *write.large));
    write.receipt.superseded = write.large->superseded();
    if (write.receipt.superseded) {
      engine_.world.mark("a large put is superseded");
      co_return Result<void>();
    }
  }
  GODWIT_CO_TRY(const auto intent, co_await begin(context, write));
  auto stored = co_await store(context, write);
  if (!stored) note_refusal(stored.error(), engine_.config.primary);
  if (!stored && stored.error().outcome() == Outcome::not_applied) {
    co_return co_await give_up(write, intent, std::move(stored).error());
  }
  if (!stored && stored.error().outcome() == Outcome::unknown) {
    engine_.world.mark("a write is left unsettled");
    engine_.journal.leave_unsettled(intent);
    engine_.changed.notify_all();
    co_return stored;
  }
  engine_.commit(intent, key, write.receipt.version);
  engine_.counts.writes_to_primary += 1;
  // A full disk still removes.
  if (write.puts()) engine_.refusal.reset();
  bound_backlogs();
  co_return Result<void>();
}

/// The write failed for certain. A restart must not find a removal: it would carry it out where the
/// primary shows nothing, for that is how it looks when it has landed. Nor a put with its payload:
/// a failover would make it happen.
Task<void> Writer::give_up(const Pending& write, journal::Sequence intent, Error error) {
  if (write.puts() && !engine_.journal.has_payload(promise_of(write))) {
    engine_.journal.discard(intent);
    co_return std::unexpected(std::move(error));
  }
  const auto forgotten = co_await engine_.journal.discard_durably(intent);
  if (forgotten) co_return std::unexpected(std::move(error));
  co_return fail(std::move(error).with(Outcome::unknown));
}

/// Where the disk is full or read-only, which no look at the store tells. See Refusal.
void Writer::note_refusal(const Error& error, const std::string& store) {
  if (error.code() != Code::no_space && error.code() != Code::permission_denied) return;
  const WallTime now = engine_.world.wall_now();
  const WallTime since = engine_.refusal ? engine_.refusal->since : now;
  engine_.refusal = Refusal{.since = since, .store = store, .why = error.to_string()};
}

Task<void> Writer::check_expected(const Context& context, const Pending& write) {
  const auto& expected = write.options.expected;
  if (!expected) co_return Result<void>();
  GODWIT_CO_TRY(const auto there, co_await look(context, *engine_.primary, write.key));
  const bool as_expected =
      there ? expected->version == version_of(*there) : !expected->version.has_value();
  const bool outrun = is_outrun(write);
  if (as_expected && !outrun) co_return Result<void>();
  std::string why = there ? "the object is of version " + version_of(*there).to_text()
                          : std::string("there is none");
  if (as_expected)
    why = "a newer write has come meanwhile, or an earlier one may still take effect";
  co_return fail(
      Error(Code::precondition_failed, std::move(why))
          .with(Outcome::not_applied)
          .with_hint("read it again, and decide anew")
          .at(location_of(*engine_.primary, write.puts() ? "put" : "remove", write.key)));
}

/// A replacement gets a new version for what was there before. So it gives way to whoever writes
/// the key now, also to a large put that is still coming in: that one would count as superseded.
bool Writer::is_outrun(const Pending& write) const {
  if (write.outrun == nullptr) return false;
  const OpenPuts& puts = engine_.open_puts;
  const bool written = write.large == nullptr
                           ? puts.contains(write.key)
                           : puts.contains_older(write.key, write.large->version());
  return written || (*write.outrun)();
}

/// The write at the primary's store.
Task<void> Writer::store(const Context& context, Pending& write) {
  if (!write.puts()) {
    const std::span<const std::string> keys(&write.key, 1);
    GODWIT_CO_TRY(auto removed, co_await engine_.primary->remove(context, keys));
    if (!removed.front()) co_return std::move(removed.front());
    engine_.primary_answered = engine_.world.mono_now();
    engine_.recent.erase(write.key);
    engine_.last_seen.removed(write.key, write.receipt.version);
    co_return Result<void>();
  }
  GODWIT_CO_TRY(PutResult stored, co_await put_to_primary(context, write));
  engine_.primary_answered = engine_.world.mono_now();
  write.receipt.etag = std::move(stored.etag);
  engine_.last_seen.wrote(write.key, write.receipt.version, write.receipt.etag);
  // The one before stays until now: it may be all that is left of an acknowledged write.
  engine_.recent.erase(write.key);
  if (write.body == nullptr) co_return Result<void>();
  engine_.recent.add(write.key,
                     {.version = write.receipt.version,
                      .metadata = with_version(write.options.metadata, write.receipt.version),
                      .etag = write.receipt.etag,
                      .body = write.body,
                      .stays = engine_.primary_quiet_from <= engine_.world.mono_now()});
  co_return Result<void>();
}

Task<PutResult> Writer::put_to_primary(const Context& context, const Pending& write) {
  if (write.large != nullptr) co_return co_await write.large->complete(context);
  ViewBody body(as_bytes(*write.body));
  const Upload upload{.body = &body, .size = write.body->size()};
  PutOptions options{.metadata = with_version(write.options.metadata, write.receipt.version)};
  // So that the service refuses other bytes before they take the place of what is there.
  if (engine_.primary->capabilities().put_tells_md5) {
    GODWIT_CO_TRY(options.content_etag, co_await md5_of(engine_.world, write.body));
  }
  co_return co_await engine_.primary->put(context, write.key, upload, options);
}

/// A target that lacks too much is compared as a whole instead. One that must be already may have
/// kept its tasks; its queue takes no more puts: see TargetQueue::push.
void Writer::bound_backlogs() {
  constexpr std::uint64_t kBetweenLooks = 256;
  const std::uint64_t most = engine_.config.max_backlog;
  if (++writes_ % std::min(kBetweenLooks, most) != 0) return;
  for (const auto& [name, target] : engine_.targets) {
    auto* queue = engine_.journal.target(name);
    if (queue == nullptr || queue->backlog().tasks <= most) continue;
    if (engine_.keeps_tasks() && queue->must_compare()) continue;
    engine_.compare_anew(*queue);
  }
}

journal::Write Writer::promise_of(const Pending& write) {
  using journal::Change;
  return {.key = write.key,
          .version = write.receipt.version,
          .change = write.puts() ? Change::put : Change::remove,
          .priority = write.options.priority,
          .size = write.size()};
}

/// What the journal keeps of it; empty: nothing.
std::string Writer::payload_of(const Pending& write) const {
  const PayloadConfig& config = engine_.config.payload;
  const bool wanted = config.keep == JournalPayload::inlined && write.body != nullptr &&
                      write.body->size() <= config.max_body;
  if (!wanted) return {};
  return encode_payload(with_version(write.options.metadata, write.receipt.version), *write.body);
}

/// The write is promised from here on; or, when this fails, is refused and nowhere.
Task<journal::Sequence> Writer::begin(const Context& context, const Pending& write) {
  GODWIT_CO_CHECK(context.check());
  auto intent = co_await engine_.journal.begin(promise_of(write), payload_of(write));
  if (intent) co_return *intent;
  note_refusal(intent.error(), "");
  co_return fail(std::move(intent).error().because_of("the journal cannot promise the write"));
}

/// A write whose answer was lost may still land. A second one of its key waits, or the late first
/// one could take the place of an acknowledged second.
Task<void> Writer::wait_until_settled(const Context& context, const Pending& write) {
  const std::string& key = write.key;
  // Whoever expects something there must not be shown what was there before.
  const bool looks = write.options.expected.has_value();
  while (looks ? engine_.is_open(key) : engine_.may_land_late(key)) {
    auto waited = co_await context.sleep(kFirstLook);
    if (waited) continue;
    co_return fail(
        Error(waited.error().code(), "an earlier write of '" + key + "' has not been settled")
            .with_hint("try again: its answer was lost, and it may still take effect"));
  }
  co_return Result<void>();
}

Task<Receipt> Writer::acknowledge(const Context& context, Pending& write) {
  const Quorum quorum = quorum_of(engine_, write.options.mode.value_or(engine_.config.mode));
  Acks::Waiter& waiter = *write.waiter;
  Receipt& receipt = write.receipt;
  for (const auto& [name, target] : engine_.targets) {
    const bool excluded = target->state == State::paused;
    receipt.targets.push_back({.target = name, .ack = excluded ? Ack::excluded : Ack::pending});
  }
  auto waited = co_await waiter.wait(context, quorum.targets, quorum.awaited);
  // Another node may have begun without knowing of the write.
  auto held = co_await ensure_tenure(context, engine_);
  if (!held) co_return fail(std::move(held).error().with(Outcome::unknown));
  // The targets may be others by now.
  for (TargetAck& target : receipt.targets) {
    if (waiter.acked().contains(target.target)) target.ack = Ack::acknowledged;
  }
  if (write.options.receipt != nullptr) *write.options.receipt = receipt;
  const std::size_t acked = waiter.count(quorum.targets);
  const std::string acks = std::to_string(acked) + " of " + std::to_string(quorum.enough) +
                           " targets have acknowledged the write";
  const bool late = !waited && waited.error().code() == Code::timed_out;
  if (late) {
    engine_.events.emit({.type = EventType::insufficient_acks, .key = write.key, .message = acks});
  }
  const bool degrade = engine_.config.on_insufficient_acks == OnInsufficientAcks::degrade;
  if (waited || (degrade && late)) {
    if (acked < quorum.enough) engine_.counts.writes_degraded += 1;
    co_return std::move(receipt);
  }
  co_return fail(Error(waited.error().code(), "insufficient_acks: " + acks + excuses_of(receipt))
                     .with(Retry::never)
                     .with(Outcome::applied)
                     .with_hint("the primary has it, and the rest will be delivered"));
}

/// What is known of why targets have not acknowledged a write.
std::string Writer::excuses_of(const Receipt& receipt) const {
  std::string excuses;
  for (const TargetAck& each : receipt.targets) {
    const auto target = engine_.targets.find(each.target);
    if (each.ack != Ack::pending || target == engine_.targets.end()) continue;
    excuses += target->second->excuse();
  }
  return excuses;
}

asio::awaitable<void> Writer::settle(Context context) {
  Duration pause = kFirstLook;
  while (!context.cancel().cancelled()) {
    auto unsettled = engine_.journal.unsettled();
    if (unsettled.empty()) {
      pause = kFirstLook;
      co_await engine_.changed.wait();
      continue;
    }
    co_await look_at(context, std::move(unsettled));
    (void)co_await context.sleep(pause);
    pause = std::min(pause * 2, engine_.config.late_write_window / 4);
  }
}

/// Once at each, first at those whose keys somebody waits for.
asio::awaitable<void> Writer::look_at(const Context& context,
                                      std::vector<journal::Unsettled> unsettled) {
  std::ranges::stable_partition(unsettled, [this](const journal::Unsettled& each) {
    return engine_.locks.held(each.write.key);
  });
  std::size_t next = 0;
  TaskGroup looks(engine_.world.executor());
  for (std::size_t i = 0; i < std::min(kMostLooks, unsettled.size()); ++i) {
    looks.spawn(look_at_rest(context, unsettled, next));
  }
  co_await looks.join();
}

/// One of many who share them; `next`: the first that nobody has taken.
asio::awaitable<void> Writer::look_at_rest(const Context& context,
                                           const std::vector<journal::Unsettled>& unsettled,
                                           std::size_t& next) {
  while (next < unsettled.size() && !context.cancel().cancelled()) {
    const journal::Unsettled& each = unsettled[next++];
    const auto settled = co_await settle_one(context, each);
    if (settled && *settled) engine_.unsettled_since.erase(each.sequence);
  }
}

/// A write for a primary that is deposed: nobody can be asked any more.
Task<void> Writer::settle_of_old(const Context& context, const journal::Unsettled& unsettled) {
  const journal::Write& write = unsettled.write;
  if (write.change != journal::Change::remove) {
    engine_.world.mark("a put of an old epoch is looked for");
    engine_.journal.commit_to_compare(unsettled.sequence, engine_.world.wall_now());
    co_return Result<void>();
  }
  GODWIT_CO_TRY(const auto there, co_await look(context, *engine_.primary, write.key));
  // As a suspect it will be carried out there.
  const auto suspect = engine_.suspects.find(write.key);
  const bool is_due =
      suspect != engine_.suspects.end() && suspect->second.write.version == write.version;
  if (is_due || !there || version_of(*there) > write.version) {
    engine_.journal.commit(unsettled.sequence, engine_.world.wall_now());
    co_return Result<void>();
  }
  // The failover has left what it would remove, and named it: so must everybody.
  engine_.world.mark("a removal of an old epoch is given up");
  GODWIT_CO_CHECK(co_await engine_.journal.compare(write.key, journal::Priority::bulk));
  engine_.journal.discard(unsettled.sequence);
  co_return Result<void>();
}

/// True when it is known now what became of it.
Task<bool> Writer::settle_one(const Context& context, const journal::Unsettled& unsettled) {
  const journal::Write& write = unsettled.write;
  const bool is_of_today = engine_.unsettled_since.contains(unsettled.sequence);
  const Context patient = context.with_timeout(engine_.config.health_check_timeout);
  if (write.version.epoch < engine_.epoch && !is_of_today) {
    GODWIT_CO_CHECK(co_await settle_of_old(patient, unsettled));
    co_return true;
  }
  const MonoTime now = engine_.world.mono_now();
  const MonoTime since = engine_.unsettled_since.try_emplace(unsettled.sequence, now).first->second;
  GODWIT_CO_TRY(const auto there, co_await look(patient, *engine_.primary, write.key));
  const bool window_is_over = now - since >= engine_.config.late_write_window;
  // That there is nothing does not prove that a removal has landed: there may have been nothing
  // before, and it would take away what is written next.
  const bool removed = write.change == journal::Change::remove && !there && window_is_over;
  const bool ours = there && version_of(*there) == write.version;
  // Its body was lost on the way. The writer was not told that it is there, and nobody shall get
  // it.
  const bool spoiled = ours && there->size != write.size;
  const bool stored = ours && !spoiled;
  const bool overwritten = spoiled || (there && version_of(*there) > write.version);
  if (removed || stored) {
    engine_.world.mark("an unsettled write is found");
    // Whoever tells of it tells no news.
    if (stored) engine_.last_seen.wrote(write.key, write.version, there->etag);
    if (removed) engine_.last_seen.removed(write.key, write.version);
    engine_.commit(unsettled.sequence, write.key, write.version);
    engine_.counts.writes_to_primary += 1;
  } else if (overwritten) {
    engine_.world.mark("an unsettled write is given up");
    engine_.journal.discard(unsettled.sequence);
  } else if (window_is_over) {
    // One that a process before had acknowledged may have been replaced behind our back since; then
    // a target may still lack it.
    engine_.world.mark("an unsettled write is given up");
    engine_.journal.commit_to_compare(unsettled.sequence, engine_.world.wall_now());
  } else {
    co_return false;
  }
  co_return true;
}

}  // namespace godwit::replication
