#pragma once

#include <string>
#include <vector>

#include "store/s3/s3_client.h"

namespace godwit::s3 {

/// A temporary object that tests how a service treats a header. Its requests bypass the dialect.
class ProbeObject {
 public:
  ProbeObject(const Context& context, Client& client);

  /// Writes the object, with one more header unless `name` is null.
  [[nodiscard]] Task<void> put(const char* name = nullptr, std::string value = {});
  [[nodiscard]] Task<http::Response> head();
  /// Deletes every version that `put` has stored. A failure only leaves a small object behind.
  [[nodiscard]] asio::awaitable<void> clean_up();

 private:
  /// Uses the second connection pool, because the caller may hold the open response of a GET.
  [[nodiscard]] Call call_of(const char* method) const;

  const Context& context_;
  Client& client_;
  const std::string key_;
  std::vector<std::string> versions_;  ///< one per stored put; "" without versioning
};

}  // namespace godwit::s3
