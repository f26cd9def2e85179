// The write path of Cluster.
#include "postgres/cluster_impl.h"
#include "postgres/number.h"
#include "postgres/token.h"

namespace godwit::postgres {
namespace {

/// Retry delay when the known primary does not accept a connection.
constexpr Duration kRetryDelay = std::chrono::milliseconds(50);

/// Reads the WAL position that later reads wait for. Pipelined after the write, since an earlier
/// position could precede the commit.
constexpr Statement kWalPosition{.sql = R"(
select pg_catalog.pg_current_wal_insert_lsn() operator(pg_catalog.-) '0/0',
  ('x' operator(pg_catalog.||) pg_catalog.left(
     pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_insert_lsn()), 8))::bit(32)::int)"};

/// Builds the read-your-writes token from the WAL position read after a successful commit.
Result<Token> token_of(const Connection& connection, const Result<Rows>& position) {
  if (connection.was_sync_wait_cancelled()) {
    return fail(Error(Code::cancelled,
                      "the wait for a synchronous standby was cancelled: the write is committed "
                      "only on the primary, and a failover may undo it")
                    .with(Outcome::unknown)
                    .with_hint("check the data before repeating the write"));
  }
  if (!position) return fail(Error(position.error()).with(Outcome::applied));
  const Connection::ServerInfo& server = connection.server_info();
  return Token{.cluster = server.cluster,
               .timeline = number<std::uint32_t>(*position, 1).value_or(0),
               .position = before_page_header(number<std::uint64_t>(*position, 0).value_or(0),
                                              server.segment_size)};
}

}  // namespace

Result<Server::Lease> Cluster::Impl::lease_primary(MonoTime deadline) {
  for (;;) {
    std::unique_lock lock(mutex);
    const Result<std::size_t> primary = view.primary(real_mono_now());
    if (!primary) {
      const bool may_appear =
          primary.error().code() == Code::unavailable && view.has_seen_primary();
      const Duration left = deadline - real_mono_now();
      if (!may_appear || left <= Duration::zero()) return std::unexpected(primary.error());
      changed.wait_for(lock, left);
      continue;
    }
    lock.unlock();
    Result<Server::Lease> lease =
        servers[*primary]->lease(Connection::Use::write, {.deadline = deadline});
    if (lease && !(*lease)->server_info().is_standby) return lease;
    // The write was not sent, so retry. A connection opened before the promotion is discarded.
    if (lease) lease->discard();
    if (real_mono_now() + kRetryDelay >= deadline) {
      return lease ? fail(Code::unavailable, servers[*primary]->address().name + " is a standby")
                   : std::move(lease);
    }
    lock.lock();
    changed.wait_for(lock, kRetryDelay);
  }
}

WaitLimit Cluster::Impl::wait_limit_for_primary(const Server& server, MonoTime deadline) {
  return {.deadline = deadline, .should_abort = [this, &server] {
            const std::scoped_lock lock(mutex);
            const Result<std::size_t> now = view.primary(real_mono_now());
            return now && servers[*now].get() != &server;
          }};
}

Result<Written> Cluster::write(std::string_view sql, const Values& parameters,
                               const WriteOptions& options) {
  Impl& impl = impl_->in_this_process();
  const MonoTime deadline = impl.deadline(options.timeout);
  GODWIT_TRY(Server::Lease lease, impl.lease_primary(deadline));
  std::vector<Result<Rows>> results =
      lease->exchange({{.sql = sql, .parameters = &parameters}, kWalPosition},
                      impl.wait_limit_for_primary(lease.server(), deadline));
  if (!results[0]) return std::unexpected(std::move(results[0]).error());
  if (lease->is_in_transaction()) {
    return fail(Error(Code::invalid_argument,
                      "write() cannot leave a transaction open; nothing was committed")
                    .with_hint("use transaction() for several statements"));
  }
  GODWIT_TRY(const Token token, token_of(*lease, results[1]));
  return Written{.rows = *std::move(results[0]), .token = token};
}

/// An open transaction. Any exit before the commit rolls it back: the pool closes a connection that
/// is still in a transaction, and the server then aborts the transaction.
class Transaction::Session {
 public:
  Session(Server::Lease lease, WaitLimit limit)
      : lease_(std::move(lease)), limit_(std::move(limit)) {}

  Result<Rows> run(std::string_view sql, const Values& parameters) {
    std::vector<Statement> statements;
    if (!std::exchange(has_begun_, true)) statements.push_back({.sql = "begin"});
    statements.push_back({.sql = sql, .parameters = &parameters});
    std::vector<Result<Rows>> results = lease_->exchange(statements, limit_);
    if (results.back()) return std::move(results.back());
    return fail(std::move(results.back()).error().with(Outcome::not_applied));
  }

  Result<Token> commit() {
    std::vector<Statement> statements;
    if (has_begun_) statements.push_back({.sql = "commit"});
    statements.push_back(kWalPosition);
    const std::vector<Result<Rows>> results = lease_->exchange(statements, limit_);
    if (has_begun_ && !results.front()) return std::unexpected(results.front().error());
    if (has_begun_ && results.front()->command() != "COMMIT") {
      return fail(Code::precondition_failed,
                  "the transaction was rolled back because one of its statements failed");
    }
    return token_of(*lease_, results.back());
  }

  void roll_back() {
    if (has_begun_ && lease_->is_in_transaction()) {
      (void)lease_->run({.sql = "rollback"}, limit_);
    }
  }

 private:
  Server::Lease lease_;
  WaitLimit limit_;
  bool has_begun_ = false;
};

Result<Rows> Transaction::run(std::string_view sql, const Values& parameters) {
  return session_.run(sql, parameters);
}

Result<Token> Cluster::transaction(const std::function<Result<void>(Transaction&)>& work,
                                   const WriteOptions& options) {
  Impl& impl = impl_->in_this_process();
  const MonoTime deadline = impl.deadline(options.timeout);
  GODWIT_TRY(Server::Lease lease, impl.lease_primary(deadline));
  const WaitLimit limit = impl.wait_limit_for_primary(lease.server(), deadline);
  Transaction::Session session(std::move(lease), limit);
  Transaction transaction(session);
  if (Result<void> done = work(transaction); !done) {
    session.roll_back();
    return std::unexpected(std::move(done).error());
  }
  return session.commit();
}

}  // namespace godwit::postgres
