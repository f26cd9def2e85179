#include "sim/older_versions.h"

#include <algorithm>
#include <utility>

namespace godwit::sim {
namespace {

constexpr const char* kVersionsPrefix = ".godwit/versions/";
constexpr const char* kConflictsPrefix = ".godwit/conflicts/";
/// Time allowed for the deletion of expired versions in one store to replicate to the others.
constexpr Duration kFollowing = std::chrono::seconds(30);

}  // namespace

void OlderVersions::note(std::string key, std::string body, MonoTime begun) {
  if (keep_ > Duration()) puts_.push_back({std::move(key), std::move(body), begun});
}

asio::awaitable<OlderVersions::Keys> OlderVersions::read_below(Store& store, std::string prefix) {
  Keys keys;
  const GetOptions whole;
  const auto listing = store.list({.prefix = std::move(prefix)});
  while (true) {
    const auto page = co_await listing->next(context_);
    if (page.value().empty()) co_return keys;
    for (const ListEntry& entry : *page) {
      auto got = co_await store.get(context_, entry.key, whole);
      if (!got) continue;  // expired since the listing
      auto body = co_await read_all(*got->body, kMiB);
      keys.emplace(std::move(body).value(), entry.key);
    }
  }
}

asio::awaitable<OlderVersions::Broken> OlderVersions::check_kept(std::vector<Store*> stores) {
  Broken broken;
  if (puts_.empty()) co_return broken;
  std::vector<Keys> contents;
  for (Store* store : stores) {
    Keys all = co_await read_below(*store, "");
    contents.push_back(std::move(all));
  }
  std::erase_if(
      puts_, [this](const Put& put) { return put.begun + keep_ <= context_.world().mono_now(); });
  if (puts_.empty()) broken.emplace_back("keep_versions is too short to check anything");
  for (const Put& put : puts_) {
    const auto stores_with = [&](const std::string& prefix) {
      return std::ranges::count_if(contents, [&](const Keys& keys) {
        const auto [first, last] = keys.equal_range(put.body);
        return std::any_of(first, last, [&](auto& at) { return at.second.starts_with(prefix); });
      });
    };
    const auto kept = stores_with(kVersionsPrefix + put.key + "/~");
    if (kept == std::ssize(stores) || stores_with(put.key) + stores_with(kConflictsPrefix) > 0) {
      continue;
    }
    broken.push_back(put.body.substr(0, put.body.find('.')) + " was replaced, and " +
                     std::to_string(kept) + " stores keep it as an older version");
  }
  co_return broken;
}

asio::awaitable<OlderVersions::Broken> OlderVersions::check_expiry(std::vector<Store*> stores) {
  Broken broken;
  if (keep_ == Duration()) co_return broken;
  (void)co_await context_.sleep(keep_ + keep_ / 10 + kFollowing);
  for (Store* store : stores) {
    const Keys left = co_await read_below(*store, kVersionsPrefix);
    if (!left.empty())
      broken.push_back(left.begin()->second + " was kept beyond its retention period");
  }
  co_return broken;
}

}  // namespace godwit::sim
