// Each upload is a folder under `.godwit/staged/`, named by the upload ID:
//
//   upload      the key and metadata; the upload is open while this object exists
//   bytes/ID    a part's data; never overwritten, so no reader sees a mix of versions
//   parts/N     the size, MD5 and data object of part N; written after the data
//
// The names reveal nothing about the content, because encryption hides only bodies.
#include "transfer/staged_uploads.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <memory>
#include <utility>

#include "store/errors.h"
#include "store/objects.h"
#include "store/packed_metadata.h"
#include "store/receive.h"
#include "transfer/incoming.h"
#include "world/signal.h"

namespace godwit::transfer {
namespace {

constexpr std::string_view kStaged = ".godwit/staged/";
constexpr std::size_t kConcurrentReads = 32;
constexpr Bytes kMaxRecordSize = 64 * kKiB;

/// Returns a new ID of the form "SECONDS-RANDOM".
std::string new_id(World& world) {
  const auto now = std::chrono::floor<std::chrono::seconds>(world.wall_now());
  return fmt::format("{}-{}", now.time_since_epoch().count(), world.random());
}

WallTime time_of(std::string_view id) {
  std::uint32_t seconds = 0;
  std::from_chars(id.data(), id.data() + id.size(), seconds);
  return WallTime(std::chrono::seconds(seconds));
}

/// Returns the upload's folder. Validates the client-supplied ID, to prevent path traversal.
Result<std::string> folder_of(const UploadId& upload) {
  if (upload.id.empty() || upload.id.size() > 64 ||
      upload.id.find_first_not_of("0123456789-") != std::string::npos) {
    return no_such_upload();
  }
  return fmt::format("{}{}/", kStaged, upload.id);
}

Task<void> put_record(const Context& context, Store& store, std::string key, std::string record) {
  ViewBody body(as_bytes(record));
  const Upload upload{&body, record.size()};
  const PutOptions options;
  GODWIT_CO_CHECK(co_await store.put(context, key, upload, options));
  co_return Result<void>();
}

Task<std::string> read_record(const Context& context, Store& store, std::string key) {
  const GetOptions whole;
  GODWIT_CO_TRY(const GetResult got, co_await store.get(context, key, whole));
  co_return co_await read_all(*got.body, kMaxRecordSize);
}

Task<std::vector<std::string>> names_below(const Context& context, Store& store, std::string prefix,
                                           Depth depth) {
  const std::unique_ptr<Listing> listing =
      store.list({.prefix = std::move(prefix), .depth = depth});
  std::vector<std::string> names;
  while (true) {
    GODWIT_CO_TRY(std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) co_return names;
    for (ListEntry& entry : page) names.push_back(std::move(entry.key));
  }
}

/// An open upload.
struct Staged {
  std::string folder;
  std::string key;
  Metadata metadata;
};

Task<Staged> read_upload(const Context& context, Store& store, std::string folder) {
  auto record = co_await read_record(context, store, folder + "upload");
  if (!record && record.error().code() != Code::not_found)
    co_return fail(std::move(record).error());
  Unpacker packed(record ? std::string_view(*record) : "");
  Staged staged{std::move(folder), packed.text(), unpack_metadata(packed)};
  if (!packed.is_complete()) co_return no_such_upload();
  co_return staged;
}

Task<Staged> open_upload(const Context& context, Store& store, const UploadId& upload) {
  GODWIT_CO_TRY(std::string folder, folder_of(upload));
  GODWIT_CO_TRY(Staged staged, co_await read_upload(context, store, std::move(folder)));
  if (staged.key != upload.key) co_return no_such_upload();
  co_return staged;
}

struct StagedPart {
  PartInfo info;
  std::string bytes;  ///< key of the data object
};

Task<StagedPart> read_part(const Context& context, Store& store, std::string key) {
  GODWIT_CO_TRY(const std::string record, co_await read_record(context, store, key));
  Unpacker packed(record);
  StagedPart part{{static_cast<std::uint32_t>(packed.number()), packed.number(), packed.text()},
                  packed.text()};
  if (!packed.is_complete()) co_return fail(Code::corrupted, key + " is not a valid part record");
  co_return part;
}

/// Takes keys from `keys` until none remain, and reads the part description stored at each key.
asio::awaitable<void> read_parts(const Context& context, Store& store,
                                 std::vector<std::string>& keys,
                                 Result<std::vector<PartInfo>>& parts) {
  while (parts && !keys.empty()) {
    std::string key = std::move(keys.back());
    keys.pop_back();
    auto part = co_await read_part(context, store, std::move(key));
    if (!part) {
      parts = fail(std::move(part).error());
    } else if (parts) {
      parts->push_back(std::move(part->info));
    }
  }
}

/// A body that concatenates the staged parts.
class JoinedParts final : public Body {
 public:
  JoinedParts(const Context& context, Store& store, std::string folder,
              std::span<const PartInfo> parts)
      : context_(context), store_(store), folder_(std::move(folder)), left_(parts) {}

