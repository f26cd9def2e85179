#include "transfer/rewritten_keys.h"

#include <algorithm>
#include <utility>

namespace godwit::transfer {

void RewrittenKeys::add(std::string key, MonoTime now) {
  std::erase_if(rewrites_,
                [&](const Rewrite& old) { return old.key == key || old.expires <= now; });
  if (rewrites_.size() == kMaxKeys) rewrites_.pop_front();
  rewrites_.push_back({.key = std::move(key), .expires = now + kLifetime});
}

bool RewrittenKeys::contains(const std::string& key, MonoTime now) const {
  const auto found = std::ranges::find(rewrites_, key, &Rewrite::key);
  return found != rewrites_.end() && now < found->expires;
}

}  // namespace godwit::transfer
