#include "answers.h"

#include <pybind11/pybind11.h>

#include <chrono>
#include <future>
#include <utility>

#include "convert.h"

namespace godwit::python {

CallbackQueue::~CallbackQueue() {
  {
    const std::scoped_lock lock(mutex_);
    ends_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void CallbackQueue::add(Answer answer) {
  const std::scoped_lock lock(mutex_);
  ++unfinished_;
  waiting_.push_back(std::move(answer));
  if (waiting_.size() == 1) changed_.notify_one();
}

void CallbackQueue::flush() {
  constexpr std::chrono::seconds kTimeout(5);  // A callback may be waiting for the caller.
  std::promise<void> reached;
  const std::future<void> flushed = reached.get_future();
  add([reached = std::move(reached)]() mutable { reached.set_value(); });
  flushed.wait_for(kTimeout);
}

void CallbackQueue::work() {
  const CallsPython calls;
  while (true) {
    std::vector<Answer> answers;
    {
      std::unique_lock lock(mutex_);
      changed_.wait(lock, [this] { return ends_ || !waiting_.empty(); });
      answers = std::exchange(waiting_, {});
    }
    if (answers.empty()) return;
    const std::size_t count = answers.size();
    {
      const pybind11::gil_scoped_acquire gil;
      for (Answer& answer : answers) answer();
      answers.clear();
    }
    unfinished_ -= count;
  }
}

}  // namespace godwit::python
