#pragma once

#include <map>
#include <mutex>

#include "kv/database.h"

namespace godwit::kv {

/// A database that ends with its process. No call fails or waits for I/O.
class MemoryDatabase final : public Database {
 public:
  Result<std::optional<std::string>> get(std::string_view key) override {
    const std::scoped_lock lock(mutex_);
    const auto row = rows_.find(key);
    return row == rows_.end() ? std::nullopt : std::optional(row->second);
  }
  std::optional<Cached> get_cached(std::string_view key) override { return Cached{*get(key)}; }

  Result<void> write(const Batch& batch, Durability /*durability*/) override {
    const std::scoped_lock lock(mutex_);
    for (const auto& [kind, key, value] : batch.changes()) {
      if (kind == Batch::Kind::put) {
        rows_.insert_or_assign(key, value);
      } else if (kind != Batch::Kind::erase_range) {
        rows_.erase(key);
      } else if (key < value) {
        rows_.erase(rows_.lower_bound(key), rows_.lower_bound(value));
      }
    }
    return {};
  }

  Result<std::vector<Row>> scan(const Range& range) override {
    const std::scoped_lock lock(mutex_);
    std::vector<Row> page;
    Bytes size = 0;
    for (auto row = rows_.lower_bound(range.first); row != rows_.end(); ++row) {
      size += row->first.size() + row->second.size();
      if (!range.end.empty() && row->first >= range.end) break;
      if (page.size() == range.max_rows || (!page.empty() && size > range.max_bytes)) break;
      page.push_back({row->first, row->second});
    }
    return page;
  }

 private:
  std::mutex mutex_;
  std::map<std::string, std::string, std::less<>> rows_;
};

}  // namespace godwit::kv
