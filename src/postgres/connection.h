#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "godwit/postgres.h"
#include "postgres/address.h"
#include "world/time.h"

// As libpq-fe.h has them.
struct pg_conn;
struct pg_result;

namespace godwit::postgres {

/// How long a caller waits for a server.
struct Patience {
  MonoTime deadline = kNoDeadline;
  /// Asked a few times a second: true ends the wait early. Empty: only the deadline does.
  std::function<bool()> is_hopeless = {};
};

/// One statement, which is a transaction of its own unless the connection is in one.
struct Statement {
  std::string_view sql;
  const Values* parameters = nullptr;
};

/// One session at one server. Thread-safety: one thread at a time.
class Connection {
 public:
  enum class Use : std::uint8_t {
    read,  ///< PostgreSQL refuses what writes, also on a primary
    write
  };
  /// What the server was when the session began. It is a primary for as long as the session lives;
  /// a standby may be promoted.
  struct Greeting {
    bool is_standby = false;
    std::uint64_t cluster = 0;
    std::uint64_t segment_size = 0;  ///< of its WAL, in bytes
  };

  /// Failure: in the words of libpq or PostgreSQL. unavailable, timed_out; permission_denied where
  /// a password is missing. `reached` says whether there is a server at all.
  [[nodiscard]] static Result<std::unique_ptr<Connection>> open(const Address& address, Use use,
                                                                const Patience& patience,
                                                                Reached& reached);
  Connection(Connection&&) = delete;
  ~Connection();

  /// Sends all statements at once and yields what each came to; one that fails holds up no other.
  /// When the connection is lost, or patience ends, before the answer: unavailable or timed_out,
  /// with Outcome::unknown, for it and all that follow.
  [[nodiscard]] std::vector<Result<Rows>> exchange(const std::vector<Statement>& statements,
                                                   const Patience& patience);
  [[nodiscard]] Result<Rows> run(const Statement& statement, const Patience& patience);

  /// No transaction is open, and the server has not closed the session. Does not ask it.
  [[nodiscard]] bool is_reusable();
  [[nodiscard]] bool is_in_transaction() const;
  /// PostgreSQL has warned, in the last exchange, that a commit did not wait for its synchronous
  /// standbys.
  [[nodiscard]] bool was_sync_wait_cancelled() const { return sync_wait_cancelled_; }
  [[nodiscard]] const Greeting& greeting() const { return greeting_; }
  [[nodiscard]] MonoTime opened() const { return opened_; }

 private:
  explicit Connection(pg_conn* raw) : raw_(raw) {}
  [[nodiscard]] Result<void> finish_opening(const Patience& patience, Reached& reached);
  [[nodiscard]] Result<void> greet(Use use, const Patience& patience);
  [[nodiscard]] Result<void> await_socket(short events, const Patience& patience);
  [[nodiscard]] Result<void> await_result(const Patience& patience);
  [[nodiscard]] Result<Rows> take_answer(const Patience& patience);
  [[nodiscard]] std::unexpected<Error> lost(std::string_view what);
  static void take_notice(void* self, const pg_result* notice);

  pg_conn* raw_;
  Greeting greeting_;
  MonoTime opened_{};
  bool sync_wait_cancelled_ = false;
  bool is_broken_ = false;
};

}  // namespace godwit::postgres
