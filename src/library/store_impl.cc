#include "library/store_impl.h"

#include "library/caller.h"

namespace godwit {
namespace {

library::Destination with_log(library::Destination destination, std::shared_ptr<LogSink> log) {
  destination.config.log = std::move(log);
  return destination;
}

}  // namespace

ReplicatedStore::Impl::Impl(library::Destination where)
    : destination(std::move(where)),
      engine(destination.config.max_pending_calls, destination.config.event_loop),
      log(destination.config.log
              ? std::make_shared<LimitedLog>(engine.world(), destination.config.log)
              : nullptr),
      attachment(engine, with_log(destination, log)) {
  if (destination.config.read_only) reader.emplace(engine, destination.config, attachment.log());
}

Result<std::unique_ptr<ReplicatedStore>> ReplicatedStore::Impl::open(library::Destination where) {
  auto impl = std::make_unique<Impl>(std::move(where));
  GODWIT_CHECK(
      library::run(impl->engine, impl->reader ? impl->reader->open() : impl->attachment.open()));
  return std::unique_ptr<ReplicatedStore>(new ReplicatedStore(std::move(impl)));
}

Result<CloseReport> ReplicatedStore::Impl::close(std::optional<Duration> limit,
                                                 const std::stop_token& stop) {
  if (engine.is_current())
    return fail(Code::precondition_failed, "a store cannot be closed from its own engine thread");
  if (is_closing.exchange(true)) return fail(Code::precondition_failed, "the store is closed");
  if (reader) GODWIT_CHECK(engine.refuse_calls());
  const Cancellable scope(stop);
  auto left = library::run_unadmitted(
      engine, reader ? reader->close() : attachment.close(limit, Cancellable::current()));
  if (log) log->summarize_all();
  if (left && !left->drained && attachment.log().wants(LogLevel::warning))
    attachment.log().write(LogLevel::warning, to_string(*left), {});
  return left;
}

Result<void> ReplicatedStore::Impl::check_attached() const {
  if (reader) return library::store_is_read_only();
  if (is_closing) return fail(Code::precondition_failed, "the store is closed");
  return {};
}

std::unique_ptr<ReplicatedStore::Impl> ReplicatedStore::Impl::reopen() const {
  const library::Uninterrupted under_lock;
  library::Destination where = destination;
  where.config.event_loop = nullptr;
  auto fresh = std::make_unique<Impl>(std::move(where));
  Result<void> opened;
  if (reader && !is_closing) opened = library::run(fresh->engine, fresh->reader->open());
  if (!opened) fresh->attachment.log().write(LogLevel::error, opened.error().to_string(), {});
  if (!opened || is_closing) fresh->is_closing = fresh->engine.refuse_calls().has_value();
  return fresh;
}

}  // namespace godwit
