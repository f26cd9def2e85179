// The work of the installer on one key. installer.cc schedules that work.
#include <algorithm>

#include "replica/block_patcher.h"
#include "replica/decide/attributes.h"
#include "replica/format/marker.h"
#include "replica/install_errors.h"
#include "replica/installer.h"
#include "store/etag.h"
#include "store/objects.h"
#include "transfer/block_checksums.h"
#include "transfer/bodies.h"

namespace godwit::log {
namespace {

using format::Location;

constexpr Duration kMinRefusalPause = std::chrono::seconds(10);
constexpr Duration kMaxRefusalPause = std::chrono::minutes(10);
/// Installs end one by one, so they would rarely share a commit of a remote catalog by chance.
constexpr Duration kRemoteSaveInterval = std::chrono::milliseconds(50);
/// After this many failed passes in a row, any error of a working store counts as a refusal.
/// Writers and initial syncs wait for that verdict.
constexpr std::uint32_t kAttemptsBeforeRefusal = 4;

/// Reads `body` to its end. Returns false if the body fails its verification.
Task<bool> is_intact(Body& body) {
  Bytes size = 0;
  const Result<void> read = co_await transfer::read_through(body, size);
  if (!read && read.error().code() != Code::corrupted) co_return fail(read.error());
  co_return read.has_value();
}

}  // namespace

/// The work on one key, until that key needs no request or has to wait.
///
/// A pass works on the state that it has read at its start. That is safe although entries change
/// the roles meanwhile, because an obsolete body stays obsolete, and all others are preserved.
class Installer::Pass {
 public:
  Pass(Installer& installer, const Context& context, const std::string& key)
      : installer_(installer), parts_(installer.parts_), context_(context), key_(key) {}

  Task<MonoTime> install(std::uint64_t change) {
    if (begun_ < installer_.first_late_until_) installer_.doubt(key_);
    if (const auto refusal = installer_.refused_.find(key_);
        refusal != installer_.refused_.end() && refusal->second.next_attempt <= begun_)
      installer_.refused_.erase(refusal);
    GODWIT_CO_CHECK(co_await read_state());
    is_seen_ = true;
    const NameFacts recorded = gather_facts();
    const InstallerOptions& options = installer_.options_;
    const bool may_differ = options.has_other_writers || options.submits_changes ||
                            next_install_step(recorded) == InstallStep::fetch;
    // A missing body may have been at the name all along, as in a prefilled target.
    const bool misses_body = find_body(&Location::is_missing) != nullptr;
    is_seen_ = is_settled() && !misses_body && (is_installed(recorded) || !may_differ);
    is_guess_ = !is_seen_ && !may_have_object(recorded);
    is_seen_ |= is_guess_;
    while (true) {
      GODWIT_CO_CHECK(saved_);
      if (is_seen_ && !stranger_) GODWIT_CO_CHECK(co_await repair_damage());
      const NameFacts facts = gather_facts();
      if (is_installed(facts)) installer_.mark_installed(key_, change);
      const InstallStep step = next_install_step(facts);
      const bool ends =
          step == InstallStep::done || step == InstallStep::settle ||
          (facts.is_refused && (step == InstallStep::fetch || step == InstallStep::look));
      if (ends) co_return co_await finish(facts);
      Result<void> executed = co_await execute_or_refuse(step);
      if (executed) continue;
      if (executed.error().code() == Code::no_space) {  // Obsolete spares may hold the room.
        release_obsolete();
        GODWIT_CO_CHECK(co_await save());
      }
      co_return fail(std::move(executed).error());
    }
  }

  Task<ExternalChange> inspect() {
    GODWIT_CO_CHECK(co_await read_state());
    GODWIT_CO_CHECK(co_await examine());
    const NameFacts facts = gather_facts();
    if (is_installed(facts) && !stranger_) co_return ExternalChange::none;
    const InstallStep step = next_install_step(facts);
    Result<ExternalChange> change = ExternalChange::none;
    if (step == InstallStep::review || (step == InstallStep::fetch && has_vanished()))
      change = co_await review();
    // The key may have changed meanwhile, so that the finding is still unexplained.
    if (step == InstallStep::review && change == ExternalChange::none) co_return co_await inspect();
    if (step == InstallStep::review && change == ExternalChange::held)
      change = ExternalChange::written;
    if (!installer_.refused_.contains(key_)) installer_.revisit(key_);
    co_return change;
  }

