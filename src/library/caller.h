#pragma once

#include <stop_token>

#include "godwit/async.h"

namespace godwit::library {

class SuspendableCall;

/// The state of whoever calls the library: a thread, or an asynchronous function (godwit/async.h).
struct Caller {
  SuspendableCall* call = nullptr;  ///< null for a thread
  std::stop_token stop = {};
};

/// Makes the calls in its scope block the thread and ignore cancellation, even in an asynchronous
/// function. For brief work under a mutex, which another function on this thread may wait for.
class Uninterrupted {
 public:
  Uninterrupted();
  Uninterrupted(Uninterrupted&&) = delete;
  ~Uninterrupted();

 private:
  Caller outer_;
};

}  // namespace godwit::library
