#include "replica/opening.h"

#include <ranges>

#include "replica/log/frame.h"
#include "replica/log/open_step.h"

namespace godwit::log {
namespace {

/// Returns the whole entries of `tail` whose sequence exceeds `applied`. The notes of the result
/// say how far those are complete.
Remainder entries_after(const Tail& tail, std::uint64_t applied) {
  Remainder rest{.notes = tail.checkpoint.notes()};
  std::map<std::string_view, const format::Place*> inline_places;
  std::set<std::uint64_t> whole;
  for (const format::Segment& segment : tail.segments) {
    const std::uint64_t complete = std::max(rest.notes.complete(), segment.notes().complete());
    rest.notes.MergeFrom(segment.notes());
    rest.notes.set_complete(complete);
    for (const format::InlineBody& body : segment.inline_bodies())
      inline_places[body.id()] = &segment.place();
    for (const format::Entry& entry : segment.entries()) {
      rest.last_sequence = entry.sequence();
      if (!entry.lacks_bodies())
        rest.notes.set_complete(std::max(rest.notes.complete(), entry.sequence()));
      if (!entry.continues()) whole.insert(entry.sequence());
      if (entry.sequence() > applied)
        rest.pieces.push_back({from_message(segment.place()), {entry}});
    }
  }
  std::erase_if(rest.pieces, [&whole](const Remainder::Piece& piece) {
    return !whole.contains(piece.committed.entry.sequence());
  });
  for (auto& [place, committed, is_applied] : rest.pieces) {
    for (const format::Row& row : committed.entry.rows()) {
      const auto found = inline_places.find(row.body().id());
      if (found == inline_places.end()) continue;
      format::Location& body = committed.staged.emplace_back();
      body.set_id(row.body().id());
      body.set_size(row.body().size());
      *body.mutable_spare_segment() = *found->second;
    }
  }
  return rest;
}

/// Refills the catalog if `loads` is true.
class Loader final : public RowLoader {
 public:
  Loader(const Context& context, Catalog& catalog, bool loads)
      : context_(context), catalog_(catalog), loads_(loads) {}

  Task<bool> begin(const format::Manifest& checkpoint) override {
    if (loads_) GODWIT_CO_CHECK(co_await catalog_.begin_load(context_, checkpoint));
    co_return loads_;
  }
  Task<void> add(format::Block block) override {
    co_return co_await catalog_.load(context_, block);
  }

 private:
  const Context& context_;
  Catalog& catalog_;
  const bool loads_;
};

/// One call of `open_log`.
class Opening {
 public:
  Opening(const Context& context, LogObjects& objects, Catalog& catalog, OtherStores* others)
      : context_(context), objects_(objects), catalog_(catalog), others_(others) {}

  Task<OpenedLog> run(bool has_marker) {
    GODWIT_CO_TRY(known_, co_await catalog_.progress(context_));
    const bool has_catalog = known_.checkpoint && known_.store == location();
    Loader loader(context_, catalog_, !has_catalog);
    auto opened = co_await Run::open(context_, background_, objects_, loader);
    if (!opened && !is_unusable(opened.error())) co_return fail(std::move(opened).error());

    OpenFacts facts{.log = opened ? LogState::intact : LogState::damaged,
                    .is_in_group = others_ != nullptr};
    if (opened && has_catalog) facts.catalog = compare(history_of(opened->tail));
    if (!opened) GODWIT_CO_CHECK(co_await examine_remains(facts, has_marker, has_catalog));
    switch (open_step(facts)) {
      case OpenStep::rewrite: co_return co_await begin_anew();
      case OpenStep::adopt:
        GODWIT_CO_CHECK(co_await create_log(context_, objects_));
        co_return co_await run(/*has_marker=*/true);
      case OpenStep::replay: co_return co_await catch_up(*std::move(opened), facts.catalog);
      case OpenStep::refill: co_return co_await begin_empty();
      case OpenStep::refuse: break;
    }
    // The first checkpoint of a failed start may have arrived between the two listings.
    if (opened.error().code() == Code::not_found && !std::exchange(has_looked_again_, true))
      co_return co_await run(has_marker);
    co_return fail(Error(Code::corrupted, opened.error().message())
                       .with_hint("restore .godwit/ from a backup, or delete that folder to adopt "
                                  "the plain objects without their versions and locks"));
  }

 private:
  [[nodiscard]] const std::string& location() const { return objects_.store().identity().location; }