  // A name changes only while a spare has the body, as in a repair. A spare is copied onto itself,
  // because the next process would take a second spare whose delete may be on its way.
  Task<void> change_class(const format::Row& row, const std::string& wanted) {
    GODWIT_CO_CHECK(co_await read_state());
    GODWIT_CO_TRY(auto known, co_await parts_.catalog.locate(context_, row.body().id()));
    if (!known || known->is_pending() || !has_place(*known)) co_return Result<void>();
    const bool is_current = known->role() == Location::CURRENT;
    if (is_current && (current() == nullptr || current()->id() != known->id()))
      co_return Result<void>();
    Location& body = is_current ? *current() : state_.bodies.emplace_back(*std::move(known));
    GODWIT_CO_TRY(ObjectInfo object, co_await parts_.bodies.head(context_, body));
    // A copy would drop the ACL of another program's object, and could replace its next write.
    const bool has_other_writers =
        installer_.options_.has_other_writers || installer_.options_.submits_changes;
    const bool is_due = std::exchange(object.metadata.storage_class, wanted) != wanted;
    if (is_due && !is_current) {
      const std::string& spare = body.spare_object();
      const PutOptions options{.metadata = std::move(object.metadata)};
      GODWIT_CO_CHECK(co_await parts_.run.check_tenure(context_));
      const auto copied =
          co_await parts_.bodies.copy_spare(context_, row.body(), body, spare, options);
      // A late copy can outlast its version. A spare that the catalog names is never deleted.
      if (!copied) installer_.discard(spare, installer_.record_failure(copied.error()));
      GODWIT_CO_CHECK(copied);
      context_.world().mark("a spare changes its class");
    } else if (is_due && !has_other_writers && body_id_of(object) == body.id()) {
      GODWIT_CO_CHECK(co_await preserve());
      GODWIT_CO_CHECK(co_await replace(wanted));
      context_.world().mark("a plain object changes its class");
    }
    body.set_storage_class(wanted);
    co_return co_await save();
  }

 private:
  Task<void> record_abandoned_body() {
    const auto work = installer_.work_.find(key_);
    if (work == installer_.work_.end() || !work->second.abandoned) co_return Result<void>();
    const Location& staged = *work->second.abandoned;
    // A target may have applied the entry without waiting for this copy.
    GODWIT_CO_TRY(const auto known, co_await parts_.catalog.locate(context_, staged.id()));
    Location body = known.value_or(staged);
    body.set_has_name(staged.has_name());
    body.set_store_etag(staged.store_etag());
    GODWIT_CO_CHECK(co_await parts_.catalog.relocate(context_, {&body, 1}));
    work->second.abandoned.reset();
    co_return Result<void>();
  }

  /// A body counts as kept while it is pinned.
  Task<void> read_state() {
    GODWIT_CO_CHECK(co_await record_abandoned_body());
    GODWIT_CO_TRY(state_, co_await parts_.catalog.state_of(context_, key_));
    const auto work = installer_.work_.find(key_);
    if (work != installer_.work_.end()) {
      for (const std::string& id : std::set(work->second.suspects)) {
        GODWIT_CO_TRY(auto body, co_await parts_.catalog.locate(context_, id));
        const bool is_new = std::ranges::count(state_.bodies, id, &Location::id) == 0;
        if (body && is_new && !body->is_pending()) state_.bodies.push_back(*std::move(body));
      }
    }
    for (Location& body : state_.bodies) {
      // An earlier process has failed to repair the body.
      if (body.is_damaged() && body.role() != Location::OBSOLETE &&
          work != installer_.work_.end()) {
        work->second.damaged.insert(body.id());
        installer_.damage_.remaining.insert(body.id());
      }
      if (body.role() != Location::OBSOLETE) continue;
      auto pin = installer_.pins_.find(body.id());
      if (pin == installer_.pins_.end()) pin = installer_.pins_.find(kAllBodies);
      if (pin == installer_.pins_.end()) continue;
      pin->second.keys.insert(key_);
      pinned_.insert(body.id());
      body.set_role(Location::KEPT);
    }
    co_return Result<void>();
  }

  [[nodiscard]] Location* find_body(auto is_wanted) {
    const auto found = std::ranges::find_if(state_.bodies, is_wanted);
    return found == state_.bodies.end() ? nullptr : &*found;
  }
  [[nodiscard]] Location* current() {
    return find_body([](const Location& body) { return body.role() == Location::CURRENT; });
  }
  [[nodiscard]] Location* occupant() { return find_body(&Location::has_name); }
  /// Only DeleteBucket deletes such an object, and writing it again takes no spare.
  [[nodiscard]] bool is_bucket_marker() const {
    return key_ == replica::first_segment(key_) && state_.row->body().size() == 0 &&
           state_.row->body().adopted_etag().empty();
  }
  /// Returns true if another program may have deleted the current body, which has no place.
  [[nodiscard]] bool has_vanished() { return !is_bucket_marker() && !current()->is_missing(); }
  [[nodiscard]] bool is_settled() const { return !installer_.doubts_.contains(key_); }

