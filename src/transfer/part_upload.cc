#include "transfer/part_upload.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "transfer/part_layout.h"
#include "transfer/part_tries.h"

namespace godwit::transfer {
namespace {

using namespace std::chrono_literals;

constexpr Duration kAbortTimeout = 5s;

}  // namespace

PartUpload::PartUpload(const Context& context, Store& store, std::string key, PutOptions options,
                       Duration attempt_timeout)
    : context_(context),
      multipart_(*store.multipart()),
      options_(std::move(options)),
      attempt_timeout_(attempt_timeout),
      stopped_(context.cancel()),
      upload_{.key = std::move(key), .id = {}, .started = {}},
      more_(context.world().executor()) {
  context_ = context.with_cancel(stopped_.token());
}

asio::awaitable<void> PartUpload::run() {
  const auto waking = stopped_.token().on_cancel([this] { more_.notify_all(); });
  auto created = co_await multipart_.create(context_, upload_.key, options_);
  if (created) {
    upload_ = *std::move(created);
    TaskGroup streams(context_.world().executor());
    for (std::size_t i = 0; i < kStreams; ++i) streams.spawn(stream());
    co_await streams.join();
  } else {
    error_ = std::move(created).error();
  }
  if (!error_ && stopped_.token().cancelled())
    error_ = Error(Code::cancelled, "the upload was stopped");
  pending_.clear();
  ended_ = true;
  progressed_.notify_all();
}

asio::awaitable<void> PartUpload::stream() {
  while (!error_ && !stopped_.token().cancelled()) {
    if (pending_.empty() && input_finished_) break;
    if (pending_.empty()) {
      co_await more_.wait();
      continue;
    }
    const BodyPart part = std::move(pending_.front());
    pending_.pop_front();
    ++sending_;
    auto sent = co_await send(part);
    --sending_;
    if (sent) {
      arrived_[part.position.number] = *std::move(sent);
    } else if (!error_) {
      error_ = std::move(sent).error();
      more_.notify_all();
    }
    progressed_.notify_all();
  }
}

Task<PartInfo> PartUpload::send(const BodyPart& part) {
  std::uint64_t retries = 0;
  auto send = [this, &part] { return send_once(part); };
  co_return co_await send_with_tries(context_, send, retries);
}

Task<PartInfo> PartUpload::send_once(const BodyPart& part) {
  ViewBody body(as_bytes(part.bytes));
  const Upload upload{.body = &body, .size = part.bytes.size()};
  const Bytes usual_parts = std::max<Bytes>(1, upload.size / kDefaultPartSize);
  const Context attempt =
      context_.with_timeout(attempt_timeout_ * static_cast<Duration::rep>(usual_parts));
  co_return co_await multipart_.put_part(attempt, upload_, part.position, upload);
}

void PartUpload::add(BodyPart part) {
  if (error_ || ended_) return;
  pending_.push_back(std::move(part));
  more_.notify_one();
}

void PartUpload::finish_input() {
  input_finished_ = true;
  more_.notify_all();
}

Task<void> PartUpload::wait_until_outstanding_at_most(const Context& context, std::size_t limit) {
  const auto has_capacity = [&] { return error_ || pending_.size() + sending_ <= limit; };
  GODWIT_CO_CHECK(co_await progressed_.wait_until(context, has_capacity));
  if (error_) co_return fail(Error(*error_));
  co_return Result<void>();
}

Task<void> PartUpload::until_sent(const Context& context) {
  GODWIT_CO_CHECK(co_await progressed_.wait_until(context, [this] { return ended_; }));
  if (error_) co_return fail(Error(*error_));
  co_return Result<void>();
}

Task<PutResult> PartUpload::complete(const Context& context, const Precondition& replaced) {
  std::vector<PartInfo> parts;
  for (const auto& [number, part] : arrived_) parts.push_back(part);
  PutOptions options = options_;
  options.condition = replaced.condition;
  options.etag = replaced.etag;
  co_return co_await multipart_.complete(context, upload_, parts, options);
}

asio::awaitable<void> PartUpload::abandon() {
  stopped_.cancel();
  const Context uninterruptible(context_.world());
  // The upload's error no longer matters.
  std::ignore = co_await until_sent(uninterruptible);
  if (upload_.id.empty()) co_return;
  const Context last = uninterruptible.with_timeout(kAbortTimeout);
  (void)co_await multipart_.abort(last, upload_);
}

}  // namespace godwit::transfer
