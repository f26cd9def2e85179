#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "store/store.h"
#include "transfer/copy.h"
#include "world/signal.h"

namespace godwit::transfer {

/// One buffered part of a body, shared by the uploads to all stores.
struct BodyPart {
  PartPosition place;
  std::shared_ptr<const std::string> bytes;
  /// The hex MD5 of `bytes`, checked against the store's response if possible. Empty skips the
  /// check.
  std::string md5{};
};

/// A multipart upload of a body that is still arriving. Parts are queued as they arrive and sent
/// concurrently. The object is invisible until `complete`.
///
/// The owner runs `run` in a task, and ends the upload with `complete` or `abandon`, or with `stop`
/// to keep the uploaded parts. The owner also bounds memory use by limiting `behind()`.
/// Use only on the engine executor. Must not outlive the store.
class PartUpload {
 public:
  static constexpr std::size_t kStreams = 4;

  /// `context` covers the whole upload. `patience` is the timeout per attempt for each 16 MiB.
  PartUpload(const Context& context, Store& store, std::string key, PutOptions options,
             Duration patience);
  PartUpload(PartUpload&&) = delete;

  /// Sends the queued parts. Returns when all are uploaded after `finish_input`, or at the first
  /// failure.
  [[nodiscard]] asio::awaitable<void> run();
  /// Queues a part without waiting. After a failure, drops the part.
  void add(BodyPart part);
  /// Signals that no more parts will be added.
  void finish_input();
  /// Returns the number of parts that are queued or in flight.
  [[nodiscard]] std::size_t behind() const { return pending_.size() + sending_; }
  /// Waits until `behind()` is at most `most`. Fails if the upload or `context` does.
  [[nodiscard]] Task<void> wait_until_outstanding_at_most(const Context& context, std::size_t most);
  /// Waits until `run` has succeeded. Fails if the upload or `context` does.
  [[nodiscard]] Task<void> until_sent(const Context& context);
  /// Completes the upload with all parts. Call after `until_sent`.
  [[nodiscard]] Task<PutResult> complete(const Context& context, const Precondition& replaced = {});
  /// Stops sending and waits for `run` to return.
  [[nodiscard]] asio::awaitable<void> stop();
  /// Calls `stop` and tries to abort the upload. `godwit gc` removes any leftovers.
  [[nodiscard]] asio::awaitable<void> abandon();
  /// Returns the upload ID, with which a copy can resume, or nullopt if no upload was created.
  [[nodiscard]] std::optional<std::string> id() const;

 private:
  [[nodiscard]] asio::awaitable<void> stream();
  [[nodiscard]] Task<PartInfo> send(const BodyPart& part);
  [[nodiscard]] Task<PartInfo> send_once(const BodyPart& part);
  [[nodiscard]] Task<void> wait(const Context& context);
  void changed();

  Context context_;
  Multipart& multipart_;
  bool returns_md5_;
  PutOptions options_;
  Duration patience_;
  CancelSource stopped_;
  UploadId upload_;
  std::deque<BodyPart> pending_;
  std::size_t sending_ = 0;
  std::map<std::uint32_t, PartInfo> arrived_;
  std::optional<Error> error_;
  bool input_finished_ = false;
  bool ended_ = false;
  Signal more_;         // wakes the streams that wait for parts
  CancelSource heard_;  // cancelled to wake `wait` on any state change
};

}  // namespace godwit::transfer
