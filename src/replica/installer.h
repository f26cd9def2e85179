#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "godwit/types.h"
#include "replica/bodies.h"
#include "replica/catalog.h"
#include "replica/decide/install_step.h"
#include "replica/log/run.h"
#include "replica/other_stores.h"
#include "world/failure_log.h"

// Makes a store's plain objects match the catalog's rows.
//
// For each key with work, the installer gathers NameFacts, executes `next_install_step`, and
// repeats. It writes nothing to the log. After a request with an unknown outcome, the key is in
// *doubt* until the late write window has passed: the installer then examines the name and the
// spares before it acts, and releases nothing. After an unclean start, every key is in doubt.
//
// The installer also *fills* the store: it copies each missing body from another store.
namespace godwit::log {

/// The time within which a displaced process has cancelled its requests.
inline constexpr Duration kInstallerHandoverTime = 2 * kHandoverTime + std::chrono::seconds(1);

/// A name whose content the catalog does not explain.
struct Finding {
  const std::string& key;
  const std::optional<ObjectInfo>& object;  ///< absent: the current body has vanished
  const OptionalRow& row;                   ///< the current version, as the installer has read it
  bool is_uninstalled = false;  ///< The last write awaits its install, so it is the later one.
  bool has_spare = false;       ///< The store still has the body of `row`.
  bool is_missing = false;      ///< The store has never had that body.
  bool is_held = false;         ///< An earlier review has left the delete to an operator.
  bool is_restored = false;     ///< A snapshot may have brought the object back.
};

/// Returns true if a retry of the request is unlikely to succeed soon.
[[nodiscard]] bool is_lasting(const Error& error);
/// Returns the error for a body that is nowhere in the store.
[[nodiscard]] Error lost_body();
/// Makes sure that a store's refusal of an object does not look like a fault of the client or of
/// godwit.
[[nodiscard]] Error blame_store(Error error);

/// How the installer repeats a request that fails although the store works.
struct InstallRetries {
  /// The store has refused the key after this many attempts, or after four. Retries then slow down.
  std::uint32_t attempts = 4;
  Duration delay = std::chrono::seconds(1);  ///< doubles with each attempt
  Duration max_delay = std::chrono::minutes(1);
};

struct InstallerOptions {
  Duration late_write_window = std::chrono::minutes(1);
  bool has_other_writers = false;  ///< Examine each name before it is changed.
  /// Another program's write counts even while the store is a target. Also examines each name.
  bool submits_changes = false;
  std::size_t max_concurrent_keys = 64;
  /// Shared, so that a reload reaches a running installer.
  std::shared_ptr<InstallRetries> retries = std::make_shared<InstallRetries>();
  /// Learns the key and the start of each successful pass.
  std::function<void(const std::string& key, MonoTime begun)> on_pass = {};
  /// Learns of each failed pass, and of each failed fetch of a body by the store's follower.
  std::function<void(const std::string& key)> on_failure = {};
};

/// Thread safety: engine executor only.
class Installer {
 public:
  /// The parts of the replica. All outlive the installer.
  struct Parts {
    Store& store;
    Run& run;
    Catalog& catalog;
    Bodies& bodies;
    FailureLog& failures;
    /// Commits an entry that explains a finding. Returns `held` for an object if that entry is
    /// still on its way from the primary. Only a vanished body may stay unexplained.
    std::function<Task<ExternalChange>(const Context&, const Finding&)> review;
    OtherStores* others = nullptr;  ///< null in a group of one store
  };

  /// Requests of earlier processes can change any name until `late_until`.
  Installer(World& world, Parts parts, const InstallerOptions& options, MonoTime late_until);

  /// Installs the scheduled keys until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);

  /// Reports a write of `key`, which outranks any object that appears before its install.
  void schedule(const std::string& key);
  enum class Start : std::uint8_t { next_burst, at_once };
  /// Reports any other change of the bodies of `key`.
  void revisit(const std::string& key, Start start = Start::next_burst);
  /// Schedules a key whose locations in the catalog may be outdated, also by a request that can
  /// arrive until `late_until`.
  void doubt(const std::string& key, MonoTime late_until = {});
  /// Schedules the key of a body whose copies may be gone.
  void suspect(const format::Location& body);
  enum class Repair : std::uint8_t { automatic, requested };
  /// Replaces the copies of a damaged body by one from another store, if possible. The checksums
  /// of another program's object stem from a later read, so only an operator can request its
  /// repair.
  void repair(const format::Location& body, Repair kind = Repair::automatic);
  /// Schedules a key that an earlier process may have installed, wholly or in part.
  void inherit(const std::string& key);
  /// Records that a request has just failed. Returns the time until which it can take effect.
  MonoTime record_failure(const Error& error);
  /// Returns the time until which any request so far can still take effect.
  [[nodiscard]] MonoTime late_until() const { return last_late_until_; }