  /// Returns false if a conditional create should replace the HEAD, as in an empty target. A wrong
  /// guess costs only the transfer of one small body.
  [[nodiscard]] bool may_have_object(const NameFacts& recorded) {
    constexpr std::uint64_t kEvidence = 4;
    const Work& work = installer_.work_.at(key_);
    return installer_.free_names_ < kEvidence || !parts_.store.capabilities().put_if_absent ||
           parts_.store.capabilities().no_late_writes || !recorded.is_settled ||
           recorded.is_refused || work.refused_since || state_.bodies.size() != 1 ||
           current() == nullptr || !current()->is_missing() || has_place(*current()) ||
           current()->size() > kMiB;
  }

  [[nodiscard]] static Spare spare_of(const Location* body) {
    const bool has_spare = body != nullptr && body->spare_case() != Location::SPARE_NOT_SET;
    return has_spare ? Spare::settled : Spare::none;
  }
  /// A late request of an earlier process can delete that process's spare, or add a checkpoint that
  /// omits the spare. A new spare is ready much sooner than such requests have ended.
  [[nodiscard]] Spare reliable_spare_of(const Location* body) const {
    const bool is_late = context_.world().mono_now() < installer_.first_late_until_;
    return is_late && body != nullptr && !parts_.bodies.has_own_spare(*body) ? Spare::none
                                                                             : spare_of(body);
  }

  [[nodiscard]] Occupant classify(const Location* body) const {
    if (!is_seen_) return Occupant::unseen;
    if (stranger_) return Occupant::unknown;
    if (body == nullptr) return Occupant::nothing;
    if (body->role() == Location::CURRENT) return Occupant::current;
    return body->role() == Location::KEPT ? Occupant::referenced : Occupant::obsolete;
  }

  [[nodiscard]] NameFacts gather_facts() {
    return {.has_current = state_.row.has_value(),
            .occupant = classify(occupant()),
            .is_settled = is_settled(),
            .is_refused = installer_.refused_.contains(key_),
            .is_damaged =
                current() != nullptr && installer_.damage_.remaining.contains(current()->id()),
            .of_current = spare_of(current()),
            .of_occupant = reliable_spare_of(occupant())};
  }

  /// A lasting error concerns only this key, which then counts as installed until its next attempt.
  Task<void> execute_or_refuse(InstallStep step) {
    const Result<void> executed = co_await execute(step);
    installer_.work_.at(key_).awaits_review = !executed && step == InstallStep::review;
    if (std::exchange(is_guess_, false) && !executed) {
      is_seen_ = false;
      fetched_.reset();
      co_return Result<void>();
    }
    if (executed || step == InstallStep::review) co_return executed;
    // A copy within the store can be the first reader to meet damage.
    const Location* const source = step == InstallStep::preserve ? occupant()
                                   : step == InstallStep::put    ? current()
                                                                 : nullptr;
    if (executed.error().code() == Code::corrupted && source != nullptr &&
        !tried_.contains(source->id())) {
      installer_.repair(*source);
      is_seen_ = false;
      co_return Result<void>();
    }
    co_return co_await refuse(executed);
  }

  Task<void> refuse(Result<void> executed) {
    GODWIT_CO_CHECK(saved_);
    Work& work = installer_.work_.at(key_);
    if (!is_lasting(executed.error())) {
      // Some stores refuse an object with the same error as when they fail altogether.
      const InstallRetries retries = *installer_.options_.retries;
      const int left =
          static_cast<int>(std::min(retries.attempts, kAttemptsBeforeRefusal)) - work.failures - 1;
      const bool has_usual_delay = retries.delay == InstallRetries().delay;
      if ((left > 1 && has_usual_delay) || executed.error().code() == Code::no_space)
        co_return executed;
      const bool answers = (co_await parts_.store.head(context_, replica::kMarkerKey)).has_value();
      if (answers && left > 0 && !has_usual_delay)
        work.retry_delay = std::min(retries.delay * (1 << work.failures), retries.max_delay);
      // The store may have returned just now, so it must also have answered before the request.
      if (!std::exchange(work.has_store_answered, answers) || !answers || left > 0)
        co_return executed;
    }
    World& world = context_.world();
    const WallTime since = *(work.refused_since = work.refused_since.value_or(world.wall_now()));
    const Duration pause =
        std::clamp<Duration>(world.wall_now() - since, kMinRefusalPause, kMaxRefusalPause);
    installer_.refused_.insert_or_assign(
        key_, Refusal{executed.error(), since, world.mono_now() + pause, begun_});
    if (current() == nullptr || !current()->is_held())
      parts_.failures.report({"install an object", parts_.store.identity().url}, executed);
    co_return Result<void>();
  }

