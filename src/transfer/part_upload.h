#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "store/store.h"
#include "transfer/copy.h"
#include "world/condition.h"
#include "world/signal.h"

namespace godwit::transfer {

/// One buffered part of a body.
struct BodyPart {
  PartPosition position;
  std::string bytes;
};

/// A multipart upload of a body that is still arriving. Parts are queued as they arrive and sent
/// concurrently. The object is invisible until `complete`.
///
/// The owner runs `run` in a task, bounds memory use with `wait_until_outstanding_at_most`, and
/// ends the upload with `complete` or `abandon`.
/// Use only on the engine executor. Must not outlive the store.
class PartUpload {
 public:
  static constexpr std::size_t kStreams = 4;

  /// `context` covers the whole upload. `attempt_timeout` applies per 16 MiB of a part.
  PartUpload(const Context& context, Store& store, std::string key, PutOptions options,
             Duration attempt_timeout);
  PartUpload(PartUpload&&) = delete;

  /// Sends the queued parts. Returns when all are uploaded after `finish_input`, or at the first
  /// failure.
  [[nodiscard]] asio::awaitable<void> run();
  /// Queues a part without waiting. After a failure, drops the part.
  void add(BodyPart part);
  /// Signals that no more parts will be added.
  void finish_input();
  /// Waits until at most `limit` parts are queued or in flight.
  /// Errors: the upload's error; cancelled and timed_out from `context`.
  [[nodiscard]] Task<void> wait_until_outstanding_at_most(const Context& context,
                                                          std::size_t limit);
  /// Waits until `run` has returned. Errors: as for `wait_until_outstanding_at_most`.
  [[nodiscard]] Task<void> until_sent(const Context& context);
  /// Completes the upload with all parts. Call after `until_sent`.
  [[nodiscard]] Task<PutResult> complete(const Context& context, const Precondition& replaced = {});
  /// Stops sending, waits for `run` and tries to abort the upload. `godwit gc` removes any
  /// leftovers.
  [[nodiscard]] asio::awaitable<void> abandon();

 private:
  [[nodiscard]] asio::awaitable<void> stream();
  [[nodiscard]] Task<PartInfo> send(const BodyPart& part);
  [[nodiscard]] Task<PartInfo> send_once(const BodyPart& part);

  Context context_;
  Multipart& multipart_;
  PutOptions options_;
  Duration attempt_timeout_;
  CancelSource stopped_;
  UploadId upload_;
  std::deque<BodyPart> pending_;
  std::size_t sending_ = 0;
  std::map<std::uint32_t, PartInfo> arrived_;
  std::optional<Error> error_;
  bool input_finished_ = false;
  bool ended_ = false;
  Signal more_;                   // wakes the streams that wait for parts
  ConditionVariable progressed_;  // notified when a part or the whole upload ends
};

}  // namespace godwit::transfer