  Task<std::size_t> read(MutableByteSpan into) override {
    while (part_ || !left_.empty()) {
      if (!part_) GODWIT_CO_CHECK(co_await open_next());
      GODWIT_CO_TRY(const std::size_t count, co_await part_->read(into));
      if (count > 0) co_return count;
      part_.reset();
    }
    co_return 0;
  }

 private:
  Task<void> open_next() {
    const PartInfo& wanted = left_.front();
    left_ = left_.subspan(1);
    const std::string key = fmt::format("{}parts/{}", folder_, wanted.number);
    GODWIT_CO_TRY(const StagedPart part, co_await read_part(context_, store_, key));
    if (part.info.etag != wanted.etag) co_return part_mismatch(wanted.number);
    const GetOptions whole;
    GODWIT_CO_TRY(GetResult got, co_await store_.get(context_, part.bytes, whole));
    part_ = std::move(got.body);
    co_return Result<void>();
  }

  const Context& context_;
  Store& store_;
  std::string folder_;
  std::span<const PartInfo> left_;
  std::unique_ptr<Body> part_;
};

}  // namespace

Task<UploadId> StagedUploads::create(const Context& context, const std::string& key,
                                     const PutOptions& options) {
  GODWIT_CO_CHECK(check_key(key));
  if (const auto check_path = store_.capabilities().check_path) {
    if (auto fits = check_path(key); !fits) {
      co_return fail(std::move(fits).error().at(location_of(store_, "put", key)));
    }
  }
  UploadId upload{key, new_id(context.world())};
  GODWIT_CO_TRY(const std::string folder, folder_of(upload));
  Packer record;
  record.add(std::string_view(key));
  pack(record, options.metadata);
  GODWIT_CO_CHECK(co_await put_record(context, store_, folder + "upload", record.take()));
  co_return upload;
}

Task<PartInfo> StagedUploads::put_part(const Context& context, const UploadId& upload,
                                       PartPosition position, Upload part) {
  GODWIT_CO_TRY(const Staged staged, co_await open_upload(context, store_, upload));
  const std::string bytes = fmt::format("{}bytes/{}", staged.folder, new_id(context.world()));
  Md5Body hashed(context.world(), *part.body);
  const Upload body{&hashed, part.size};
  const PutOptions options;
  GODWIT_CO_CHECK(co_await store_.put(context, bytes, body, options));
  PartInfo info{position.number, part.size, co_await hashed.finish()};
  Packer record;
  record.add(std::uint64_t{info.number});
  record.add(info.size);
  record.add(std::string_view(info.etag));
  record.add(std::string_view(bytes));
  const std::string key = fmt::format("{}parts/{}", staged.folder, info.number);
  GODWIT_CO_CHECK(co_await put_record(context, store_, key, record.take()));
  auto is_open = co_await open_upload(context, store_, upload);
  if (is_open) co_return info;
  // The upload was completed or aborted while this part was written. Delete the leftover part.
  if (is_open.error().code() == Code::not_found) (void)co_await abort(context, upload);
  co_return fail(std::move(is_open).error());
}

Task<PartInfo> StagedUploads::copy_part(const Context& /*context*/, const UploadId& /*upload*/,
                                        PartPosition /*position*/, const CopySource& /*source*/) {
  co_return fail(Code::unsupported, "the store cannot copy parts");
}

Task<std::vector<PartInfo>> StagedUploads::parts(const Context& context, const UploadId& upload) {
  GODWIT_CO_TRY(const Staged staged, co_await open_upload(context, store_, upload));
  GODWIT_CO_TRY(std::vector<std::string> keys,
                co_await names_below(context, store_, staged.folder + "parts/", Depth::all));
  Result<std::vector<PartInfo>> parts;
  TaskGroup readers(context.world().executor());
  for (std::size_t i = 0; i < kConcurrentReads; ++i) {
    readers.spawn(read_parts(context, store_, keys, parts));
  }
  co_await readers.join();
  if (parts) std::ranges::sort(*parts, {}, &PartInfo::number);
  co_return parts;
}

Task<PutResult> StagedUploads::complete(const Context& context, const UploadId& upload,
                                        std::span<const PartInfo> parts,
                                        const PutOptions& options) {
  GODWIT_CO_CHECK(check_parts(parts));
  auto staged = co_await open_upload(context, store_, upload);
  if (!staged) co_return fail(std::move(staged).error().with(Outcome::not_applied));
  const PutOptions whole = completed_like_s3(options, staged->metadata, parts);
  Bytes size = 0;
  for (const PartInfo& part : parts) size += part.size;
  JoinedParts joined(context, store_, staged->folder, parts);
  PrefetchedBody body{.rest = {.body = &joined, .size = size, .etag = whole.content_etag},
                      .is_whole = size == 0};
  auto put = co_await put_body(context, store_, upload.key, body, whole);
  // If the cleanup fails, `godwit gc` removes the leftovers.
  if (put) (void)co_await abort(context, upload);
  co_return put;
}

Task<void> StagedUploads::abort(const Context& context, const UploadId& upload) {
  GODWIT_CO_TRY(const std::string folder, folder_of(upload));
  // Mark the upload closed first, so that a concurrent part upload notices and deletes its part.
  const std::string record = folder + "upload";
  GODWIT_CO_CHECK(co_await remove_one(context, store_, record));
  GODWIT_CO_TRY(const std::vector<std::string> keys,
                co_await names_below(context, store_, folder, Depth::all));
  for (std::span<const std::string> left = keys; !left.empty();) {
    const auto some = left.first(std::min(left.size(), store_.capabilities().max_removes));
    left = left.subspan(some.size());
    GODWIT_CO_TRY(auto removed, co_await store_.remove(context, some));
    for (Result<void>& result : removed) GODWIT_CO_CHECK(std::move(result));
  }
  co_return Result<void>();
}

Task<std::vector<UploadId>> StagedUploads::list(const Context& context, const std::string& prefix) {
  GODWIT_CO_TRY(const std::vector<std::string> folders,
                co_await names_below(context, store_, std::string(kStaged), Depth::level));
  std::vector<UploadId> uploads;
  for (const std::string& folder : folders) {
    if (!folder.ends_with('/')) continue;
    auto staged = co_await read_upload(context, store_, folder);
    const bool has_failed = !staged && staged.error().code() != Code::not_found;
    if (has_failed) co_return fail(std::move(staged).error());
    std::string key = staged ? std::move(staged->key) : "";
    const std::string id = folder.substr(kStaged.size(), folder.size() - kStaged.size() - 1);
    if (key.starts_with(prefix)) uploads.push_back({std::move(key), id, time_of(id)});
  }
  co_return uploads;
}

}  // namespace godwit::transfer
