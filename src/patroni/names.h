#pragma once

#include <boost/asio/ip/address.hpp>
#include <map>
#include <string>
#include <vector>

#include "world/context.h"
#include "world/signal.h"

namespace godwit::patroni {

/// The addresses of the servers' names, as the system knows them.
///
/// Each name is looked up by one at a time, however many sessions begin, and again when the answer
/// is 10 s old. Until there is a newer one the last holds, also while no name server answers.
/// Concurrency: the World's executor. Await `close` before destroying it.
class Names {
 public:
  using Addresses = std::vector<asio::ip::address>;

  explicit Names(World& world) : world_(world), tasks_(world.executor()) {}

  /// `host`: a name, or an address, which is its own answer.
  /// Failure: unavailable, in the system's words; timed_out; cancelled.
  [[nodiscard]] Task<Addresses> look_up(const Context& context, const std::string& host);
  /// A look-up that is under way cannot be interrupted: this waits for it.
  [[nodiscard]] asio::awaitable<void> close() { return tasks_.join(); }

 private:
  struct Name {
    Addresses addresses;
    std::string trouble;  ///< why there are none
    MonoTime answered_at{};
    CancelSource answered;  ///< made anew with each question
    bool is_asked = false;
  };

  static asio::awaitable<void> ask(Names& names, std::string host);

  World& world_;
  std::map<std::string, Name> names_;
  TaskGroup tasks_;
};

}  // namespace godwit::patroni
