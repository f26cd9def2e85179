#include "replica/journal.h"

#include <ranges>

#include "replica/log/frame.h"

namespace godwit::log {
namespace {

using State = NamedBodies::State;
using States = NamedBodies::States;

/// An inline body has its spare in `segment`.
void keep(NamedBodies& named, StagedBody body, const Place& segment) {
  if (body.is_inline()) *body.location.mutable_spare_segment() = to_message(segment);
  const std::string id = body.body.id();
  named.keep(id, std::move(body));
}

/// Returns the spares that the catalog has for the bodies which `pieces` bring anew.
Result<std::vector<std::string>> earlier_spares(const CatalogRows& rows,
                                                std::span<const Committed* const> pieces) {
  std::vector<std::string> spares;
  for (const Committed* const piece : pieces) {
    for (const format::Location& staged : piece->staged) {
      GODWIT_TRY(const auto body, rows.locate(staged.id()));
      if (body && body->has_spare_object()) spares.push_back(body->spare_object());
    }
  }
  return spares;
}

/// Returns the keys whose current versions `pieces` change, other than to describe this store.
std::set<std::string> written_keys(std::span<const Committed* const> pieces) {
  std::set<std::string> keys;
  for (const Committed* const piece : pieces) {
    if (piece->entry.kind() == format::Entry::IMPORT && !piece->entry.is_received()) continue;
    for (const format::Row& row : piece->entry.rows()) {
      if (row.table() == format::OBJECT) keys.insert(row.key());
    }
  }
  return keys;
}

/// Returns the keys that another store has imported. Their only copy lasts until
/// the other program writes again.
std::set<std::string> imported_keys(std::span<const Committed* const> pieces) {
  std::set<std::string> keys;
  for (const Committed* const piece : pieces) {
    if (piece->entry.kind() != format::Entry::IMPORT || !piece->entry.is_received()) continue;
    for (const format::Row& row : piece->entry.rows()) {
      if (row.table() == format::OBJECT && row.has_body()) keys.insert(row.key());
    }
  }
  return keys;
}

}  // namespace

Journal::Journal(Parts parts) : parts_(std::move(parts)) {
  parts_.run.observe([this] { on_run_progress(); });
}

Task<void> Journal::start(const Context& context, const Remainder& remainder) {
  GODWIT_CO_TRY(const Catalog::Progress progress, co_await parts_.catalog.progress(context));
  received_ = applied_ = progress.history;
  complete_position_ = applied_.end();
  applied_sequence_ = progress.sequence;
  last_sequence_ = std::max(progress.sequence, remainder.last_sequence);
  notes_ = remainder.notes;
  saved_unconfirmed_ = unconfirmed_ = progress.unconfirmed;
  replaced_bodies_ = parts_.installer.pin(Installer::kAllBodies);
  std::vector<const format::Entry*> entries;
  for (const Remainder::Piece& piece : remainder.pieces) entries.push_back(&piece.committed.entry);
  GODWIT_CO_TRY(const States stored, co_await named_.look_up(context, entries));
  for (const auto& [place, committed, is_applied] : remainder.pieces) {
    if (is_applied) {
      received_.extend(committed.entry);
      ahead_[committed.entry.bucket()] = received_.end();
      retire(pending_.emplace_back(Pending{place, {committed}}));
      continue;
    }
    named_.add(committed.entry, stored, State::awaited);
    for (const format::Location& location : committed.staged) {
      if (!named_.awaits(location.id())) continue;
      StagedBody body;
      body.location = location;
      named_.mark_staged(location.id(), State::awaited);
      named_.keep(location.id(), std::move(body));
    }
    enqueue(place, committed.entry);
    pending_.back().is_inherited = true;
  }
  co_return Result<void>();
}

Result<void> Journal::append(Delivery delivery) {
  GODWIT_ASSERT(incomplete_.empty());
  return add(std::move(delivery), {}, State::stored);
}

Task<void> Journal::receive(const Context& context, std::span<Delivery> deliveries) {
  std::vector<const format::Entry*> entries;
  for (const Delivery& delivery : deliveries) entries.push_back(&delivery.entry);
  GODWIT_CO_TRY(const States stored, co_await named_.look_up(context, entries));
  const bool restores = is_restoring(*entries.back());
  for (Delivery& delivery : deliveries)
    GODWIT_CO_CHECK(add(std::move(delivery), stored, State::awaited));
  if (restores) advance();
  notify();
  co_return Result<void>();
}

/// A body that `stored` omits, and that `delivery` does not bring, has the state `otherwise`.
Result<void> Journal::add(Delivery delivery, const States& stored, State otherwise) {
  if (const auto& ended = parts_.run.error()) return fail(Error(*ended).with(Outcome::not_applied));
  format::Entry& entry = delivery.entry;
  const bool is_first_piece = pending_.empty() || !pending_.back().last().continues();
  entry.set_sequence(last_sequence_ += is_first_piece ? 1 : 0);
  named_.add(entry, stored, otherwise);
  std::vector<InlineBody> inline_bodies;
  for (const StagedBody& body : delivery.bodies) {
    if (body.is_inline()) inline_bodies.push_back({body.body.id(), body.inline_bytes});
    named_.mark_staged(body.body.id(), otherwise);
  }
  const bool waits_for_earlier =
      !incomplete_.empty() && (entry.bucket().empty() || incomplete_buckets_.contains("") ||
                               incomplete_buckets_.contains(entry.bucket()));
  const bool is_complete = !waits_for_earlier && !is_restoring(entry) &&
                           std::ranges::none_of(entry.rows(), [this](const format::Row& row) {
                             return named_.status_of(row) == BodyStatus::awaited;
                           });
  entry.set_lacks_bodies(!is_complete || !incomplete_.empty());
  // The sequencer and the pieces bound the size of an entry, so only an ended run refuses one.
  Place place = parts_.run.add(entry, inline_bodies).value();
  for (StagedBody& body : delivery.bodies) keep(named_, std::move(body), place);
  if (!is_complete) {
    enqueue(place, std::move(entry));
    return {};
  }
  received_.extend(entry);
  Pending& pending = pending_.emplace_back(Pending{place});
  pending.pieces.push_back({std::move(entry)});
  if (pending.last().lacks_bodies()) {
    format::Notes change;
    (*change.mutable_complete_buckets())[pending.last().bucket()] = last_sequence_;
    place = parts_.run.add(change).value();
  }
  add_step({place, {&pending}});
  return {};
}

void Journal::add_step(Step step) {
  for (Pending* const entry : step.entries) entry->mark = Mark::complete;
  const bool is_durable = step.noted_in <= parts_.run.durable();
  steps_.push_back(std::move(step));
  if (is_durable) on_run_progress();
}

/// Adds an incomplete entry, or a piece.
void Journal::enqueue(Place place, format::Entry entry) {
  if (is_restoring(entry)) {
    GODWIT_ASSERT(steps_.empty() && entry.bucket().empty());
    committed_ = 0;  // The index can go back.
    for (std::size_t i = 1; i < pending_.size(); ++i)
      std::ranges::move(pending_[i].pieces, std::back_inserter(pending_.front().pieces));
    pending_.resize(std::min<std::size_t>(pending_.size(), 1));
    incomplete_.clear();
    incomplete_buckets_.clear();
    ahead_.clear();
  }
  if (pending_.empty() || !is_restoring(entry)) pending_.push_back({place});
  incomplete_.push_back(&pending_.back());
  ++incomplete_buckets_[entry.bucket()];
  received_.extend(entry);
  pending_.back().pieces.push_back({std::move(entry)});
}

std::vector<std::string> Journal::incomplete_streams() const {
  if (incomplete_buckets_.contains("")) return {""};
  const auto buckets = std::views::keys(incomplete_buckets_);
  return {buckets.begin(), buckets.end()};
}

std::vector<format::Row> Journal::awaited_rows(const std::string& stream,
                                               std::uint64_t index) const {
  std::vector<format::Row> awaited;
  std::set<RowId> replaced;
  for (const Pending* const pending : std::views::reverse(incomplete_)) {
    const format::Entry& last = pending->last();
    if (last.position().index() > index || (!stream.empty() && last.bucket() != stream)) continue;
    for (const Committed& piece : std::views::reverse(pending->pieces)) {
      for (int change = piece.entry.rows_size(); change > 0; --change) {
        const format::Row& row = piece.entry.rows(change - 1);
        if (replaced.insert(id_of(row)).second && named_.status_of(row) == BodyStatus::awaited)
          awaited.push_back(stamped(row, piece.entry));
      }
    }
  }
  std::ranges::reverse(awaited);
  return awaited;
}

void Journal::add_body(StagedBody body) {
  Result<Place> segment = Place();
  if (named_.awaits(body.body.id())) {
    const std::array bytes{InlineBody{body.body.id(), body.inline_bytes}};
    if (body.is_inline()) segment = parts_.run.add(format::Notes(), bytes);
    if (segment) named_.mark_staged(body.body.id(), State::awaited);
  }
  keep(named_, std::move(body), segment.value_or(Place()));
}

void Journal::advance() {
  const bool is_one_stream = incomplete_buckets_.contains("");
  const auto stream_of = [is_one_stream](const Pending* pending) {
    return is_one_stream ? std::string() : pending->last().bucket();
  };
  std::map<std::string, std::vector<RowChange>> streams;
  std::map<RowId, std::uint64_t> numbers;
  for (const Pending* const pending : incomplete_) {
    const std::uint64_t sequence = pending->last().sequence();
    std::vector<RowChange>& changes = streams[stream_of(pending)];
    changes.push_back({sequence, 0});  // An entry may have no row.
    for (const Committed& piece : pending->pieces) {
      for (const format::Row& row : piece.entry.rows()) {
        const auto number = numbers.try_emplace(id_of(row), numbers.size() + 1).first;
        changes.push_back({sequence, number->second, named_.status_of(row)});
      }
    }
  }
  std::map<std::string, std::uint64_t> points;
  for (const auto& [stream, changes] : streams) points[stream] = recovery_point(0, changes);

  Step step;
  std::vector<Pending*> remaining;
  format::Notes change;
  for (Pending* const pending : incomplete_) {
    const std::uint64_t sequence = pending->last().sequence();
    const bool is_complete = sequence <= points.at(stream_of(pending));
    (is_complete ? step.entries : remaining).push_back(pending);
    if (is_complete && remaining.empty()) change.set_complete(sequence);
    if (is_complete && !remaining.empty())
      (*change.mutable_complete_buckets())[pending->last().bucket()] = sequence;
  }
  if (step.entries.empty()) return;
  const Result<Place> segment = parts_.run.add(change);
  if (!segment) return;  // `fault` has the error.
  step.noted_in = *segment;
  incomplete_ = std::move(remaining);
  incomplete_buckets_.clear();
  for (const Pending* const pending : incomplete_) ++incomplete_buckets_[pending->last().bucket()];
  add_step(std::move(step));
  // The entries that an entry without a bucket has held back may now form streams of their own.
  if (is_one_stream && !incomplete_buckets_.contains("")) advance();
}

void Journal::on_run_progress() {
  for (; secured_steps_ < steps_.size(); ++secured_steps_) {
    const Step& step = steps_[secured_steps_];
    if (step.noted_in > parts_.run.durable()) break;
    for (Pending* const entry : step.entries) {
      entry->mark = Mark::secured;
      if (entry != &pending_[secured_])
        ahead_[entry->last().bucket()] = from_message(entry->last().position());
      for (; secured_ < pending_.size() && pending_[secured_].mark >= Mark::secured; ++secured_)
        complete_position_ = from_message(pending_[secured_].last().position());
    }
  }
  std::erase_if(ahead_, [this](const auto& bucket) { return bucket.second <= complete_position_; });
  if (count_applicable() > 0) has_work_.notify_all();
  notify();
}

Task<void> Journal::secure(const Context& context) {
  if (secured_steps_ == steps_.size()) co_return Result<void>();
  const Place last = steps_.back().noted_in;
  co_return co_await wait_until(context, [&] { return parts_.run.durable() >= last; });
}

void Journal::notify() {
  progress_.notify_all();
  observer_();
}

void Journal::commit(std::uint64_t index) {
  if (std::exchange(committed_, index) < index && count_applicable() > 0) has_work_.notify_all();
  if (!replaced_bodies_ || index == 0 || index < applied_.end().index) return;
  const auto is_in_doubt = [index](const Pending& entry) {
    return is_restoring(entry.last()) ||
           (entry.mark == Mark::applied && entry.last().position().index() > index);
  };
  if (std::ranges::any_of(pending_, is_in_doubt)) return;
  replaced_bodies_.reset();
  unconfirmed_.clear();
  has_work_.notify_all();
}

Task<void> Journal::flush(const Context& context) {
  parts_.run.set_lazy(false);
  advance();
  visit_unapplied([this](const format::Entry& piece) {
    add_written_keys(piece, unconfirmed_);
    return true;
  });
  replaced_bodies_ = parts_.installer.pin(Installer::kAllBodies);
  committed_ = kEverything;
  has_work_.notify_all();
  const Result<void> flushed = co_await wait_until(context, [this] { return steps_.empty(); });
  commit(0);
  co_return flushed;
}

Task<void> Journal::wait_until(const Context& context, std::function<bool()> is_met) {
  Result<void> waited =
      co_await progress_.wait_until(context, [&] { return is_met() || fault() != nullptr; });
  co_return is_met() || !waited ? std::move(waited) : fail(*fault());
}

Result<Place> Journal::note(const format::Notes& change) {
  notes_.MergeFrom(change);
  return parts_.run.add(change);
}

void Journal::visit_unapplied(const std::function<bool(const format::Entry&)>& visit) const {
  for (const Pending& pending : pending_) {
    for (const Committed& piece : pending.pieces) {
      if (!visit(piece.entry)) return;
    }
  }
}

const Error* Journal::fault() const { return apply_error_ ? &*apply_error_ : parts_.run.fault(); }

/// Returns the number of steps that can be applied.
std::size_t Journal::count_applicable() const {
  std::size_t count = 0;
  while (count < secured_steps_ &&
         steps_[count].entries.back()->last().position().index() <= committed_)
    ++count;
  return count;
}

asio::awaitable<void> Journal::run(Context context) {
  constexpr Duration kApplyPause = std::chrono::milliseconds(100);
  const auto has_work = [this] {
    return count_applicable() > 0 || apply_error_ || unconfirmed_ != saved_unconfirmed_;
  };
  while (co_await has_work_.wait_until(context, has_work)) {
    Result<void> applied = co_await apply(context, count_applicable());
    apply_error_ = applied ? std::nullopt : std::optional(std::move(applied).error());
    notify();
    // Stuck entries may be in the log, so their bodies stay, and their names stay reserved.
    if (!apply_error_) continue;
    if (parts_.run.error()) co_return;
    if (!co_await context.sleep(kApplyPause)) co_return;
  }
}

/// Applies the first `steps`.
Task<void> Journal::apply(const Context& context, std::size_t steps) {
  if (unconfirmed_ != saved_unconfirmed_) {
    std::set<std::string> keys = unconfirmed_;
    GODWIT_CO_CHECK(co_await parts_.catalog.set_unconfirmed(context, keys));
    saved_unconfirmed_ = std::move(keys);
  }
  if (steps == 0) co_return Result<void>();
  std::vector<Pending*> entries;
  for (std::size_t i = 0; i < steps; ++i)
    std::ranges::copy(steps_[i].entries, std::back_inserter(entries));
  std::vector<const Committed*> pieces;
  for (const Pending* const pending : entries) {
    for (const Committed& piece : pending->pieces) pieces.push_back(&piece);
  }
  std::shared_ptr<void> pause;
  Result<bool> revives = entries.front()->last().kind() == format::Entry::JUMP;
  if (!*revives) revives = co_await named_.may_revive(context, pieces);
  GODWIT_CO_CHECK(revives);
  if (*revives) {
    GODWIT_CO_TRY(pause, co_await parts_.installer.pause(context));
  }
  for (Pending* const pending : entries) {
    for (Committed& piece : pending->pieces) named_.add_locations(piece);
  }
  std::vector<std::string> replaced;
  if (*revives) {
    const auto find = [&pieces](const CatalogRows& rows) { return earlier_spares(rows, pieces); };
    GODWIT_CO_TRY(replaced, co_await parts_.catalog.read(context, find));
  }
  std::ranges::sort(entries, {}, [](const Pending* each) { return each->last().sequence(); });
  std::vector<const Committed*> passed;
  auto next = entries.begin();
  for (const Pending& pending : pending_) {
    if (pending.mark != Mark::applied) {
      if (next == entries.end() || *next != &pending) break;
      ++next;
    }
    for (const Committed& piece : pending.pieces) passed.push_back(&piece);
  }
  const bool is_inherited = entries.front()->is_inherited;
  GODWIT_CO_TRY(const auto keys, co_await parts_.catalog.apply(context, pieces, passed));
  for (std::string& spare : replaced) parts_.installer.discard(std::move(spare));
  const std::set<std::string> written = written_keys(pieces);
  const std::set<std::string> imported = imported_keys(pieces);
  for (Pending* const entry : entries) {
    for (const Committed& piece : entry->pieces) finish(piece);
    retire(*entry);
  }
  steps_.erase(steps_.begin(), steps_.begin() + static_cast<std::ptrdiff_t>(steps));
  secured_steps_ -= steps;
  for (; !pending_.empty() && pending_.front().mark == Mark::applied; --secured_) {
    const Place place = pending_.front().place;
    for (const Committed& piece : pending_.front().pieces) applied_.extend(piece.entry);
    applied_sequence_ = pending_.front().last().sequence();
    pending_.pop_front();
    if (pending_.empty() || pending_.front().place != place) ++growth_.segments;
  }
  for (const std::string& key : keys) {
    written.contains(key) ? parts_.installer.schedule(key) : parts_.installer.revisit(key);
    if (is_inherited) parts_.installer.doubt(key);
  }
  for (const std::string& key : imported) parts_.installer.revisit(key, Installer::Start::at_once);
  if (committed_ != kEverything) commit(committed_);  // A jump may have ended.
  parts_.on_applied();
  co_return Result<void>();
}

/// Hands the bodies of an applied piece to the catalog.
void Journal::finish(const Committed& piece) {
  ++growth_.entries;
  growth_.bytes += piece.entry.ByteSizeLong();
  for (const format::Row& row : piece.entry.rows()) {
    std::optional<StagedBody> applied = named_.release(row, piece);
    if (!applied) continue;
    growth_.bytes += applied->inline_bytes.size();
    parts_.bodies.mark_applied(*std::move(applied));
  }
  entry_observer_(piece.entry);
}

/// Keeps only the position of an applied entry.
void Journal::retire(Pending& entry) {
  entry.mark = Mark::applied;
  for (Committed& piece : entry.pieces) {
    named_.forget(piece.entry, entry.last().sequence());
    if (&entry == &pending_.front()) continue;  // The entry is about to go.
    google::protobuf::RepeatedPtrField<format::Row>().Swap(piece.entry.mutable_rows());
    piece.staged = {};
  }
}

void Journal::describe(format::Manifest& manifest) const {
  applied_.write_to(*manifest.mutable_history());
  manifest.set_sequence(applied_sequence_);
  *manifest.mutable_notes() = notes_;
  const Place next = pending_.empty() ? parts_.run.durable().next() : pending_.front().place;
  *manifest.mutable_replay_from() = to_message(next);
}

std::map<RowId, format::Row> unapplied_rows(const Journal& journal) {
  std::map<RowId, format::Row> rows;
  journal.visit_unapplied([&rows](const format::Entry& piece) {
    for (const format::Row& row : piece.rows()) rows[id_of(row)] = stamped(row, piece);
    return true;
  });
  return rows;
}

bool may_change(const Journal& journal, const std::string& key) {
  constexpr std::size_t kMaxEntries = 1000;
  bool is_found = journal.unapplied() > kMaxEntries;
  journal.visit_unapplied([&](const format::Entry& piece) {
    is_found |= is_restoring(piece) || std::ranges::count(piece.rows(), key, &format::Row::key) > 0;
    return !is_found;
  });
  return is_found;
}

}  // namespace godwit::log