  [[nodiscard]] CatalogState compare(const EpochEnds& log) const {
    if (log.reaches(known_.history)) return CatalogState::contained;
    return known_.history.reaches(log) ? CatalogState::ahead : CatalogState::diverged;
  }

  /// Returns the history as far as the newest segment with an entry, or else the newest checkpoint,
  /// goes. Errors: corrupted if that object is damaged, so that the log's end is unknown.
  Task<EpochEnds> find_last_entry(std::span<const ListedObject> segments) {
    GODWIT_CO_TRY(const auto checkpoints, co_await list_checkpoints(context_, objects_));
    Tail tail;
    if (!checkpoints.empty()) {
      auto manifest = co_await read_manifest(context_, objects_, checkpoints.front());
      if (!manifest && !is_unusable(manifest.error())) co_return fail(std::move(manifest).error());
      if (manifest) tail.checkpoint = *std::move(manifest);
    }
    for (const ListedObject& object : std::views::reverse(segments)) {
      if (object.place.number == 0) continue;
      GODWIT_CO_TRY(const auto bytes,
                    co_await objects_.read(context_, object.key, kMaxSegmentSize));
      GODWIT_CO_TRY(const auto intact, decode_segments(bytes, object.place));
      if (intact.empty()) co_return fail(Code::corrupted, "the end of the log is damaged");
      for (const StoredSegment& stored : intact) {
        if (!stored.segment.entries().empty()) tail.segments.push_back(stored.segment);
      }
      if (!tail.segments.empty()) break;
    }
    co_return history_of(tail);
  }

  /// Completes the facts about a store without a usable log.
  Task<void> examine_remains(OpenFacts& facts, bool has_marker, bool has_catalog) {
    GODWIT_CO_TRY(const auto segments, co_await objects_.list(context_, kSegmentKeys));
    GODWIT_CO_TRY(const auto checkpoints, co_await objects_.list(context_, kCheckpointKeys));
    if (!has_marker && segments.empty() && checkpoints.empty()) facts.log = LogState::absent;
    if (others_ != nullptr) {
      GODWIT_CO_TRY(facts.has_other_source, co_await others_->can_refill(context_));
    }
    if (!has_catalog) co_return Result<void>();
    if (facts.log == LogState::absent) {
      GODWIT_CO_TRY(const bool is_empty, co_await is_emptied());
      if (is_empty && facts.has_other_source) co_return Result<void>();  // It joins as a new store.
      if (is_empty) {
        co_return fail(Error(Code::unavailable, "the store is empty, but has had objects")
                           .with_hint("mount its disk, or delete the data_dir to start afresh"));
      }
    }
    const auto end = co_await find_last_entry(segments);
    if (!end && !is_unusable(end.error())) co_return fail(end.error());
    const bool is_ahead = end && known_.history.reaches(*end);
    facts.catalog = is_ahead ? CatalogState::ahead : CatalogState::diverged;
    co_return Result<void>();
  }

  Task<bool> is_emptied() {
    const std::string all_keys;
    GODWIT_CO_TRY(const replica::Usage usage, co_await catalog_.usage(context_, all_keys));
    const auto listing = objects_.store().list({.page_size = 1});
    GODWIT_CO_TRY(const std::vector<ListEntry> first, co_await listing->next(context_));
    co_return usage.objects > 0 && first.empty();
  }

  Task<OpenedLog> begin_anew() {
    GODWIT_CO_TRY(auto run, co_await Run::begin_anew(context_, background_, objects_, known_.run));
    GODWIT_CO_CHECK(co_await catalog_.set_user(context_, location(), run->id()));
    // The notes are lost with the log.
    const std::string counter(kMissingUsage);
    GODWIT_CO_TRY(const replica::Usage missing, co_await catalog_.usage(context_, counter));
    OpenedLog log{std::move(run), CatalogOrigin::ahead};
    log.remainder.notes.set_is_filling(missing.objects > 0);
    co_return log;
  }

  /// The store then joins like a new target that already has objects.
  Task<OpenedLog> begin_empty() {
    context_.world().mark("a store with a damaged log is refilled");
    const format::Manifest no_rows;
    GODWIT_CO_CHECK(co_await catalog_.begin_load(context_, no_rows));
    GODWIT_CO_TRY(OpenedLog log, co_await begin_anew());
    log.remainder.notes.set_first_known_run(log.run->id().generation);
    co_return log;
  }