  Task<void> execute(InstallStep step) {
    switch (step) {
      case InstallStep::look: return examine();
      case InstallStep::review: return review_and_look_again();
      case InstallStep::fetch: return is_bucket_marker() ? replace() : fetch_current();
      case InstallStep::preserve: return preserve();
      case InstallStep::put:
      case InstallStep::remove: return replace();
      case InstallStep::release: return release_current();
      case InstallStep::done:
      case InstallStep::settle: break;
    }
    std::unreachable();
  }

  /// Records the locations, and only then has the released spares deleted, so that no step and no
  /// reader relies on a doomed spare. A failed change may have taken effect, so it ends the pass,
  /// and leaves it to the catalog which of the spares are deleted.
  Task<void> save(std::span<const Location> forgotten = {}) {
    for (Location& body : state_.bodies) body.set_is_pending(!is_settled());
    const bool has_room = installer_.active_ < installer_.options_.max_concurrent_keys;
    if (saved_ && parts_.catalog.is_remote() && has_room)
      saved_ = co_await context_.sleep(until_next(context_.world(), kRemoteSaveInterval));
    if (saved_) saved_ = co_await parts_.catalog.relocate(context_, state_.bodies, forgotten);
    for (const Location& body : std::exchange(released_, {})) {
      if (body.has_spare_object()) parts_.bodies.discard(body.spare_object());
      parts_.bodies.evict(body.id());
    }
    co_return saved_;
  }

  Task<void> take_checksums_from_others(format::Body& content) {
    const Result<GetResult> source = co_await open_elsewhere(content);
    if (!source)
      co_return source.error().code() == Code::corrupted ? Result<void>() : fail(source.error());
    transfer::BlockChecksums checksums;
    transfer::BlockHashingBody hashed(*source->body, checksums);
    GODWIT_CO_TRY(const bool is_whole, co_await is_intact(hashed));
    if (is_whole) content.set_block_checksums(checksums.encode());
    co_return Result<void>();
  }

  /// Returns true if `stranger_` has the bytes of `body`, whatever its metadata says.
  Task<bool> has_bytes_of(const Location& body) {
    if (body.size() != stranger_->size) co_return false;
    GODWIT_CO_TRY(auto content, co_await parts_.catalog.content_of(context_, body));
    const bool has_id = body_id_of(*stranger_) == body.id();
    if (!content) co_return has_id;
    if (content->block_checksums().empty() && (body.is_missing() || has_id))
      GODWIT_CO_CHECK(co_await take_checksums_from_others(*content));
    if (content->block_checksums().empty() && body.size() > 0) co_return false;
    Location equal = body;
    equal.clear_spare();
    equal.set_is_adopted(true);
    equal.set_store_etag(stranger_->etag);
    GODWIT_CO_TRY(const GetResult object,
                  co_await parts_.bodies.open(context_, *content, equal, {}));
    co_return co_await is_intact(*object.body);
  }

  /// An edit of a file keeps the ID, and a replayed location has no ETag that would reveal the
  /// edit.
  Task<bool> is_edit_of_current() {
    const Location* const body = current();
    if (!parts_.store.capabilities().no_late_writes || body == nullptr || body->has_name() ||
        body_id_of(*stranger_) != body->id() || state_.row->body().block_checksums().empty() ||
        stranger_->etag == state_.row->attributes().etag())
      co_return false;
    GODWIT_CO_TRY(const bool is_equal, co_await has_bytes_of(*body));
    co_return !is_equal;
  }

  /// Returns the body that `stranger_` holds, or null. Unless the key is in doubt, only another
  /// program can have put an older body there, which therefore counts as that program's write.
  Task<Location*> identify() {
    const std::string id = body_id_of(*stranger_);
    GODWIT_CO_TRY(const bool is_edited, co_await is_edit_of_current());
    if (is_edited) co_return nullptr;
    const auto is_candidate = [this](const Location& body) {
      return !is_settled() || body.has_name() || body.role() == Location::CURRENT ||
             body.is_missing();
    };
    const auto is_held = [&](const Location& body) {
      return is_candidate(body) && holds(*stranger_, body);
    };
    // An adopted body has only an ETag, which a body with an ID and the same bytes can share.
    Location* named = find_body([&](const Location& body) {
      return body.role() == Location::CURRENT && spare_of(&body) == Spare::none && is_held(body);
    });
    if (named == nullptr)
      named = find_body([&](const Location& body) { return body.id() == id && is_held(body); });
    if (named == nullptr) named = find_body(is_held);
    if (named != nullptr) co_return named;
    // A late request can put a version back that has long had its spare, so is not among the
    // bodies.
    GODWIT_CO_TRY(auto known, co_await parts_.catalog.locate(context_, id));
    if (known && known->key() == key_ && is_held(*known)) {
      if (known->role() != Location::CURRENT)
        co_return &state_.bodies.emplace_back(*std::move(known));
      // A target has applied the body's entry since the pass began.
      GODWIT_CO_CHECK(co_await read_state());
      co_return co_await identify();
    }
    // A backup tool, a mirror tool or `touch` has changed the ID or the ETag.
    for (Location& body : state_.bodies) {
      if (!body.has_name() && body.role() != Location::CURRENT) continue;
      GODWIT_CO_TRY(const bool is_equal, co_await has_bytes_of(body));
      if (!is_equal) continue;
      if (id != body.id()) body.set_is_adopted(true);
      body.clear_is_damaged();
      installer_.damage_.remaining.erase(body.id());
      co_return &body;
    }
    co_return nullptr;
  }

