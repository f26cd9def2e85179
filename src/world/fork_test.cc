#include "world/fork.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <boost/asio/post.hpp>
#include <functional>
#include <future>
#include <mutex>

#include "world/real/blocking_pool.h"
#include "world/real/event_loop.h"

namespace godwit {
namespace {

/// Returns the result of `check` in a forked child.
bool holds_in_child(const std::function<bool()>& check) {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(check() ? 0 : 1);
  int status = 1;
  return ::waitpid(child, &status, 0) == child && status == 0;
}

/// Forks repeatedly while `post` runs a chain of jobs that hold a lock nearly all the time.
void expect_children_find_lock_free(const std::function<void(std::function<void()>)>& post) {
  std::mutex library_lock;
  std::atomic<bool> is_over = false;
  std::promise<void> ended;
  const std::future<void> end = ended.get_future();
  std::function<void()> job = [&] {
    if (is_over) return std::promise(std::move(ended)).set_value();
    {
      const std::lock_guard lock(library_lock);
      ::usleep(1000);
    }
    post(job);
  };
  post(job);
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(holds_in_child([&] { return library_lock.try_lock(); }));
  is_over = true;
  end.wait();
}

TEST(ForkTest, a_child_inherits_no_lock_of_an_event_loop) {
  EventLoop loop;
  expect_children_find_lock_free([&loop](auto job) { boost::asio::post(loop.io(), job); });
}

TEST(ForkTest, a_child_inherits_no_lock_of_a_blocking_job) {
  BlockingPool pool(1);
  expect_children_find_lock_free([&pool](auto job) { pool.post(std::move(job)); });
}

TEST(ForkTest, a_job_that_waits_for_the_forking_thread_does_not_prevent_the_fork) {
  std::promise<void> started;
  std::promise<void> forked;
  const std::future<void> start = started.get_future();
  BlockingPool pool(1);
  pool.post([&started, fork = forked.get_future()] {
    started.set_value();
    fork.wait();
  });
  start.wait();
  EXPECT_TRUE(holds_in_child([] { return true; }));
  forked.set_value();
}

}  // namespace
}  // namespace godwit
