#pragma once

#include <mutex>
#include <string>
#include <utility>

#include "base/result.h"

namespace godwit {

/// Owns a file descriptor and closes it on destruction.
class Descriptor {
 public:
  Descriptor() = default;
  explicit Descriptor(int number) : number_(number) {}
  Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  Descriptor& operator=(Descriptor&&) = delete;
  ~Descriptor();
  [[nodiscard]] int get() const { return number_; }

 private:
  int number_ = -1;
};

/// Resolves paths under a directory, after checking that the directory has not been replaced. The
/// directory is open only during each call, so that its disk can be unmounted. Thread-safe.
class Anchor {
 public:
  explicit Anchor(std::string path) : path_(std::move(path)) {}

  /// A directory descriptor and a relative path, for the *at() system calls.
  struct Start {
    Descriptor held;
    int at = -1;  ///< -1, with errno ESTALE, if the directory is missing or was replaced
    std::string rest;
  };
  [[nodiscard]] Start start(const std::string& path) const;
  /// Returns the identifier of the directory now at the path, or "" with errno set on failure.
  [[nodiscard]] std::string name() const;
  void bind(std::string name);

 private:
  std::string path_;
  mutable std::mutex mutex_;
  std::string bound_;
};

}  // namespace godwit