  /// Corrects the locations from the store. Settles the key if no late request can follow.
  Task<void> examine() {
    const auto doubt = installer_.doubts_.find(key_);
    const bool is_in_doubt = doubt != installer_.doubts_.end();
    const MonoTime begun = context_.world().mono_now();
    GODWIT_CO_TRY(stranger_, co_await head_if_exists(context_, parts_.store, key_));
    if (find_body(&Location::is_missing) != nullptr)
      installer_.free_names_ = stranger_ ? 0 : installer_.free_names_ + 1;
    const std::string id = stranger_ ? body_id_of(*stranger_) : "";
    const Location* named = nullptr;
    if (stranger_) {
      GODWIT_CO_TRY(named, co_await identify());
    }
    bool has_changed = false;
    for (Location& body : state_.bodies) {
      const std::string before = body.SerializeAsString();
      body.set_has_name(&body == named);
      if (body.has_name()) body.clear_is_held();
      body.set_is_edited(id == body.id() && !body.has_name() &&
                         (named == nullptr || body.is_edited()));
      if (body.has_name()) body.set_store_etag(std::exchange(stranger_, {})->etag);
      if (is_in_doubt && body.role() != Location::OBSOLETE && spare_of(&body) != Spare::none) {
        GODWIT_CO_TRY(const bool exists, co_await parts_.bodies.has_spare(context_, body));
        if (!exists) body.clear_spare();
      }
      has_changed |= body.SerializeAsString() != before;
    }
    if (has_changed) GODWIT_CO_CHECK(co_await save());
    is_seen_ = true;
    if (!is_in_doubt || installer_.doubts_.at(key_) > begun) co_return Result<void>();
    // A directory can show the effect of a failed request before that effect is durable.
    if (const std::uint64_t failed = installer_.unsure_requests_; failed > installer_.flushed_) {
      GODWIT_CO_CHECK(co_await parts_.store.flush(context_));
      installer_.flushed_ = failed;
    }
    installer_.doubts_.erase(key_);
    co_return Result<void>();
  }

  Task<ExternalChange> review() {
    // The current body is lost, but no program has deleted the object.
    if (!stranger_ && occupant() != nullptr) co_return ExternalChange::kept;
    const auto work = installer_.work_.find(key_);
    const bool has_spare = spare_of(current()) != Spare::none;
    const bool is_uninstalled = work != installer_.work_.end() &&
                                work->second.written > work->second.installed &&
                                (!state_.row || has_spare);
    const bool is_missing = current() != nullptr && current()->is_missing();
    const bool is_held = current() != nullptr && current()->is_held();
    const Finding finding{key_,      stranger_,  state_.row, is_uninstalled,
                          has_spare, is_missing, is_held};
    const std::string id = current() != nullptr ? current()->id() : "";
    // The review may wait for an entry that needs a pause, so the pass counts as waiting meanwhile.
    ++installer_.waiting_;
    if (installer_.is_paused_) installer_.changed_.notify_all();
    Result<ExternalChange> change = co_await parts_.review(context_, finding);
    const Result<void> resumed = co_await installer_.changed_.wait_until(
        context_, [this] { return !installer_.is_paused_; });
    --installer_.waiting_;
    GODWIT_CO_CHECK(change);
    GODWIT_CO_CHECK(resumed);
    GODWIT_CO_CHECK(co_await read_state());
    const bool holds_removal = !stranger_ && change == ExternalChange::held;
    if (current() != nullptr && current()->id() == id && current()->is_held() != holds_removal) {
      current()->set_is_held(holds_removal);
      GODWIT_CO_CHECK(co_await save());
    }
    co_return change;
  }

  Task<void> review_and_look_again() {
    GODWIT_CO_TRY(const ExternalChange change, co_await review());
    is_seen_ = false;
    if (change != ExternalChange::held) co_return Result<void>();
    co_return fail(Error(Code::unavailable, "another program's object is on its way to the primary")
                       .at(location_of(parts_.store, "head", key_)));
  }

