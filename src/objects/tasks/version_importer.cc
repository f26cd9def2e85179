#include "objects/tasks/version_importer.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "base/crc.h"
#include "replica/format/version_id.h"
#include "replica/format/version_key.h"
#include "world/for_each.h"

namespace godwit::objects {
namespace {

using replica::Label;

constexpr std::size_t kConcurrentKeyImports = 8;

/// Returns the labels of the versions of one key. Every attempt computes the same IDs.
///
/// The IDs must sort below that of the current object, whose time is rounded down to a second. So
/// the time in an ID is the last millisecond before the version's second. The counter holds the
/// version's millisecond, and leaves room for the versions that have the same date.
std::vector<Label> imported_labels(const std::vector<s3::ListedVersion>& versions) {
  using std::chrono::milliseconds;
  constexpr std::uint64_t kTicksPerMillisecond = 64;
  std::vector<Label> labels(versions.size());
  HybridTime time;
  for (std::size_t i = versions.size(); i-- > 0;) {
    const auto& [entry, id, is_marker] = versions[i];
    const WallTime second = std::chrono::floor<std::chrono::seconds>(entry.modified);
    const auto fraction = static_cast<std::uint64_t>((entry.modified - second) / milliseconds(1));
    const HybridTime base = HybridTime::at(second - milliseconds(1));
    time.value = std::max(time.value + 1, base.value + fraction * kTicksPerMillisecond);
    labels[i] = {.id = replica::make_version_id(time, crc32c(as_bytes(id))),
                 .is_null = id == kNullVersion,
                 .is_marker = is_marker,
                 .etag = is_marker ? "" : entry.etag,
                 .service_id = id,
                 .service_date = entry.modified};
  }
  return labels;
}

/// Returns true if `current` is the listed `version`. An opaque ETag has a prefix in godwit.
bool is_same_version(const group::ReadResult& current, const s3::ListedVersion& version) {
  const ObjectInfo& info = current.object.info;
  return !version.is_delete_marker && info.size == version.entry.size &&
         info.etag.ends_with(version.entry.etag) && info.modified <= version.entry.modified;
}

/// Gives the current object its label, provided that it is still the version `current`.
Task<void> set_label(const Object& object, const Version& current, Label label) {
  label.etag.clear();  // the object has the ETag
  const Context context = object.bucket.operation_context();
  const WriteParams options{.expected = Expected{current}};
  replica::Operation operation = replica::SetLabel{label.to_text()};
  const auto set = co_await object.bucket.apply(context, object.key, std::move(operation), options);
  // The next attempt finds the object that has replaced this one.
  if (!set && set.error().code() == Code::precondition_failed)
    co_return fail(Error(Code::unavailable, "the object was replaced during the import"));
  GODWIT_CO_CHECK(set);
  co_return Result<void>();
}

/// Returns the attributes of `object`, or nullopt if the object does not exist.
Task<std::optional<group::ReadResult>> head_if_present(Object object) {
  const Context context = object.bucket.operation_context();
  Result<group::ReadResult> read = co_await object.head(context);
  if (read) co_return *std::move(read);
  if (replica::is_not_found(read)) co_return std::nullopt;
  co_return std::unexpected(read.error());
}

/// Returns the service's IDs of the versions that `object` has already, from an earlier attempt.
/// A version that was current then may be in the history now, under another ID of godwit's.
Task<std::set<std::string>> imported_ids(const Object& object, std::size_t expected) {
  const std::string key = object.key.substr(object.bucket.prefix.size());
  PageQuery query{.prefix = key, .max_entries = std::min(expected + 1, kMaxPageSize)};
  std::set<std::string> ids;
  for (std::string after_id;; query.after = key) {
    GODWIT_CO_TRY(const VersionPage page, co_await list_versions(object.bucket, query, after_id));
    for (const VersionEntry& entry : page.entries) {
      if (entry.object.key != key) co_return ids;
      ids.insert(Label::parse(entry.object.label).service_id);
      after_id = entry.exact_id;
    }
    if (!page.is_truncated) co_return ids;
  }
}

/// Returns the S3 code of `error`, or else godwit's code. Messages differ between requests.
std::string code_name_of(const Error& error) {
  return error.service_code().empty() ? std::string(to_string(error.code())) : error.service_code();
}

}  // namespace

bool is_permanent_refusal(const Error& error) {
  if (error.reason() == Reason::wrong_endpoint) return false;
  // Wrong credentials are permission_denied too, but they say nothing about one setting.
  return error.reason() == Reason::access_denied || error.code() == Code::invalid_argument ||
         error.code() == Code::unsupported;
}

Task<void> VersionImporter::predict() {
  return walk([this](const KeyVersions& versions) -> Task<void> {
    for (std::size_t i = 0; i < versions.size(); ++i) std::ignore = admit(versions, i);
    co_return Result<void>();
  });
}

Task<void> VersionImporter::import(const Bucket& bucket) {
  return walk(std::bind_front(&VersionImporter::import_key, this, std::cref(bucket)));
}

Task<void> VersionImporter::count_later(const Bucket& bucket, WallTime start) {
  subject_ = "later versions";
  return walk([this, &bucket, start](const KeyVersions& versions) -> Task<void> {
    for (const s3::ListedVersion& version : versions) {
      const auto key = bucket.key_of(version.entry.key);
      if (!key || version.entry.modified < start) break;
      if (version.is_delete_marker || version.id == kNullVersion) continue;
      const Context context = bucket.operation_context();
      const Result<ObjectInfo> info = co_await service_.head(context, name_, version);
      if (!info && info.error().retry() != Retry::never) co_return std::unexpected(info.error());
      if (!info || info->metadata.user.contains(kBodyMetadata)) continue;
      const Object object{bucket, *key, version.id};
      GODWIT_CO_TRY(const auto known, co_await head_if_present(object));
      if (!known) ++losses_["other programs wrote them to the service after the first import"];
    }
    co_return Result<void>();
  });
}

void VersionImporter::report(std::vector<std::string>& not_imported) const {
  for (const auto& [cause, count] : losses_) {
    const std::string number = count == 0 ? "all" : std::to_string(count);
    not_imported.push_back(fmt::format("{} ({}): {}", subject_, number, cause));
  }
}

bool VersionImporter::is_lasting_loss(const std::string& line) {
  return line.starts_with("versions (");
}

Task<void> VersionImporter::walk(Visitor visit) {
  while (!is_done_) {
    auto page = co_await service_.list_versions(context_, name_, position_);
    if (!page && is_permanent_refusal(page.error())) {
      losses_["they cannot be listed: " + code_name_of(page.error())] = 0;
      break;
    }
    GODWIT_CO_CHECK(page);
    std::vector<KeyVersions> keys;
    if (!unfinished_.empty()) keys.push_back(unfinished_);
    for (s3::ListedVersion& version : page->versions) {
      if (keys.empty() || keys.back().front().entry.key != version.entry.key) keys.emplace_back();
      keys.back().push_back(std::move(version));
    }
    const bool is_last = page->continuation.empty();
    const std::size_t complete = is_last || keys.empty() ? keys.size() : keys.size() - 1;
    auto earlier_losses = losses_;
    const auto visit_one = [&](std::size_t i) { return visit(keys[i]); };
    Result<void> visited =
        co_await for_each_index(context_.world(), complete, kConcurrentKeyImports, visit_one);
    if (!visited) {
      losses_ = std::move(earlier_losses);  // the next attempt counts this page again
      co_return visited;
    }
    if (complete < keys.size()) unfinished_ = std::move(keys.back());
    position_ = std::move(page->continuation);
    is_done_ = is_last;
  }
  co_return Result<void>();
}

bool VersionImporter::admit(const KeyVersions& versions, std::size_t index) {
  const auto& [entry, id, is_marker] = versions[index];
  const std::string key = fmt::format("{}/{}", name_, entry.key);
  const std::string older_key = replica::version_key(key, replica::make_version_id({}, 0));
  const bool is_current = index == 0 && !is_marker;
  const char* cause = nullptr;
  if (!check_user_key(key) || (!is_current && older_key.size() > kLongestKey)) {
    cause = "their keys are reserved, or too long to have versions";
  } else if (!replica::is_service_id(id)) {
    cause = "godwit cannot represent their IDs, so a current object gets the ID null";
  }
  if (cause != nullptr) ++losses_[cause];
  return cause == nullptr;
}

/// Imports the newest version first, so that a deleted key never appears to lack its marker.
Task<void> VersionImporter::import_key(const Bucket& bucket, const KeyVersions& versions) {
  const std::vector<Label> labels = imported_labels(versions);
  const Object object{bucket, bucket.prefix + versions.front().entry.key};
  std::optional<group::ReadResult> current;
  if (check_user_key(object.key)) {
    auto head = co_await head_if_present(object);
    // The response to a HEAD has no code that would tell a policy from wrong credentials, so wait
    // for the scan to make that distinction.
    if (!head && head.error().reason() == Reason::hole) {
      losses_["their current objects cannot be read"] += versions.size();
      co_return Result<void>();
    }
    GODWIT_CO_TRY(current, std::move(head));
  }
  std::set<std::string> imported;
  if (versions.size() > 1 && check_user_key(object.key)) {
    GODWIT_CO_TRY(imported, co_await imported_ids(object, versions.size()));
  }
  for (std::size_t i = 0; i < versions.size(); ++i) {
    if (!admit(versions, i) || imported.contains(versions[i].id)) continue;
    const Label& label = labels[i];
    if (i == 0 && current && is_same_version(*current, versions[i])) {
      if (!current->object.info.label.empty()) continue;
      GODWIT_CO_CHECK(co_await set_label(object, current->version, label));
    } else if (current && label.written() >= version_of(*current).written) {
      ++losses_["they are newer than the object that godwit holds as current"];
    } else {
      const Label& successor = i == 0 || label.is_marker ? label : labels[i - 1];
      GODWIT_CO_CHECK(co_await copy_older(object, versions[i], label, successor.service_date));
    }
  }
  co_return Result<void>();
}

/// Adds a version or a marker to the history of `object`.
Task<void> VersionImporter::copy_older(const Object& object, const s3::ListedVersion& version,
                                       const Label& label, WallTime replaced) {
  const Bucket& bucket = object.bucket;
  const Context context = bucket.operation_context(version.entry.size);
  Result<GetResult> source = GetResult{.info = {}, .body = std::make_unique<MemoryBody>("")};
  if (!label.is_marker) source = co_await service_.get(context, name_, version);
  if (replica::is_not_found(source)) co_return Result<void>();  // deleted since the listing
  if (!source) {
    if (!is_permanent_refusal(source.error())) co_return std::unexpected(source.error());
    ++losses_["they cannot be read: " + code_name_of(source.error())];
    co_return Result<void>();
  }
  WriteParams options{.metadata = std::move(source->info.metadata)};
  options.metadata.storage_class.clear();  // a copy gets the default class of its own store
  options.metadata.user.erase(kBodyMetadata);
  options.imported = {label.to_text(), replaced};
  const transfer::Incoming body{.body = source->body.get(), .size = source->info.size};
  const Result<Receipt> written = co_await bucket.put(context, object.key, body, options);
  if (written) co_return Result<void>();
  if (written.error().code() != Code::invalid_argument) co_return std::unexpected(written.error());
  ++losses_["the primary rejects their copies: " + code_name_of(written.error())];
  co_return Result<void>();
}

}  // namespace godwit::objects
