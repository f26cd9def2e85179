#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "godwit/postgres.h"
#include "postgres/address.h"
#include "postgres/history.h"
#include "world/time.h"

namespace godwit::postgres {

/// What a primary says of a standby that follows it, or has a slot there.
struct Follower {
  std::string name;
  bool is_streaming = false;
  std::optional<std::uint64_t> position;  ///< that it has replayed; absent: we may not know
};

/// What a server said of itself.
struct Sight {
  MonoTime asked{};  ///< just before
  bool is_standby = false;
  std::uint64_t cluster = 0;
  std::uint32_t timeline = 0;
  std::uint64_t position = 0;  ///< written by a primary, replayed by a standby
  /// Of a primary that was promoted while we looked: where the timeline that it followed has ended.
  std::optional<std::uint64_t> promoted_at;
  Duration clock{};                     ///< the server's, since 1970
  std::optional<Duration> last_commit;  ///< that a standby has replayed, by the primary's clock
  std::optional<Duration> started;      ///< when the server was, by its clock
  std::vector<Follower> followers;      ///< of a primary that is the only server we know
};

/// What is known of the servers of a cluster: from what they say to who may take which call. Pure:
/// the time is given.
///
/// Thread-safety: none.
class View {
 public:
  View(std::vector<std::string> names, Duration max_lag, Duration check_interval);

  // What happens.
  void asked(std::size_t server, MonoTime now);
  void answered(std::size_t server, const Sight& sight);
  void failed(std::size_t server, const Error& why, Reached reached);
  /// Where timelines have ended, as the primary's own record has it.
  void learn_ends(const std::map<std::uint32_t, std::uint64_t>& ends);

  // What follows from it.

  /// Who takes writes. Failure: precondition_failed for two that say they do; unavailable for none,
  /// with all their names and roles.
  [[nodiscard]] Result<std::size_t> primary(MonoTime now) const;
  /// There was a primary, so that another one may come.
  [[nodiscard]] bool has_seen_primary() const { return timeline_ != 0; }
  /// Whether a standby can answer a read; `max_lag`: none, the cluster's own.
  [[nodiscard]] bool is_fresh(std::size_t server, std::optional<Duration> max_lag,
                              MonoTime now) const;
  /// A standby that answers, however much it lags.
  [[nodiscard]] bool is_usable(std::size_t server, MonoTime now) const;
  [[nodiscard]] bool is_silent(std::size_t server, MonoTime now) const;
  [[nodiscard]] std::optional<Duration> lag(std::size_t server, MonoTime now) const;
  /// Failure: invalid_argument for a token of another cluster; precondition_failed for a write that
  /// was lost.
  [[nodiscard]] Result<void> check(const Token& token) const;
  /// Whether a standby that has replayed `timeline` up to `position` has the write.
  [[nodiscard]] bool has(const Token& token, std::uint32_t timeline, std::uint64_t position) const;
  /// What a standby has said last; null before.
  [[nodiscard]] const Sight* sight(std::size_t server) const;
  [[nodiscard]] bool knows_end(std::uint32_t timeline) const { return ends_.contains(timeline); }
  /// Every server was heard of, or has failed.
  [[nodiscard]] bool are_all_known() const;
  /// And no lag is a guess that the next look may mend.
  [[nodiscard]] bool is_settled() const;
  [[nodiscard]] Result<void> check_one_cluster() const;
  [[nodiscard]] ClusterStatus status(MonoTime now) const;

 private:
  struct Server {
    std::string name;
    std::optional<Sight> sight;         ///< the last one
    std::optional<Error> error;         ///< since then
    Reached reached = Reached::nobody;  ///< of `error`
    std::optional<MonoTime> asked;      ///< and not heard of since
    std::optional<Duration> lag;        ///< when it said `sight`
    bool has_all = false;               ///< it had all that the primary had said by then
    bool is_guessed = false;            ///< `lag` is by commits
    bool is_behind = false;  ///< it has lagged more than `max_lag_`, and not yet less than half
  };
  void take_primary(const Sight& sight, const std::optional<Sight>& before);
  void take_standby(Server& server, const Sight& sight);
  [[nodiscard]] std::optional<Duration> lag_by_commits(const Sight& sight) const;
  [[nodiscard]] bool is_heard(const Server& server, MonoTime now) const;
  [[nodiscard]] bool claims_writes(const Server& server, MonoTime now) const;
  [[nodiscard]] bool is_diverged(const Server& server) const;
  [[nodiscard]] std::string describe(const Server& server, MonoTime now) const;
  [[nodiscard]] ServerStatus status_of(std::size_t server, MonoTime now) const;
  [[nodiscard]] ServerStatus status_of(const Follower& follower, const Server& primary) const;
  [[nodiscard]] Bytes missing(std::uint64_t position) const;

  std::vector<Server> servers_;
  Duration max_lag_;
  Duration silence_;  ///< after which a server that does not answer counts as away
  std::uint64_t cluster_ = 0;
  std::uint32_t timeline_ = 0;                   ///< the latest that a primary has written
  std::map<std::uint32_t, std::uint64_t> ends_;  ///< of earlier timelines, where it is known
  History history_;
  /// The primary's clock, since 1970, less ours.
  std::optional<Duration> clock_offset_;
};

}  // namespace godwit::postgres