  /// Errors, all not applied: `lost_body` if no store has the body.
  Task<GetResult> open_elsewhere(const format::Body& content) {
    if (parts_.others == nullptr) co_return fail(lost_body());
    auto source = co_await parts_.others->open(context_, content, std::nullopt);
    if (source) co_return source;
    unavailable_.insert(content.id());
    const bool is_lost = source.error().code() == Code::not_found;
    Error error = is_lost ? lost_body() : std::move(source).error();
    // A body that its source keeps refusing is as absent as a lost one.
    if (!is_lost && is_lasting(error)) error = std::move(error).with(Reason::hole);
    co_return fail(std::move(error).with(Outcome::not_applied));
  }

  /// Gets the current body from another store, unless another program's delete counts.
  Task<void> fetch_current() {
    if (has_vanished()) {
      const std::string id = current()->id();
      GODWIT_CO_TRY(const ExternalChange change, co_await review());
      if (change == ExternalChange::held) co_return fail(held_removal());
      if (change != ExternalChange::kept || current() == nullptr || current()->id() != id) {
        is_seen_ = false;
        co_return Result<void>();
      }
      if (parts_.others != nullptr) ++installer_.damage_.put_back;
    }
    // Most such bodies belong to an initial sync, and are written only once.
    if (!is_settled() || occupant() != nullptr) co_return co_await fill(*current());
    GODWIT_CO_TRY(fetched_, co_await open_elsewhere(state_.row->body()));
    co_return co_await replace();
  }

  /// Copies `body` from another store to a spare.
  Task<void> fill(Location& body) {
    GODWIT_CO_TRY(auto content, co_await parts_.catalog.content_of(context_, body));
    if (!content) {  // A part has no row under its key. A read verifies the part.
      content.emplace().set_id(body.id());
      content->set_size(body.size());
    }
    std::optional<BlockPatcher> patcher;
    if (tried_.contains(body.id()) && has_place(body) && parts_.others != nullptr &&
        body.size() > 0 && is_verified_before_release(*content))
      patcher.emplace(context_, parts_.bodies, *parts_.others, *content, body);
    auto opening = patcher ? patcher->open(BlockPatcher::Side::others, {0, body.size()}, {})
                           : open_elsewhere(*content);
    GODWIT_CO_TRY(const GetResult source, co_await std::move(opening));
    PutOptions options{.metadata = with_body_id(source.info.metadata, body.id())};
    options.metadata.storage_class.clear();  // It is a class of the other store's service.
    co_return co_await write_spare(body, [&](const std::string& name) {
      return parts_.bodies.stream(context_, source, name, options);
    });
  }

  /// Tries each damaged body once in a pass.
  Task<void> repair_damage() {
    Work& work = installer_.work_.at(key_);
    for (const std::string& id : std::set(work.damaged)) {
      if (!tried_.insert(id).second) continue;
      Location* const body = find_body([&id](const Location& each) { return each.id() == id; });
      if (body != nullptr && body->role() != Location::OBSOLETE &&
          installer_.damage_.remaining.contains(id)) {
        GODWIT_CO_TRY(const auto content, co_await parts_.catalog.content_of(context_, *body));
        const bool is_disputed = work.requested.erase(id) == 0 && content &&
                                 !content->adopted_etag().empty() &&
                                 !content->block_checksums().empty();
        Result<void> filled = fail(disputed_damage().at(location_of(parts_.store, "get", key_)));
        if (!is_disputed) filled = co_await fill(*body);
        GODWIT_CO_CHECK(saved_);
        parts_.failures.report({"repair an object", parts_.store.identity().url}, filled);
        body->set_is_damaged(!filled && has_place(*body));
        if (!filled) continue;
        if (body == current() && body->has_name()) {
          if (Result<void> replaced = co_await replace(); !replaced) {
            GODWIT_CO_CHECK(co_await refuse(std::move(replaced)));
            continue;
          }
        }
        context_.world().mark("a damaged body is repaired");
        ++installer_.damage_.repaired;
      }
      work.damaged.erase(id);
      installer_.damage_.remaining.erase(id);
    }
    co_return Result<void>();
  }

  /// Gives `body` the spare object that `write` creates.
  Task<void> write_spare(Location& body, std::function<Task<PutResult>(const std::string&)> write) {
    const std::string name = parts_.bodies.new_spare(body);
    if (auto written = co_await write(name); !written) {
      parts_.bodies.discard(name, installer_.record_failure(written.error()));
      co_return fail(std::move(written).error());
    }
    release(body);
    body.set_spare_object(name);
    body.clear_is_held();
    body.clear_storage_class();
    const Result<void> saved = co_await save();
    saved ? parts_.bodies.mark_recorded(name) : parts_.bodies.discard(name);
    co_return saved;
  }

