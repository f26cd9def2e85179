#include "replica/named_bodies.h"

#include <set>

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

}  // namespace

Task<NamedBodies::States> NamedBodies::look_up(const Context& context,
                                               std::span<const format::Entry* const> entries) {
  std::vector<std::string> ids;
  for (const format::Entry* const entry : entries)
    visit_ids(*entry, [&ids](const std::string& id) { ids.push_back(id); });
  const auto find = [&ids](const CatalogRows& rows) -> Result<States> {
    States states;
    for (const std::string& id : ids) {
      GODWIT_TRY(const auto body, rows.locate(id));
      if (body && body->role() != format::Location::OBSOLETE)
        states[id] = body->is_missing() ? State::excused : State::stored;
    }
    return states;
  };
  co_return co_await catalog_.read_atomically(context, find);
}

void NamedBodies::add(const format::Entry& entry, const States& stored, State otherwise) {
  visit_ids(entry, [&](const std::string& id) {
    const auto [named, is_new] = named_.try_emplace(id);
    const auto known = stored.find(id);
    if (is_new) named->second.state = known != stored.end() ? known->second : otherwise;
    named->second.last_sequence = entry.sequence();
  });
  for (const format::Row& row : entry.rows()) {
    if (!row.has_body() || named_.at(row.body().id()).origin != Position()) continue;
    named_.at(row.body().id()).origin =
        from_message(row.has_changed_at() ? row.changed_at() : entry.position());
  }
}

void NamedBodies::forget(const format::Entry& piece, std::uint64_t sequence) {
  visit_ids(piece, [&](const std::string& id) {
    const auto named = named_.find(id);
    if (named != named_.end() && named->second.last_sequence <= sequence) named_.erase(named);
  });
}

BodyStatus NamedBodies::status_of(const format::Row& row) const {
  const auto is_held = [this](const format::Body& body) {
    const State state = named_.at(body.id()).state;
    return state == State::staged || state == State::stored;
  };
  const format::Body& body = row.body();
  if (!row.has_body() || is_held(body)) return BodyStatus::held;
  if (named_.at(body.id()).state == State::excused || row.is_body_optional())
    return BodyStatus::excused;
  const bool has_parts = !body.parts().empty() && std::ranges::all_of(body.parts(), is_held);
  return has_parts ? BodyStatus::held : BodyStatus::awaited;
}

bool NamedBodies::awaits(const std::string& id) const {
  const auto named = named_.find(id);
  return named != named_.end() && named->second.state == State::awaited;
}

void NamedBodies::excuse(const std::string& id) {
  if (awaits(id)) named_.at(id).state = State::excused;
}

bool NamedBodies::has_excused() const {
  return std::ranges::any_of(named_,
                             [](const auto& body) { return body.second.state == State::excused; });
}

void NamedBodies::mark_staged(const std::string& id, State expected) {
  const auto named = named_.find(id);
  if (named != named_.end() && named->second.state == expected && !named->second.staged)
    named->second.state = State::staged;
}

void NamedBodies::keep(const std::string& id, StagedBody body) {
  const auto named = named_.find(id);
  if (named != named_.end() && named->second.state == State::staged && !named->second.staged)
    named->second.staged.emplace(std::move(body));
}

const StagedBody* NamedBodies::find_staged(const std::string& id) const {
  const auto named = named_.find(id);
  return named != named_.end() && named->second.staged ? &*named->second.staged : nullptr;
}

Task<bool> NamedBodies::may_revive(const Context& context,
                                   std::span<const Committed* const> pieces) {
  std::vector<std::string> ids;
  std::set<std::string> restaged;
  for (const Committed* const piece : pieces) {
    const bool is_received = piece->entry.is_received();
    for (const format::Row& row : piece->entry.rows()) {
      const bool is_unstaged = is_received ? row.is_body_optional() : row.table() == format::REVIEW;
      const StagedBody* const staged = find_staged(row.body().id());
      const bool is_restaged = staged != nullptr && !staged->is_new;
      if (is_restaged) restaged.insert(row.body().id());
      if ((is_unstaged || is_restaged) && row.has_body()) ids.push_back(row.body().id());
    }
    if (!is_received) continue;
    visit_ids(piece->entry, [&](const std::string& id) {
      const Named& named = named_.at(id);
      // An entry that revives an inline body marks that body as optional, or is a jump.
      const bool is_inline = named.staged && named.staged->is_inline();
      // No pass runs for a key while a staged body has its name.
      const bool has_name = named.staged && named.staged->location.has_name();
      if (named.state != State::stored && !is_inline && !has_name) ids.push_back(id);
    });
  }
  if (ids.empty()) co_return false;
  co_return co_await catalog_.read(context, [&](const CatalogRows& rows) -> Result<bool> {
    for (const std::string& id : ids) {
      GODWIT_TRY(const auto body, rows.locate(id));
      if (body && (body->role() == format::Location::OBSOLETE || restaged.contains(id)))
        return true;
    }
    return false;
  });
}

void NamedBodies::add_locations(Committed& piece) const {
  piece.staged.clear();
  for (const format::Row& row : piece.entry.rows()) {
    if (const StagedBody* const body = find_staged(row.body().id())) {
      piece.staged.push_back(body->location);
    } else if (!row.body().parts().empty() && status_of(row) != BodyStatus::held) {
      piece.staged.emplace_back().set_id(row.body().id());  // The parts are no spare.
    }
  }
}

std::optional<StagedBody> NamedBodies::release(const format::Row& row, const Committed& piece) {
  if (!row.has_body()) return std::nullopt;
  Named& named = named_.at(row.body().id());
  // A body that has arrived during the transaction is not in the catalog.
  const auto is_recorded = [&row](const format::Location& body) {
    return body.id() == row.body().id() && has_place(body);
  };
  if (named.staged && std::ranges::none_of(piece.staged, is_recorded)) return std::nullopt;
  if (status_of(row) == BodyStatus::held) named.state = State::stored;
  std::optional<StagedBody> released = std::move(named.staged);
  named.staged.reset();
  return released;
}

}  // namespace godwit::log