  Task<OpenedLog> catch_up(Run::Opened opened, CatalogState state) {
    OpenedLog log{std::move(opened.run), CatalogOrigin::loaded, std::move(opened.tail)};
    // Another process may have relied on a spare that this catalog has released.
    const bool is_continued = known_.checkpoint == from_message(log.tail.checkpoint.place()) &&
                              known_.run == log.tail.end.run;
    if (state == CatalogState::contained && is_continued) {
      log.origin = CatalogOrigin::kept;
    } else if (state != CatalogState::absent) {
      Loader loader(context_, catalog_, true);
      LogReader reader(objects_, loader);
      GODWIT_CO_TRY(Tail again, co_await reader.read(context_));
      // This read has also seen the new run, which must not hide how the last one has ended.
      std::erase_if(again.segments, [&log](const format::Segment& segment) {
        return from_message(segment.place()) > log.tail.end;
      });
      again.end = log.tail.end;
      log.tail = std::move(again);
    }
    const bool is_kept = log.origin == CatalogOrigin::kept;
    context_.world().mark(is_kept ? "an opening keeps the catalog" : "an opening loads a catalog");
    // The catalog has applied only commits, except for the keys that it lists.
    std::set<std::string> unconfirmed = known_.unconfirmed;
    const std::uint64_t confirmed = state == CatalogState::contained ? known_.sequence : 0;
    for (const format::Segment& segment : log.tail.segments) {
      for (const format::Entry& entry : segment.entries()) {
        if (entry.sequence() > std::max(confirmed, log.tail.checkpoint.sequence()))
          add_written_keys(entry, unconfirmed);
      }
    }
    if (unconfirmed != known_.unconfirmed)
      GODWIT_CO_CHECK(co_await catalog_.set_unconfirmed(context_, unconfirmed));
    const std::uint64_t applied = is_kept ? known_.sequence : log.tail.checkpoint.sequence();
    GODWIT_CO_TRY(log.remainder, co_await replay(context_, catalog_, log.tail, applied));
    GODWIT_CO_CHECK(co_await catalog_.set_user(context_, location(), log.run->id()));
    co_return log;
  }

  const Context& context_;
  const Context background_{context_.world()};
  LogObjects& objects_;
  Catalog& catalog_;
  OtherStores* const others_;
  Catalog::Progress known_;
  bool has_looked_again_ = false;
};

}  // namespace

void add_written_keys(const format::Entry& entry, std::set<std::string>& keys) {
  if (entry.is_received() || entry.kind() > format::Entry::PROTECTION) return;
  for (const format::Row& row : entry.rows()) {
    const format::Table table = row.table();
    if (table == format::OBJECT || table == format::VERSION || table == format::RECORD)
      keys.insert(row.key());
  }
}

EpochEnds history_of(const Tail& tail, std::uint64_t last) {
  EpochEnds history(tail.checkpoint.history());
  for (const format::Segment& segment : tail.segments) {
    for (const format::Entry& entry : segment.entries()) {
      if (entry.sequence() > tail.checkpoint.sequence() && entry.sequence() <= last)
        history.extend(entry);
    }
  }
  return history;
}

Task<Remainder> replay(const Context& context, Catalog& catalog, const Tail& tail,
                       std::uint64_t applied) {
  Remainder rest = entries_after(tail, applied);
  auto& buckets = *rest.notes.mutable_complete_buckets();
  std::vector<const Committed*> entries;
  for (Remainder::Piece& piece : rest.pieces) {
    const format::Entry& entry = piece.committed.entry;
    piece.is_applied = entry.sequence() <= std::max(rest.notes.complete(), buckets[entry.bucket()]);
    if (piece.is_applied) entries.push_back(&piece.committed);
  }
  const auto gap = std::ranges::find(rest.pieces, false, &Remainder::Piece::is_applied);
  const auto passed = static_cast<std::size_t>(gap - rest.pieces.begin());
  GODWIT_CO_CHECK(co_await catalog.apply(context, entries, std::span(entries).first(passed)));
  rest.pieces.erase(rest.pieces.begin(), gap);
  buckets.clear();  // The segments with these notes stay as long as their entries.
  co_return rest;
}

Task<OpenedLog> open_log(const Context& context, LogObjects& objects, Catalog& catalog,
                         bool has_marker, OtherStores* others) {
  Opening opening(context, objects, catalog, others);
  co_return co_await opening.run(has_marker);
}

Task<bool> is_log_closed(const Context& context, LogObjects& objects, Catalog& catalog) {
  Loader no_rows(context, catalog, /*loads=*/false);
  LogReader reader(objects, no_rows);
  GODWIT_CO_TRY(const Tail tail, co_await reader.read(context));
  co_return tail.is_closed() && tail.later_claims.empty();
}

}  // namespace godwit::log