  /// HEADs the name `key`, and has a difference reviewed. Does nothing while a body is being
  /// staged under that name.
  [[nodiscard]] Task<ExternalChange> inspect(const Context& context, const std::string& key);

  /// Gives the object with the body of `row` a class of the store's service, and records that in
  /// the body's location. Does nothing while the key has other work.
  [[nodiscard]] Task<void> change_class(const Context& context, const format::Row& row,
                                        const std::string& storage_class);

  /// Keeps the body `id` while the result exists, even if no row needs the body any more. Has no
  /// effect on a body that has been released already. The result must not outlive the installer.
  [[nodiscard]] std::shared_ptr<void> pin(const std::string& id);
  /// An argument of `pin`. No body has this ID.
  static constexpr const char* kAllBodies = "*";
  /// Waits until no key is being worked on, and starts no work while the result exists.
  [[nodiscard]] Task<std::shared_ptr<void>> pause(const Context& context);
  /// Tries the refused keys again now.
  void retry_refusals();

  /// Deletes the object of a staged body that no entry has taken.
  void abandon(const format::Location& body);
  /// Deletes a spare, but not before `earliest`.
  void discard(std::string spare, MonoTime earliest = {});

  /// Returns the exclusive use of the name `key` if a new body may be staged there.
  [[nodiscard]] Task<std::optional<KeyLocks::Held>> reserve_name(const Context& context,
                                                                 const std::string& key);

  using NameRequest = std::function<Task<PutResult>(const Context&)>;
  /// Sends a request that changes the name `key`, and cancels it if another process opens the
  /// store. After an error, the key is in doubt. REQUIRES: the caller has the exclusive use of the
  /// name.
  [[nodiscard]] Task<PutResult> change_name(const Context& context, const std::string& key,
                                            NameRequest request);

  // The waits fail with the errors of `context`, and once the run or the installer has ended.

  /// Waits until a program that reads the store finds the applied state of `key`, or the store has
  /// refused that name.
  [[nodiscard]] Task<void> wait_until_installed(const Context& context, const std::string& key);
  /// Waits until `is_busy_with(key)` is false.
  [[nodiscard]] Task<void> wait_until_done(const Context& context, const std::string& key);
  /// Waits until all changes so far are installed. Errors: also timed_out after `patience` without
  /// an install.
  [[nodiscard]] Task<void> catch_up(const Context& context, Duration patience);
  /// Waits until at most `max_keys` keys are not installed.
  [[nodiscard]] Task<void> wait_for_backlog(const Context& context, std::size_t max_keys);
  /// Waits until all work is done that needs no further waiting.
  [[nodiscard]] Task<void> wait_until_idle(const Context& context);

  /// Why a key has no plain object: the store refuses the name, or has lost the body (corrupted).
  struct Refusal {
    Error error;
    WallTime since;
    MonoTime next_attempt;
    MonoTime last_attempt;             ///< when the refused pass has begun
    std::uint64_t missing_bodies = 0;  ///< of the key, which the store has never had
    bool lacks_body = false;           ///< The store has no copy of one of the key's bodies.
    bool lacks_current = false;        ///< The store has no copy of the current body.
    bool is_held = false;              ///< Another program's delete awaits review.
  };
  [[nodiscard]] const std::map<std::string, Refusal>& refusals() const { return refused_; }
  /// Returns true if the last write of a plain object or a spare has found the store full.
  [[nodiscard]] bool is_store_full() const { return is_store_full_; }
  /// Returns true if reads of `key` may come from a spare, and so not notice another object.
  [[nodiscard]] bool has_work_for(const std::string& key) const { return work_.contains(key); }
  /// Returns true until a pass over the last change of `key` has ended, at best with a refusal.
  [[nodiscard]] bool is_busy_with(const std::string& key) const;
  /// The bodies that await their repair, by ID, and the number of successful repairs.
  struct Damage {
    std::set<std::string> remaining;
    std::uint64_t repaired = 0;
    std::uint64_t put_back = 0;  ///< the vanished objects that another store has to supply
  };
  [[nodiscard]] const Damage& damage() const { return damage_; }
  [[nodiscard]] bool is_in_doubt(const std::string& key) const { return doubts_.contains(key); }
  /// Returns the number of keys whose plain objects a late request can still change, apart from
  /// the refused keys.
  [[nodiscard]] std::size_t doubts() const;
  [[nodiscard]] std::size_t backlog() const { return not_installed_.size(); }

