#pragma once

#include "log/local/replica.h"
#include "log/primary/succession.h"

namespace godwit::log {

/// The key of the format::EpochRecord.
inline constexpr std::string_view kEpochKey = ".godwit/system/epoch";

struct MemberOptions {
  ReplicaOptions replica;
  bool is_read_replica = false;
  Duration sync_timeout = std::chrono::seconds(30);
  Duration check_interval = std::chrono::seconds(30);  ///< of a working store
  Duration check_timeout = std::chrono::seconds(5);
  Duration scrub_interval{};  ///< 0: never
};

/// One store of a group, which may be unreachable. Opens the store's replica as soon as possible,
/// and keeps checking the store. Thread safety: engine executor only.
class Member final : private OtherStores {
 public:
  /// The member's group.
  class Group {
   public:
    virtual ~Group() = default;
    /// Returns all members, the primary first.
    [[nodiscard]] virtual std::vector<Member*> members() = 0;
    /// Learns that the journal of `member` has made progress, or that the member's health has
    /// changed.
    virtual void on_change(Member& member) = 0;
  };

  /// `group` and the resources must outlive this object.
  Member(World& world, Group& group, Replica::Resources resources, MemberOptions options)
      : world_(world), group_(group), resources_(resources), options_(std::move(options)) {}

  /// Opens and checks the store until `context` is cancelled.
  [[nodiscard]] asio::awaitable<void> run(Context context);
  /// Checks the store now.
  void check_soon();
  /// Switches between frequent checks of the store and the configured interval.
  void set_check_interval(std::optional<Duration> interval);
  void set_paused(bool is_paused);
  void set_serves_reads(bool serves_reads) { serves_reads_ = serves_reads; }

  [[nodiscard]] const std::string& name() const { return options_.replica.store; }
  [[nodiscard]] const MemberOptions& options() const { return options_; }
  [[nodiscard]] Store& store() const { return resources_.store; }
  /// Returns null until the store has been opened. The replica then lives as long as the member.
  [[nodiscard]] Replica* replica() const { return replica_.get(); }
  [[nodiscard]] OtherStores& others() { return *this; }

  /// Returns true until the first attempt to open the store has ended.
  [[nodiscard]] bool is_opening() const { return !replica_ && last_check_.has_value(); }
  [[nodiscard]] bool is_paused() const { return is_paused_; }
  /// Returns false if an operator has taken this target out of the read preferences.
  [[nodiscard]] bool serves_reads() const { return serves_reads_; }
  /// Returns why the store takes no entries now, or null.
  [[nodiscard]] const Error* fault() const;
  [[nodiscard]] bool is_available() const { return replica_ && fault() == nullptr && !is_paused_; }
  /// Returns true if a read is worth a try.
  [[nodiscard]] bool is_readable() const;
  /// Returns true if the last three checks have failed, and the first was at least `time` ago.
  [[nodiscard]] bool is_down_for(Duration time) const;
  /// Returns true if another process has opened the store.
  [[nodiscard]] bool is_displaced() const { return replica_ && replica_->run().error(); }
  [[nodiscard]] bool is_filling() const;
  /// Returns the duration of the last successful check.
  [[nodiscard]] Duration latency() const { return latency_; }

  // REQUIRES, for these calls: the store is open. Errors: those of the store and the catalog.

  /// Makes the store refuse the epochs before `epoch`, durably. Returns false if the store refuses
  /// `epoch` itself.
  [[nodiscard]] Task<bool> promise(const Context& context, const Epoch& epoch);
  /// Returns the latest epoch that the store has promised or seen.
  [[nodiscard]] Epoch promised() const;
  /// Returns the record in the store's received state, if any.
  [[nodiscard]] Task<std::optional<format::EpochRecord>> read_record(const Context& context);

  // These calls use only the catalog's database, which survives a new catalog.

  [[nodiscard]] Task<std::optional<LastEpoch>> read_last_epoch();
  [[nodiscard]] Task<void> save_last_epoch(const LastEpoch& last);

 private:
  Task<bool> can_refill(const Context& context) override;
  Task<GetResult> open(const Context& context, const format::Body& body,
                       const std::optional<ByteRange>& range) override;
  Task<void> add_review_item(const Context& context, const format::Row& item) override;

  [[nodiscard]] Task<void> open_replica(const Context& context);

  World& world_;
  Group& group_;
  Replica::Resources resources_;
  const MemberOptions options_;
  std::unique_ptr<Replica> replica_;
  std::optional<Place> promised_in_;  ///< the segment with the last promise
  Result<void> last_check_;
  int failed_checks_ = 0;
  MonoTime failing_since_{};
  Duration latency_{};
  std::optional<Duration> check_interval_;
  bool is_paused_ = false;
  bool serves_reads_ = true;
  ConditionVariable is_due_;
};

/// Adds `item` to `draft`, unless the item exists. Errors: the catalog's.
[[nodiscard]] Result<void> put_if_absent(Draft& draft, const format::Row& item);

}  // namespace godwit::log
