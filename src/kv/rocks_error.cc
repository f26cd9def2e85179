#include "kv/rocks_error.h"

#include <fmt/format.h>
#include <rocksdb/status.h>

#include <algorithm>
#include <array>
#include <string>

namespace godwit::kv {
namespace {

constexpr const char* kRecoveryHint =
    "keep the damaged directory and restore from a backup; 'ldb repair' (rocksdb-tools) recovers "
    "the intact data";

using Words = std::span<const std::string_view>;

bool contains_any(std::string_view text, Words any) {
  return std::ranges::any_of(
      any, [text](std::string_view word) { return text.find(word) != std::string_view::npos; });
}

// RocksDB distinguishes these errors only by their message text.
constexpr std::array<std::string_view, 2> kLocked = {"While lock file", "lock hold by"};
constexpr std::array<std::string_view, 1> kLockedHere = {"by current process"};
constexpr std::array<std::string_view, 3> kDenied = {"Permission denied", "Operation not permitted",
                                                     "Read-only file system"};
constexpr std::array<std::string_view, 4> kNewer = {"newer version", "unknown tag",
                                                    "nsupported format", "Unknown Footer"};

Code code_of_io(const rocksdb::Status& status, std::string_view text) {
  if (status.IsNoSpace() || status.subcode() == rocksdb::Status::kSpaceLimit) return Code::no_space;
  if (contains_any(text, kLocked)) return Code::precondition_failed;
  if (contains_any(text, kDenied)) return Code::permission_denied;
  return Code::unavailable;
}

Code code_of(const rocksdb::Status& status, std::string_view text) {
  switch (status.code()) {
    case rocksdb::Status::kIOError: return code_of_io(status, text);
    case rocksdb::Status::kCorruption:
      return contains_any(text, kNewer) ? Code::unsupported : Code::corrupted;
    case rocksdb::Status::kNotSupported:
    case rocksdb::Status::kInvalidArgument: return Code::unsupported;
    default: return Code::unavailable;
  }
}

}  // namespace

Error error_of(const rocksdb::Status& status, std::string_view doing) {
  const std::string text = status.ToString();
  const Code code = code_of(status, text);
  if (code == Code::corrupted) return damaged(doing, text);
  Error error(code, fmt::format("{}: {}", doing, text));
  if (code == Code::precondition_failed && contains_any(text, kLockedHere)) {
    return std::move(error).with_hint(
        "this process already has the database open: close the other handle");
  }
  if (code == Code::precondition_failed) {
    return std::move(error).with_hint(
        "another process has the database open: stop that process first");
  }
  if (code == Code::unsupported) {
    return std::move(error).with_hint("a newer godwit wrote this database: upgrade godwit");
  }
  return error;
}

Error damaged(std::string_view doing, std::string_view what) {
  return Error(Code::corrupted, fmt::format("{}: {}", doing, what)).with_hint(kRecoveryHint);
}

}  // namespace godwit::kv
