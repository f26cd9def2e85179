#pragma once

#include <map>
#include <memory>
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
/// directory is open only while calls use it, so that its disk can be unmounted. Thread-safe.
class Anchor {
 public:
  explicit Anchor(std::string path) : path_(std::move(path)) {}

  using Directory = std::shared_ptr<const Descriptor>;

  /// The directories that one thread has opened since `Root::begin_operation`.
  struct OpenDirectories {
    explicit OpenDirectories(const Anchor& of);
    OpenDirectories(OpenDirectories&&) = delete;
    ~OpenDirectories();

    const Anchor& anchor;
    Directory root;
    std::map<std::string, Directory> by_path;
    std::string last_changed;  ///< the entry of `by_path` in which a name changed last, if any
  };
  /// See `Root::begin_operation`.
  [[nodiscard]] std::shared_ptr<void> begin_operation() const;
  /// Returns the state of this thread's operation, or null.
  [[nodiscard]] OpenDirectories* operation() const;
  [[nodiscard]] const std::string& path() const { return path_; }

  /// A directory descriptor and a relative path, for the *at() system calls.
  struct Start {
    Directory held;
    int at = -1;  ///< -1, with errno ESTALE, if the directory is missing or was replaced
    std::string rest;
  };
  [[nodiscard]] Start start(const std::string& path) const;
  /// Returns the identifier of the directory now at the path, or "" with errno set on failure.
  [[nodiscard]] std::string name() const;
  void bind(std::string name);

 private:
  struct OpenRoot;
  /// Returns the directory at the path if its identifier is `bound`, or else null.
  [[nodiscard]] Directory open_root(const std::string& bound) const;

  std::string path_;
  mutable std::mutex mutex_;
  std::string bound_;
  mutable std::weak_ptr<const OpenRoot> shared_;  ///< by concurrent calls
};

}  // namespace godwit
