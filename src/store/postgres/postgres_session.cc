#include "store/postgres/postgres_session.h"

#include <utility>

#include "world/bulkhead.h"

namespace godwit::table {
namespace {

/// Applies the required session settings, overriding the defaults of the role and database.
constexpr const char* kPrepare = R"(
select pg_catalog.set_config('statement_timeout', '20s', false),
       pg_catalog.set_config('synchronous_commit',
         case when durability operator(pg_catalog.=) 'off' then 'on' else durability end, false),
       pg_catalog.to_regclass('godwit_objects') is not null,
       pg_catalog.current_setting('server_encoding') operator(pg_catalog.=) 'UTF8'
from pg_catalog.current_setting('synchronous_commit') durability)";
constexpr int kHasTable = 2;
constexpr int kIsUtf8 = 3;

constexpr const char* kMakeTable = R"(
create table if not exists godwit_objects (
  key pg_catalog.text collate pg_catalog."C" primary key,
  body pg_catalog.bytea not null,
  etag pg_catalog.text not null,
  modified bigint not null,  -- nanoseconds since 1970
  metadata pg_catalog.bytea not null))";

}  // namespace

Session::Session(World& world, std::unique_ptr<pq::Connection> connection)
    : connection_(std::move(connection)), socket_(world, connection_->socket()) {}

Task<std::unique_ptr<Session>> Session::open(const Context& context, const Parameters& parameters) {
  auto work = [parameters] { return pq::Connection::open(parameters); };
  // The connection pool limits these jobs, so each can have a thread outside the shared pool.
  const Bulkhead thread(context.world());
  GODWIT_CO_TRY(auto connection, co_await thread.run_to_end(Traffic::reads, std::move(work)));
  std::unique_ptr<Session> session(new Session(context.world(), std::move(connection)));
  GODWIT_CO_CHECK(co_await session->prepare(context));
  co_return session;
}

Task<void> Session::prepare(const Context& context) {
  const Statement settings{kPrepare};
  GODWIT_CO_TRY(const QueryResult result, co_await run(context, settings));
  if (!result.is_true(0, kIsUtf8)) {
    co_return fail(Error(Code::unsupported, "the database encoding is not UTF8")
                       .with_hint("create one: createdb --encoding=UTF8 --template=template0"));
  }
  const Statement make{kMakeTable};
  if (!result.is_true(0, kHasTable)) GODWIT_CO_CHECK(co_await run(context, make));
  co_return Result<void>();
}

Task<QueryResult> Session::run(const Context& context, const Statement& statement) {
  using Stage = pq::Connection::Stage;
  GODWIT_CO_CHECK(connection_->start(statement));
  while (true) {
    GODWIT_CO_TRY(const Stage stage, connection_->advance());
    if (stage == Stage::done) co_return connection_->finish();
    const Ready wanted = stage == Stage::sending ? Ready::to_write : Ready::to_read;
    Result<void> ready = co_await socket_.wait(context, wanted);
    if (!ready) co_return pq::Connection::abandon(std::move(ready).error());
  }
}

}  // namespace godwit::table