 private:
  class Pass;

  /// A key with work. A key is either due at some time, or being installed.
  struct Work {
    std::uint64_t changed = 0;    ///< the number of the key's last change
    std::uint64_t written = 0;    ///< the last change that comes from an entry
    std::uint64_t installed = 0;  ///< the last change that the plain object reflects
    std::uint64_t passed = 0;     ///< the last change whose pass has ended without an error
    std::optional<MonoTime> due;
    int failures = 0;                 ///< of passes, since the last complete one
    bool has_store_answered = false;  ///< after the last of those failures
    std::optional<WallTime> refused_since;
    std::optional<Duration> retry_delay;  ///< if the last failure concerns only this key
    bool is_awaited = false;
    /// The last pass has failed to commit a review. A close does not wait for such a key.
    bool awaits_review = false;
    std::set<std::string> suspects;   ///< the IDs of further bodies to examine
    std::set<std::string> damaged;    ///< those of them that await their repair
    std::set<std::string> requested;  ///< those whose repair an operator has requested
    /// A body that may have the key's name, although the catalog does not know that yet.
    std::optional<format::Location> abandoned;
  };

  struct Pin {
    std::size_t holders = 0;
    std::set<std::string> keys;  ///< whose passes have kept a body for this pin
  };

  [[nodiscard]] Task<void> wait_until(const Context& context, std::function<bool()> is_met);
  [[nodiscard]] Task<void> delete_spares(const Context& context);
  [[nodiscard]] asio::awaitable<void> watch_tenure(Context context);
  void mark_installed(const std::string& key, std::uint64_t change);
  void set_due(const std::string& key, Work& work, MonoTime due);
  /// Takes the name of `key`, and waits for the end of a pause.
  [[nodiscard]] Task<KeyLocks::Held> take_turn(const Context& context, const std::string& key);
  /// Installs the key's change number `change`. Returns the time of the next pass, or kNoDeadline.
  [[nodiscard]] Task<MonoTime> run_pass(const Context& context, const std::string& key,
                                        std::uint64_t change);
  [[nodiscard]] asio::awaitable<void> install(Context context, std::string key);

  World& world_;
  const Parts parts_;
  const InstallerOptions options_;
  const MonoTime first_late_until_;
  MonoTime last_late_until_;
  std::map<std::string, Work> work_;
  std::set<std::pair<MonoTime, std::string>> queue_;
  std::set<std::string> not_installed_;
  std::map<std::string, MonoTime> doubts_;  ///< with the time of the last possible late request
  std::map<std::string, Refusal> refused_;
  Damage damage_;
  std::map<std::string, Pin> pins_;  ///< by ID
  KeyLocks names_;  ///< held by a pass, an inspection, or a body that is staged under its name
  std::multiset<std::string> inspected_;
  CancelSource tenure_;
  std::size_t name_requests_ = 0;  ///< in flight
  ConditionVariable has_name_requests_;
  const std::shared_ptr<RetryBudget> no_retries_ = std::make_shared<RetryBudget>(0);
  ConditionVariable changed_;
  ConditionVariable has_work_;
  std::uint64_t changes_ = 0;
  std::uint64_t installs_ = 0;
  std::uint64_t free_names_ =
      0;  ///< that the last examinations of missing bodies have found in a row
  std::uint64_t unsure_requests_ = 0;  ///< failed with an unknown outcome
  std::uint64_t flushed_ = 0;          ///< their number at the last Store::flush
  std::size_t active_ = 0;
  std::size_t waiting_ = 0;      ///< the active passes and inspections without their turn
  std::size_t inspections_ = 0;  ///< that have their names; includes the changes of class
  bool is_paused_ = false;
  bool has_stopped_ = false;
  bool is_store_full_ = false;
};

}  // namespace godwit::log
