#pragma once

#include "group/body_cache.h"
#include "group/client_stream.h"
#include "group/interface/group_interface.h"
#include "group/record_journal.h"
#include "group/scanner.h"
#include "primary/serving/log_outbox.h"
#include "primary/serving/log_view.h"
#include "primary/serving/monitor.h"
#include "primary/serving/read_routing.h"

namespace godwit::log {

struct GroupOptions {
  ReplicaSetOptions stores;
  ReadPreference read_preference = ReadPreference::primary;
  std::string region = {};  ///< of this process
  Detection detection = {};
  /// Each write waits for its plain object, because programs may read the store directly.
  bool waits_for_installs = false;
  Duration keep_versions{};
  Duration review_retention{};
  std::shared_ptr<BodyCache> cache = {};  ///< may be null; shared by the stores of a mesh
  /// Absent if the caller watches the status and emits its events.
  std::optional<group::StatusLimits> alerts = {};
  /// See ReplicaSet::Observers.
  std::function<void(const format::Entry&)> on_entry = {};
  std::function<void()> on_epoch = {};
};

/// Serves the clients of a group whose primary is a store of this process. In a process without the
/// primary, the calls of clients fail with unavailable, and only the upkeep of the stores goes on.
class PrimaryGroup final : public group::GroupInterface {
 public:
  using SetFactory = std::function<std::unique_ptr<ReplicaSet>(std::span<const ReplicaSet::Setup>)>;

  /// Calls `prepare` for each of `stores`, and passes them to `make_set`. `failures` and `events`
  /// must outlive the result. Errors: those of ReplicaSet::start.
  [[nodiscard]] static Task<std::unique_ptr<PrimaryGroup>> open(
      const Context& context, std::vector<ReplicaSet::Setup> stores, const SetFactory& make_set,
      const GroupOptions& options, FailureLog& failures, Events& events);
  /// Sets the options of a store that follow from the group's.
  void prepare(MemberOptions& member);

  Task<Receipt> apply(const Context& context, const std::string& key, replica::Operation operation,
                      const WriteParams& options) override;
  /// Like `apply`, for a caller that may repeat the operation elsewhere. `amend` completes the
  /// entry.
  [[nodiscard]] Task<Receipt> apply(const Context& context, const std::string& key,
                                    const replica::Operation& operation, const WriteParams& options,
                                    ClientStream& stream, Decision amend = {});
  Task<group::ReadResult> get(const Context& context, const std::string& key,
                              const ReadOptions& options) override;
  Task<Head> head(const Context& context, const std::string& key,
                  const ReadOptions& options) override;
  std::unique_ptr<Listing> list(const ListOptions& range, const ReadOptions& options) override;
  Task<group::RecordChanges> record_changes(const Context& context,
                                            const group::RecordQuery& query) override {
    return journal_.read(context, *this, query);
  }
  group::LocalView& local_view() override { return *view_; }
  group::Outbox* outbox() override { return &*outbox_; }
  GroupStatus status() const override;
  ReplicationMetrics metrics() const override;
  Events& events() override { return events_; }
  asio::awaitable<std::vector<StoreProbe>> probe(const Context& context) override;
  Task<void> close() override;
  /// Like `close`, but leaves the remaining installs to the next process after `patience`.
  [[nodiscard]] asio::awaitable<void> close_within(Duration patience);

  [[nodiscard]] World& world() const { return world_; }
  [[nodiscard]] ReplicaSet& stores() { return *stores_; }
  /// Returns the replica of ReplicaSet::local.
  [[nodiscard]] Replica& replica() const { return stores_->replica(); }
  /// REQUIRES: the store of `member` is open.
  [[nodiscard]] Scanner& scanner_of(const Member& member);
  [[nodiscard]] Monitor& monitor() { return monitor_; }
  [[nodiscard]] const GroupOptions& options() const { return options_; }

 private:
  PrimaryGroup(World& world, GroupOptions options, FailureLog& failures, Events& events);

  [[nodiscard]] ExternalChange judge_delete();
  void observe(const format::Entry& entry);
  [[nodiscard]] bool must_refresh(const std::string& key, bool wants_latest) const;
  [[nodiscard]] Task<void> refresh(const Context& context, const std::string& key);
  void on_epoch();
  void on_move(const MoveReport& move);
  [[nodiscard]] Task<Receipt> write(const Context& context, Leader& leader, const std::string& key,
                                    const replica::Operation& operation, const WriteParams& options,
                                    ClientStream& stream, const Decision& amend);
  [[nodiscard]] Task<format::Row> prepare_content(const Context& context, Leader& leader,
                                                  const std::string& key,
                                                  transfer::PrefetchedBody& bytes,
                                                  const WriteParams& options,
                                                  std::vector<StagedBody>& bodies);
  [[nodiscard]] Task<Member*> source_of(const Context& context, const std::string& key,
                                        const ReadOptions& options);
  [[nodiscard]] Task<group::ReadResult> read(const Context& context, const std::string& key,
                                             const RowFinder& find, const ReadOptions& options);
  /// Returns true if the log has grown meanwhile.
  asio::awaitable<bool> scan_where_due(const Context& context);
  [[nodiscard]] asio::awaitable<void> maintain();
  [[nodiscard]] asio::awaitable<void> scrub_when_due();
  [[nodiscard]] Task<void> scrub_now(Member& member);
  [[nodiscard]] Task<void> count_review_items();
  [[nodiscard]] Task<void> expire();

  World& world_;
  FailureLog& failures_;
  const GroupOptions options_;
  replica::ExternalChanges pace_;
  Monitor monitor_;
  std::unique_ptr<ReplicaSet> stores_;
  std::optional<ReadRouter> router_;
  std::optional<LogView> view_;
  std::optional<LogOutbox> outbox_;
  std::map<const Replica*, Scanner> scanners_;
  std::map<std::string, Omissions> omissions_;  ///< the last result of `omissions_of`
  replica::Usage usage_;                        ///< of all objects, a few seconds ago
  group::RecordJournal journal_;
  Events& events_;
  ReplicationMetrics metrics_;
  std::uint64_t conflicts_ = 0;
  std::map<std::uint64_t, std::uint64_t> set_aside_;  ///< by the epoch of the divergence
  bool are_reviews_counted_ = false;
  ConditionVariable has_work_;
  CancelSource stop_;
  const Context background_;
  TaskGroup loops_;
};

/// Returns the names without a copy, by store. Errors: the catalog's.
[[nodiscard]] Task<std::map<std::string, Omissions>> omissions_of(const Context& context,
                                                                  PrimaryGroup& group);

}  // namespace godwit::log
