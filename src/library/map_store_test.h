#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <stdexcept>

#include "base/result.h"
#include "godwit/store.h"

namespace godwit {

/// A custom store, written as an application would write it.
class MapStore final : public ItemStore {
 public:
  static constexpr std::string_view kFailingKey = "fails";

  explicit MapStore(std::string name) : name_(std::move(name)) {}

  std::string url() const override { return "map:" + name_; }
  Result<void> put(const std::string& id, const std::string& body) override {
    GODWIT_CHECK(behave());
    if (id == kFailingKey) return fail(Code::unavailable, "not this one");
    const std::scoped_lock lock(mutex_);
    items_[id] = body;
    return {};
  }
  Result<std::optional<std::string>> get(const std::string& id) override {
    GODWIT_CHECK(behave());
    const std::scoped_lock lock(mutex_);
    const auto found = items_.find(id);
    return found == items_.end() ? std::nullopt : std::optional(found->second);
  }
  Result<void> remove(const std::string& id) override {
    GODWIT_CHECK(behave());
    const std::scoped_lock lock(mutex_);
    items_.erase(id);
    return {};
  }
  Result<std::vector<std::string>> ids(const std::string& /*prefix*/) override {
    GODWIT_CHECK(behave());
    const std::scoped_lock lock(mutex_);
    std::vector<std::string> ids;
    for (const auto& [id, body] : items_) ids.push_back(id);
    return ids;
  }

  std::string body_in_b(const std::string& id) { return get(id).value().value_or("(nothing)"); }

  std::atomic<bool> throws = false;
  std::atomic<bool> hangs = false;

 private:
  Result<void> behave() const {
    if (throws) throw std::runtime_error("a bug of the program");
    hangs.wait(true);
    return {};
  }

  std::string name_;
  std::mutex mutex_;
  std::map<std::string, std::string> items_;
};

}  // namespace godwit
