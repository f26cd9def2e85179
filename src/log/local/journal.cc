#include "log/local/journal.h"

#include <ranges>

#include "log/stored/frame.h"

namespace godwit::log {
namespace {

/// Calls `visit` with the ID of each body and each part that `entry` names.
void visit_ids(const format::Entry& entry, auto visit) {
  for (const format::Row& row : entry.rows()) {
    if (!row.has_body()) continue;
    visit(row.body().id());
    for (const format::Body& part : row.body().parts()) visit(part.id());
  }
}

/// Returns the keys that `pieces` change only in order to describe this store's objects.
std::set<std::string> only_imported_keys(std::span<const Committed* const> pieces) {
  std::set<std::string> keys;
  const auto is_import = [](const Committed* piece) {
    return piece->entry.kind() == format::Entry::IMPORT && !piece->entry.is_received();
  };
  for (const Committed* const piece : pieces) {
    if (!is_import(piece)) continue;
    for (const format::Row& row : piece->entry.rows()) keys.insert(row.key());
  }
  for (const Committed* const piece : pieces) {
    if (keys.empty() || is_import(piece)) continue;
    for (const format::Row& row : piece->entry.rows()) keys.erase(row.key());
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
  std::vector<const format::Entry*> entries;
  for (const Remainder::Piece& piece : remainder.pieces) entries.push_back(&piece.committed.entry);
  GODWIT_CO_TRY(const States stored, co_await look_up(context, entries));
  for (const auto& [place, committed] : remainder.pieces) {
    name_bodies(committed.entry, stored, Named::State::awaited);
    for (const format::Location& body : committed.staged) {
      Named& named = named_.at(body.id());
      if (named.state != Named::State::awaited) continue;
      named.state = Named::State::staged;
      named.staged.emplace().location = body;
    }
    enqueue(place, committed.entry);
    pending_.back().is_inherited = true;
  }
  co_return Result<void>();
}

/// Returns the states of the bodies that `entries` name, as far as the applied rows have them. The
/// result is current until the caller suspends.
Task<Journal::States> Journal::look_up(const Context& context,
                                       std::span<const format::Entry* const> entries) {
  std::vector<std::string> ids;
  for (const format::Entry* const entry : entries)
    visit_ids(*entry, [&ids](const std::string& id) { ids.push_back(id); });
  const auto find = [&ids](const CatalogRows& rows) -> Result<States> {
    States states;
    for (const std::string& id : ids) {
      GODWIT_TRY(const auto body, rows.locate(id));
      if (body && body->role() != format::Location::OBSOLETE)
        states[id] = body->is_missing() ? Named::State::excused : Named::State::stored;
    }
    return states;
  };
  co_return co_await parts_.catalog.read_atomically(context, find);
}

void Journal::name_bodies(const format::Entry& entry, const States& stored,
                          Named::State otherwise) {
  visit_ids(entry, [&](const std::string& id) {
    const auto [named, is_new] = named_.try_emplace(id);
    const auto known = stored.find(id);
    if (is_new) named->second.state = known != stored.end() ? known->second : otherwise;
    named->second.last_sequence = entry.sequence();
  });
}

BodyStatus Journal::status_of(const format::Row& row) const {
  const auto is_held = [this](const format::Body& body) {
    const Named::State state = named_.at(body.id()).state;
    return state == Named::State::staged || state == Named::State::stored;
  };
  const format::Body& body = row.body();
  if (!row.has_body() || is_held(body)) return BodyStatus::held;
  if (named_.at(body.id()).state == Named::State::excused || row.is_body_optional())
    return BodyStatus::excused;
  const bool has_parts = !body.parts().empty() && std::ranges::all_of(body.parts(), is_held);
  return has_parts ? BodyStatus::held : BodyStatus::awaited;
}

Result<void> Journal::append(Delivery delivery) {
  GODWIT_ASSERT(completed_ == pending_.size());
  return add(std::move(delivery), {}, Named::State::stored);
}

Task<void> Journal::receive(const Context& context, std::span<Delivery> deliveries) {
  std::vector<const format::Entry*> entries;
  for (const Delivery& delivery : deliveries) entries.push_back(&delivery.entry);
  GODWIT_CO_TRY(const States stored, co_await look_up(context, entries));
  const bool restores = is_restoring(*entries.back());
  for (Delivery& delivery : deliveries)
    GODWIT_CO_CHECK(add(std::move(delivery), stored, Named::State::awaited));
  if (restores) advance();
  notify();
  co_return Result<void>();
}

/// A body that `stored` omits, and that `delivery` does not bring, has the state `otherwise`.
Result<void> Journal::add(Delivery delivery, const States& stored, Named::State otherwise) {
  if (const auto& ended = parts_.run.error()) return fail(Error(*ended).with(Outcome::not_applied));
  format::Entry& entry = delivery.entry;
  const bool is_first_piece = pending_.empty() || !pending_.back().last().continues();
  entry.set_sequence(last_sequence_ += is_first_piece ? 1 : 0);
  name_bodies(entry, stored, otherwise);
  std::vector<InlineBody> inline_bodies;
  for (const StagedBody& body : delivery.bodies) {
    if (body.is_inline()) inline_bodies.push_back({body.body.id(), body.inline_bytes});
    const auto named = named_.find(body.body.id());
    if (named != named_.end() && named->second.state == otherwise && !named->second.staged)
      named->second.state = Named::State::staged;
  }
  const bool is_complete = completed_ == pending_.size() && !is_restoring(entry) &&
                           std::ranges::none_of(entry.rows(), [this](const format::Row& row) {
                             return status_of(row) == BodyStatus::awaited;
                           });
  entry.set_lacks_bodies(!is_complete);
  // The sequencer and the pieces bound the size of an entry, so only an ended run refuses one.
  const Place place = parts_.run.add(entry, inline_bodies).value();
  for (StagedBody& body : delivery.bodies) keep(std::move(body), place);
  enqueue(place, std::move(entry));
  if (is_complete) {
    pending_.back().completed_in = place;
    completed_ = pending_.size();
    if (place <= parts_.run.durable()) on_run_progress();
  }
  return {};
}

/// Takes a body that has just become `staged`. Any other body is needless.
void Journal::keep(StagedBody body, const Place& segment) {
  if (body.is_inline()) *body.location.mutable_spare_segment() = to_message(segment);
  const auto named = named_.find(body.body.id());
  if (named != named_.end() && named->second.state == Named::State::staged &&
      !named->second.staged) {
    named->second.staged.emplace(std::move(body));
  }
}

void Journal::enqueue(Place place, format::Entry entry) {
  if (is_restoring(entry)) {
    GODWIT_ASSERT(completed_ == 0);
    committed_ = 0;  // The index can go back.
    for (std::size_t i = 1; i < pending_.size(); ++i)
      std::ranges::move(pending_[i].pieces, std::back_inserter(pending_.front().pieces));
    pending_.resize(std::min<std::size_t>(pending_.size(), 1));
  }
  if (pending_.empty() || !is_restoring(entry)) pending_.push_back({place});
  received_.extend(entry);
  pending_.back().pieces.push_back({std::move(entry)});
}

std::vector<format::Row> Journal::awaited_rows() const {
  std::vector<format::Row> awaited;
  std::set<RowId> replaced;
  for (std::size_t i = pending_.size(); i > completed_; --i) {
    for (const Committed& piece : std::views::reverse(pending_[i - 1].pieces)) {
      for (int change = piece.entry.rows_size(); change > 0; --change) {
        const format::Row& row = piece.entry.rows(change - 1);
        if (replaced.insert(id_of(row)).second && status_of(row) == BodyStatus::awaited)
          awaited.push_back(stamped(row, piece.entry));
      }
    }
  }
  std::ranges::reverse(awaited);
  return awaited;
}

void Journal::add_body(StagedBody body) {
  const auto named = named_.find(body.body.id());
  Result<Place> segment = Place();
  if (named != named_.end() && named->second.state == Named::State::awaited) {
    const std::array bytes{InlineBody{body.body.id(), body.inline_bytes}};
    if (body.is_inline()) segment = parts_.run.add(format::Notes(), bytes);
    if (segment) named->second.state = Named::State::staged;
  }
  keep(std::move(body), segment.value_or(Place()));
}

void Journal::excuse(const std::string& id) {
  const auto named = named_.find(id);
  if (named != named_.end() && named->second.state == Named::State::awaited)
    named->second.state = Named::State::excused;
}

void Journal::advance() {
  std::vector<RowChange> changes;
  std::map<RowId, std::uint64_t> numbers;
  for (std::size_t i = completed_; i < pending_.size(); ++i) {
    changes.push_back({i + 1, 0});  // An entry may have no row.
    for (const Committed& piece : pending_[i].pieces) {
      for (const format::Row& row : piece.entry.rows()) {
        const auto number = numbers.try_emplace(id_of(row), numbers.size() + 1).first;
        changes.push_back({i + 1, number->second, status_of(row)});
      }
    }
  }
  const std::size_t count = recovery_point(completed_, changes);
  if (count == completed_) return;
  format::Notes change;
  change.set_complete(pending_[count - 1].last().sequence());
  const Result<Place> segment = parts_.run.add(change);
  if (!segment) return;  // `fault` has the error.
  pending_[count - 1].completed_in = *segment;
  completed_ = count;
  on_run_progress();
}

void Journal::on_run_progress() {
  for (std::size_t i = secured_; i < completed_; ++i) {
    const std::optional<Place>& segment = pending_[i].completed_in;
    if (!segment) continue;
    if (*segment > parts_.run.durable()) break;
    secured_ = i + 1;
    complete_position_ = from_message(pending_[i].last().position());
  }
  if (count_applicable() > 0) has_work_.notify_all();
  notify();
}

void Journal::notify() {
  progress_.notify_all();
  observer_();
}

void Journal::commit(std::uint64_t index) {
  if (std::exchange(committed_, index) < index && count_applicable() > 0) has_work_.notify_all();
}

Task<void> Journal::flush(const Context& context) {
  parts_.run.set_lazy(false);
  advance();
  commit(kEverything);
  const Result<void> flushed = co_await wait_until(context, [this] { return completed_ == 0; });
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

std::map<RowId, format::Row> Journal::unapplied_rows() const {
  std::map<RowId, format::Row> rows;
  for (const Pending& pending : pending_) {
    for (const Committed& piece : pending.pieces) {
      for (const format::Row& row : piece.entry.rows())
        rows[id_of(row)] = stamped(row, piece.entry);
    }
  }
  return rows;
}

const StagedBody* Journal::find_staged(const std::string& id) const {
  const auto named = named_.find(id);
  return named != named_.end() && named->second.staged ? &*named->second.staged : nullptr;
}

const Error* Journal::fault() const { return apply_error_ ? &*apply_error_ : parts_.run.fault(); }

std::size_t Journal::count_applicable() const {
  std::size_t count = 0;
  for (std::size_t i = 0; i < secured_ && pending_[i].last().position().index() <= committed_; ++i)
    count = pending_[i].completed_in ? i + 1 : count;
  return count;
}

asio::awaitable<void> Journal::run(Context context) {
  constexpr Duration kApplyPause = std::chrono::milliseconds(100);
  const auto has_work = [this] { return count_applicable() > 0 || apply_error_; };
  while (co_await has_work_.wait_until(context, has_work)) {
    Result<void> applied;
    if (const std::size_t count = count_applicable(); count > 0)
      applied = co_await apply(context, count);
    apply_error_ = applied ? std::nullopt : std::optional(std::move(applied).error());
    notify();
    // Stuck entries may be in the log, so their bodies stay, and their names stay reserved.
    if (apply_error_ && (parts_.run.error() || !co_await context.sleep(kApplyPause))) co_return;
  }
}

/// Returns true if the first `count` pending entries can give a role to an obsolete body, which the
/// installer may be releasing. A jump can, and so can a body whose first copy has failed.
Task<bool> Journal::may_revive(const Context& context, std::size_t count) {
  if (pending_.front().last().kind() == format::Entry::JUMP) co_return true;
  std::vector<std::string> ids;
  for (std::size_t i = 0; i < count; ++i) {
    for (const Committed& piece : pending_[i].pieces) {
      if (!piece.entry.is_received()) continue;
      visit_ids(piece.entry, [&](const std::string& id) {
        const Named& named = named_.at(id);
        const bool is_inline = named.staged && named.staged->is_inline();
        if (named.state != Named::State::stored && !is_inline) ids.push_back(id);
      });
    }
  }
  if (ids.empty()) co_return false;
  co_return co_await parts_.catalog.read(context, [&ids](const CatalogRows& rows) -> Result<bool> {
    for (const std::string& id : ids) {
      GODWIT_TRY(const auto body, rows.locate(id));
      if (body && body->role() == format::Location::OBSOLETE) return true;
    }
    return false;
  });
}

/// Applies the first `count` pending entries.
Task<void> Journal::apply(const Context& context, std::size_t count) {
  std::shared_ptr<void> pause;
  GODWIT_CO_TRY(const bool revives, co_await may_revive(context, count));
  if (revives) {
    GODWIT_CO_TRY(pause, co_await parts_.installer.pause(context));
  }
  std::vector<const Committed*> pieces;
  for (std::size_t i = 0; i < count; ++i) {
    for (Committed& piece : pending_[i].pieces) {
      piece.staged.clear();
      for (const format::Row& row : piece.entry.rows()) {
        if (const StagedBody* const body = find_staged(row.body().id())) {
          piece.staged.push_back(body->location);
        } else if (!row.body().parts().empty() && status_of(row) != BodyStatus::held) {
          piece.staged.emplace_back().set_id(row.body().id());  // The parts are no spare.
        }
      }
      pieces.push_back(&piece);
    }
  }
  const bool is_inherited = pending_.front().is_inherited;
  GODWIT_CO_TRY(const auto keys, co_await parts_.catalog.apply(context, pieces));
  const std::set<std::string> imported = only_imported_keys(pieces);
  for (; count > 0; --count, --secured_, --completed_) {
    const Pending applied = std::move(pending_.front());
    pending_.pop_front();
    for (const Committed& piece : applied.pieces) finish(piece);
    for (const Committed& piece : applied.pieces) {
      visit_ids(piece.entry, [this](const std::string& id) {
        const auto named = named_.find(id);
        if (named != named_.end() && named->second.last_sequence <= applied_sequence_)
          named_.erase(named);
      });
    }
    if (pending_.empty() || pending_.front().place != applied.place) ++growth_.segments;
  }
  for (const std::string& key : keys) {
    imported.contains(key) ? parts_.installer.revisit(key) : parts_.installer.schedule(key);
    if (is_inherited) parts_.installer.doubt(key);
  }
  parts_.on_applied();
  co_return Result<void>();
}

/// Hands the bodies of an applied piece to the catalog.
void Journal::finish(const Committed& piece) {
  applied_.extend(piece.entry);
  applied_sequence_ = piece.entry.sequence();
  growth_.bytes += piece.entry.ByteSizeLong();
  for (const format::Row& row : piece.entry.rows()) {
    if (!row.has_body()) continue;
    Named& named = named_.at(row.body().id());
    // A body that has arrived during the transaction is not in the catalog.
    const auto is_recorded = [&row](const format::Location& body) {
      return body.id() == row.body().id() && has_place(body);
    };
    if (named.staged && std::ranges::none_of(piece.staged, is_recorded)) continue;
    if (status_of(row) == BodyStatus::held) named.state = Named::State::stored;
    if (!named.staged) continue;
    growth_.bytes += named.staged->inline_bytes.size();
    parts_.bodies.mark_applied(*std::move(named.staged));
    named.staged.reset();
  }
  entry_observer_(piece.entry);
}

void Journal::describe(format::Manifest& manifest) const {
  applied_.write_to(*manifest.mutable_history());
  manifest.set_sequence(applied_sequence_);
  *manifest.mutable_notes() = notes_;
  const Place next = pending_.empty() ? parts_.run.durable().next() : pending_.front().place;
  *manifest.mutable_replay_from() = to_message(next);
}

}  // namespace godwit::log