  Task<void> preserve() {
    Location& body = *occupant();
    // Only a link works on a full disk.
    const auto work = installer_.work_.find(key_);
    const PutOptions options{.is_background = work != installer_.work_.end() &&
                                              !work->second.is_awaited &&
                                              work->second.failures == 0};
    // A body that no store can repair must not keep its successor from the name.
    const bool verifies = !tried_.contains(body.id());
    co_return co_await write_spare(body, [&](const std::string& name) {
      return parts_.bodies.copy_occupant(context_, body, name, options, verifies);
    });
  }

  /// Moves a body from its segment or its parts to one object, so that those can go.
  Task<void> extract(Location& body) {
    // A replay repeats spares that are gone, and a refused name keeps `examine` from noticing.
    if (!is_seen_) {
      GODWIT_CO_TRY(const bool exists, co_await parts_.bodies.has_spare(context_, body));
      if (!exists) body.clear_spare();
      if (!exists) co_return Result<void>();
    }
    const PutOptions options{.metadata = with_body_id({}, body.id())};
    const format::Body unverified;  // Its row keeps the checksums.
    co_return co_await write_spare(body, [&](const std::string& name) {
      return parts_.bodies.copy_spare(context_, unverified, body, name, options);
    });
  }

  /// Writes the current body to the key's name, with the metadata of its row.
  Task<PutResult> put_current(const Context& context, const std::string& storage_class) {
    const Capabilities& store = parts_.store.capabilities();
    const format::Row& row = *state_.row;
    Metadata metadata = metadata_of(row.attributes());
    const std::optional<GetResult> fetched = std::exchange(fetched_, {});
    if (!row.body().adopted_etag().empty() && fetched) {
      metadata = with_class_of(row, fetched->info.metadata);
    } else if (!row.body().adopted_etag().empty()) {
      GODWIT_CO_TRY(ObjectInfo spare, co_await parts_.bodies.head(context, *current()));
      metadata = with_class_of(row, std::move(spare.metadata));
    }
    if (!storage_class.empty()) metadata.storage_class = storage_class;
    PutOptions options{.metadata = with_body_id(std::move(metadata), row.body().id())};
    const auto etag = ContentEtag::parse(row.attributes().etag());
    if (etag && etag->parts == 0 && current()->has_spare_segment())
      options.content_etag = row.attributes().etag();
    const Location* const replaced = occupant();
    if (replaced == nullptr && store.put_if_absent) {
      options.condition = Condition::absent;
    } else if (replaced != nullptr && store.put_if_match) {
      options.condition = Condition::matches;
      options.etag = replaced->store_etag();
    }
    options.s3_etag = fetched.has_value();
    const auto work = installer_.work_.find(key_);
    options.is_background = work != installer_.work_.end() && !work->second.is_awaited;
    if (fetched) co_return co_await parts_.bodies.stream(context, *fetched, key_, options);
    co_return co_await parts_.bodies.copy_spare(context, row.body(), *current(), key_, options);
  }

  Task<PutResult> remove_occupant(const Context& context) {
    const bool has_condition = parts_.store.capabilities().remove_if_match;
    const RemoveOptions options{.if_match = has_condition ? occupant()->store_etag() : ""};
    GODWIT_CO_CHECK(co_await remove_one(context, parts_.store, key_, options));
    co_return PutResult();
  }

  /// Makes the name hold the current body, or nothing.
  Task<void> replace(std::string storage_class = {}) {
    const auto request = [&](const Context& context) {
      return state_.row ? put_current(context, storage_class) : remove_occupant(context);
    };
    GODWIT_CO_TRY(const PutResult replaced,
                  co_await installer_.change_name(context_, key_, request));
    for (Location& body : state_.bodies) {
      body.set_has_name(body.role() == Location::CURRENT);
      body.clear_is_edited();
      if (!body.has_name()) continue;
      body.set_store_etag(replaced.etag);
      body.clear_storage_class();
    }
    co_return Result<void>();
  }

  void release(Location& body) {
    released_.push_back(body);
    body.clear_spare();
  }

  /// Releases and returns the obsolete bodies that are no part of another body's spare.
  std::vector<Location> release_obsolete() {
    std::set<std::string> needed_parts;
    for (const Location& body : state_.bodies) {
      if (body.role() == Location::OBSOLETE) continue;
      for (const format::Body& part : body.spare_parts().parts()) needed_parts.insert(part.id());
    }
    std::vector<Location> obsolete;
    for (Location& body : state_.bodies) {
      if (body.role() != Location::OBSOLETE || needed_parts.contains(body.id())) continue;
      release(body);
      obsolete.push_back(body);
    }
    return obsolete;
  }

  Task<void> release_current() {
    release(*current());
    co_return Result<void>();
  }

