#include "transfer/path_gate.h"

#include <fmt/format.h>

#include <string>
#include <utility>

namespace godwit::transfer {
namespace {

bool lies_below(std::string_view key, std::string_view object) {
  return key.size() > object.size() && key.starts_with(object) && key[object.size()] == '/';
}

/// Returns true if keys under "`object`/" may still follow `key` in a listing: "a" < "a-b" < "a/b".
bool may_be_followed(std::string_view key, std::string_view object) {
  return key.starts_with(object) && static_cast<unsigned char>(key[object.size()]) < '/';
}

}  // namespace

bool PathGate::takes(ListEntry& source, const ListEntry* target) {
  if (check_path_ == nullptr) return false;
  if (target == nullptr) {
    const Result<void> possible = check_path_(source.key);
    if (!possible) {
      leave_out(source.key, possible.error().message());
      return true;
    }
  }
  decide(source.key);
  if (target != nullptr) {
    held_.emplace_back().entry.key = source.key;
    held_.back().at_target = true;
    return false;
  }
  if (!held_.empty() && lies_below(source.key, held_.back().entry.key)) {
    leave_out(source.key, fmt::format("the target has an object '{}'", held_.back().entry.key));
    return true;
  }
  held_.emplace_back().entry = std::move(source);
  return true;
}

/// Copies each held-back object, or skips it if the next listed key (`next`; "" = end) is under it.
void PathGate::decide(std::string_view next) {
  for (; !held_.empty(); held_.pop_back()) {
    Held& last = held_.back();
    const std::string& key = last.entry.key;
    const bool has_others = lies_below(next, key);
    if (may_be_followed(next, key) || (has_others && last.at_target)) return;
    if (has_others) {
      leave_out(key, fmt::format("the key is a prefix of other keys, such as '{}'", next));
    } else if (!last.at_target) {
      copy(std::move(last.entry));
    }
  }
}

void PathGate::finish(const Result<void>& listed) {
  if (listed) return decide({});
  for (const Held& held : held_) resources_.progress.total -= held.at_target ? 0 : 1;
}

void PathGate::copy(ListEntry entry) {
  resources_.progress.bytes_queued += entry.size;
  jobs_.push({.source = std::move(entry)});
}

void PathGate::leave_out(std::string_view key, std::string_view why) {
  ++resources_.progress.skipped;
  const std::string message = "left out: " + std::string(why);
  resources_.observer.on_event({.kind = EventKind::note, .key = key, .message = message});
}

}  // namespace godwit::transfer