  /// Tidies the other bodies, records the result, and returns the time of the next pass.
  Task<MonoTime> finish(const NameFacts& facts) {
    for (Location& body : state_.bodies) {
      if (body.role() == Location::OBSOLETE) continue;
      const bool is_kept = body.role() == Location::KEPT && !pinned_.contains(body.id());
      // Another program has destroyed the body, or the store has never had it.
      if (is_kept && !has_place(body)) body.set_is_missing(parts_.others != nullptr);
      if (body.is_missing() && !has_place(body) && !pinned_.contains(body.id()) &&
          !unavailable_.contains(body.id())) {
        Result<void> filled = co_await fill(body);
        // A target that has handed over an object can supply that body only after the entry.
        if (!filled && is_kept && filled.error().code() == Code::corrupted &&
            installer_.work_.at(key_).failures < 2 && !installer_.refused_.contains(key_))
          co_return fail(std::move(filled).error());
        if (!filled && is_kept && filled.error().code() == Code::corrupted)
          filled = fail(lost_version().caused_by(filled.error()));
        if (!filled) GODWIT_CO_CHECK(co_await refuse(std::move(filled)));
      }
      const bool stays_in_spare = is_kept || facts.is_refused;
      if (stays_in_spare && (body.has_spare_segment() || body.has_spare_parts()))
        GODWIT_CO_CHECK(co_await extract(body));
    }
    std::vector<Location> forgotten = release_obsolete();
    if (!may_forget(facts)) forgotten.clear();
    if (!state_.bodies.empty()) GODWIT_CO_CHECK(co_await save(forgotten));
    const auto refusal = installer_.refused_.find(key_);
    if (refusal == installer_.refused_.end())
      co_return facts.is_settled ? kNoDeadline : installer_.doubts_.at(key_);
    const auto is_lacking = [this](const Location& body) {
      return body.role() != Location::OBSOLETE && !has_place(body) && !pinned_.contains(body.id());
    };
    refusal->second.lacks_body =
        refusal->second.error.code() == Code::corrupted || find_body(is_lacking) != nullptr;
    refusal->second.missing_bodies =
        static_cast<std::uint64_t>(std::ranges::count_if(state_.bodies, [&](const Location& body) {
          return body.is_missing() && is_lacking(body);
        }));
    refusal->second.lacks_current = current() != nullptr && is_lacking(*current());
    refusal->second.is_held = refusal->second.lacks_current && current()->is_held();
    co_return refusal->second.next_attempt;
  }

  Installer& installer_;
  const Parts& parts_;
  const Context context_;
  const std::string& key_;
  KeyState state_;
  const MonoTime begun_ = context_.world().mono_now();
  bool is_seen_ = false;
  bool is_guess_ = false;               ///< The name is only assumed to be free.
  std::optional<ObjectInfo> stranger_;  ///< an occupant that is none of the key's bodies
  std::optional<GetResult> fetched_;    ///< the current body, from another store
  std::set<std::string> unavailable_;   ///< the IDs of the bodies that no other store has supplied
  std::set<std::string> tried_;         ///< the IDs of the damaged bodies whose repair has begun
  std::set<std::string> pinned_;        ///< the IDs of the obsolete bodies that count as kept
  std::vector<Location> released_;      ///< with the spares that the next `save` gives up
  Result<void> saved_;                  ///< the result of the last `save`
};

Task<MonoTime> Installer::run_pass(const Context& context, const std::string& key,
                                   std::uint64_t change) {
  co_return co_await Pass(*this, context, key).install(change);
}

Task<ExternalChange> Installer::inspect(const Context& context, const std::string& key) {
  const bool is_staging = names_.held(key) && !work_.contains(key) && !inspected_.contains(key);
  if (is_staging) co_return ExternalChange::none;
  const auto inspected = inspected_.insert(key);
  const auto turn = co_await take_turn(context, key);
  ++inspections_;
  Result<ExternalChange> change = turn ? Result<ExternalChange>() : fail(turn.error());
  if (turn) change = co_await Pass(*this, context, key).inspect();
  --inspections_;
  inspected_.erase(inspected);
  if (is_paused_) changed_.notify_all();
  co_return change ? change : fail(blame_store(std::move(change).error()));
}

Task<void> Installer::change_class(const Context& context, const format::Row& row,
                                   const std::string& storage_class) {
  const std::string& key = row.key();
  if (names_.held(key)) co_return Result<void>();
  GODWIT_CO_TRY(const KeyLocks::Held turn, co_await take_turn(context, key));
  if (work_.contains(key) || world_.mono_now() < first_late_until_) co_return Result<void>();
  ++inspections_;
  const Result<void> moved = co_await Pass(*this, context, key).change_class(row, storage_class);
  --inspections_;
  if (is_paused_) changed_.notify_all();
  // An ordinary pass releases the spare, and repairs the effect of any failed request.
  moved ? revisit(key, Start::at_once) : doubt(key);
  co_return moved;
}

}  // namespace godwit::log
