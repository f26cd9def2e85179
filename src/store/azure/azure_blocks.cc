#include "store/azure/azure_blocks.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/integer.h"
#include "base/xml_reader.h"
#include "store/azure/azure_format.h"
#include "store/azure/azure_listing.h"
#include "store/driver.h"
#include "store/errors.h"
#include "store/receive.h"

namespace godwit::azure {
namespace {

/// The folder of the records. It is at the container's root, whatever the store's prefix.
const std::string kUploadRecords = ".godwit/blob-uploads/";
constexpr Bytes kMinBlockSize = 8 * kMiB;
constexpr Bytes kMaxBlockSize = 64 * kMiB;
/// A blob has at most 50,000 blocks, and an upload at most 10,000 parts.
constexpr Bytes kBlocksPerPart = 5;

// The offsets of the hexadecimal fields in a block ID, which has at most 64 bytes.
constexpr std::size_t kNumberAt = 14;
constexpr std::size_t kAttemptAt = 18;
constexpr std::size_t kIndexAt = 30;
constexpr std::size_t kMd5At = 32;
constexpr std::size_t kBlockIdSize = 64;

/// A part and the IDs of its blocks, in base64. An empty part has no blocks.
struct StagedPart {
  PartInfo info;
  std::vector<std::string> blocks;
};

struct UploadRecord {
  std::string blob;
  Metadata metadata;
};

std::string new_upload_id(World& world) { return fmt::format("{:014x}", world.random() >> 8U); }

bool is_upload_id(std::string_view id) {
  return id.size() == kNumberAt && parse_integer<std::uint64_t>(id, 16);
}

Task<UploadRecord> read_record(const Context& context, Client& client, const std::string& id) {
  if (!is_upload_id(id)) co_return no_such_upload();
  const Call call{.blob = kUploadRecords + id};
  const Result<http::Response> response = co_await client.send(context, call);
  if (!response && response.error().code() == Code::not_found) co_return no_such_upload();
  if (!response) co_return fail(Error(response.error()));
  GODWIT_CO_TRY(ObjectInfo info, read_blob_info(call.blob, *response));
  GODWIT_CO_TRY(std::string blob, co_await read_all(*response->body, kLongestKey));
  co_return UploadRecord{std::move(blob), std::move(info.metadata)};
}

/// Returns the record of `upload`. Errors: not_found, also if the upload has another key.
Task<UploadRecord> find_upload(const Context& context, Client& client, const UploadId& upload) {
  GODWIT_CO_TRY(UploadRecord record, co_await read_record(context, client, upload.id));
  if (record.blob != client.config().prefix + upload.key) co_return no_such_upload();
  co_return record;
}

Task<UploadId> create_record(const Context& context, Client& client, const std::string& key,
                             const PutOptions& options) {
  GODWIT_CO_TRY(const std::string blob, client.blob_of(context, key));
  UploadId upload{.key = key, .id = new_upload_id(context.world())};
  ViewBody body(as_bytes(blob));
  Call call{.method = "PUT", .blob = kUploadRecords + upload.id, .upload = {&body, blob.size()}};
  GODWIT_CO_TRY(call.headers, metadata_headers(options));
  call.headers.add("x-ms-blob-type", "BlockBlob");
  GODWIT_CO_CHECK(co_await client.send(context, call));
  co_return upload;
}

Task<void> delete_record(const Context& context, Client& client, const std::string& id) {
  if (!is_upload_id(id)) co_return Result<void>();
  const Call call{.method = "DELETE", .blob = kUploadRecords + id};
  const Result<http::Response> response = co_await client.send(context, call);
  if (response || response.error().code() == Code::not_found) co_return Result<void>();
  co_return fail(Error(response.error()));
}

/// Uploads `data` as uncommitted blocks of `blob`, whose IDs start with `id_prefix`.
Task<StagedPart> stage(const Context& context, Client& client, const std::string& blob,
                       std::string id_prefix, Upload data) {
  StagedPart part{.info = {.size = data.size, .etag = to_hex(md5({}))}};
  if (data.size == 0) {  // Azure rejects an empty block
    GODWIT_CO_CHECK(co_await read_exactly(data));
    co_return part;
  }
  const Bytes block_size = std::clamp(data.size / kBlocksPerPart + 1, kMinBlockSize, kMaxBlockSize);
  HashedUpload whole(context.world(), data, data.size > block_size);
  for (Bytes left = data.size; left > 0;) {
    GODWIT_CO_TRY(const std::string bytes,
                  co_await read_piece(whole.upload(), std::min(left, block_size)));
    left -= bytes.size();
    Md5Digest digest{};
    co_await run_on_io_thread(context.world(), bytes.size(),
                              [&] { digest = md5(as_bytes(bytes)); });
    std::string id = fmt::format("{}{:02x}", id_prefix, part.blocks.size());
    if (left == 0) {
      GODWIT_CO_CHECK(co_await expect_end(whole.upload()));
      part.info.etag = co_await whole.md5_or(to_hex(digest));
      id += part.info.etag;
    }
    id.resize(kBlockIdSize, '-');
    part.blocks.push_back(to_base64(as_bytes(id)));
    ViewBody body(as_bytes(bytes));
    Call call{.method = "PUT",
              .blob = blob,
              .query = {{"comp", "block"}, {"blockid", part.blocks.back()}},
              .upload = {&body, bytes.size()}};
    call.headers.add("content-md5", to_base64(digest));
    Result<http::Response> response = co_await client.send(context, call);
    if (!response) co_return fail(std::move(response).error().with(Outcome::not_applied));
  }
  co_return part;
}

/// Returns the sizes of the uncommitted blocks of `blob`, by their decoded IDs.
Task<std::map<std::string, Bytes>> read_blocks(const Context& context, Client& client,
                                               const std::string& blob) {
  using Event = XmlReader::Event;
  const Call call{.blob = blob, .query = {{"comp", "blocklist"}, {"blocklisttype", "uncommitted"}}};
  const Result<std::string> xml = co_await client.send_for_xml(context, call);
  std::map<std::string, Bytes> blocks;
  if (!xml && xml.error().code() == Code::not_found) co_return blocks;
  GODWIT_CO_CHECK(xml);
  XmlReader reader(*xml);
  std::string id;
  for (Event event = reader.next(); event != Event::finished; event = reader.next()) {
    const bool is_end = event == Event::end;
    if (is_end && reader.name() == "Name") id = from_base64(reader.raw_text()).value_or("");
    const bool is_size = is_end && reader.name() == "Size";
    if (event == Event::broken || (is_size && !parse_integer_into(reader.raw_text(), blocks[id]))) {
      co_return fail(Error(Code::corrupted, "the block list is malformed").with(Retry::later));
    }
  }
  co_return blocks;
}

/// Returns the last complete attempt of each part of the upload `upload_id`, by part number.
std::map<std::uint32_t, StagedPart> parts_in(const std::map<std::string, Bytes>& blocks,
                                             const std::string& upload_id) {
  std::map<std::uint32_t, StagedPart> parts;
  std::map<std::string, StagedPart> attempts;
  for (const auto& [id, size] : blocks) {
    if (id.size() != kBlockIdSize || !id.starts_with(upload_id)) continue;
    StagedPart& part = attempts[id.substr(0, kIndexAt)];
    const auto index = parse_integer<std::size_t>(id.substr(kIndexAt, kMd5At - kIndexAt), 16);
    const auto number =
        parse_integer<std::uint32_t>(id.substr(kNumberAt, kAttemptAt - kNumberAt), 16);
    if (!number || index != part.blocks.size()) continue;  // an earlier block was discarded
    part.blocks.push_back(to_base64(as_bytes(id)));
    part.info = {*number, part.info.size + size, id.substr(kMd5At)};
    if (!id.ends_with('-')) parts[*number] = part;
  }
  return parts;
}

/// Sends Put Block List. `call` names the blob and has its headers. The object gets `etag`.
Task<PutResult> commit(const Context& context, Client& client, Call call,
                       const std::vector<std::string>& blocks, std::string etag) {
  std::string xml = R"(<?xml version="1.0" encoding="utf-8"?><BlockList>)";
  for (const std::string& id : blocks) xml += fmt::format("<Uncommitted>{}</Uncommitted>", id);
  xml += "</BlockList>";
  ViewBody body(as_bytes(xml));
  call.query = {{"comp", "blocklist"}};
  call.upload = {&body, xml.size()};
  const MonoTime began = context.world().mono_now();
  Result<http::Response> response = co_await client.send(context, call);
  if (response) co_return PutResult{std::move(etag)};
  co_return co_await client.resolve(context, call.blob, etag, began, std::move(response).error());
}

Task<PutResult> complete_upload(const Context& context, Client& client, const UploadId& upload,
                                std::span<const PartInfo> parts, const PutOptions& given) {
  GODWIT_CO_TRY(UploadRecord record, co_await find_upload(context, client, upload));
  GODWIT_CO_CHECK(check_parts(parts));
  GODWIT_CO_TRY(const auto sizes, co_await read_blocks(context, client, record.blob));
  std::map<std::uint32_t, StagedPart> staged = parts_in(sizes, upload.id);
  const PutOptions options = completed_like_s3(given, std::move(record.metadata), parts);
  PartsEtag etag{.etag = options.content_etag};
  std::vector<std::string> blocks;
  for (const PartInfo& part : parts) {
    if (part.etag == to_hex(md5({}))) staged[part.number] = {.info = {.etag = part.etag}};
    const StagedPart& found = staged[part.number];
    if (part.etag.empty() || found.info.etag != part.etag) co_return part_mismatch(part.number);
    blocks.insert(blocks.end(), found.blocks.begin(), found.blocks.end());
    const Bytes size = found.info.size;
    etag.size += size;
    if (&part == &parts.front()) etag.part_size = size;
    const bool may_be_short = &part == &parts.back() && size > 0;
    if (may_be_short ? size > etag.part_size : size != etag.part_size) etag.part_size = 0;
  }
  Call call{.method = "PUT", .blob = record.blob};
  GODWIT_CO_TRY(call.headers, metadata_headers(options));
  call.headers.add(fmt::format("x-ms-meta-{}", kPartsEtagName), etag.to_text());
  GODWIT_CO_CHECK(co_await client.add_condition(context, options, call));
  GODWIT_CO_TRY(PutResult stored, co_await commit(context, client, call, blocks, etag.etag));
  // The object exists, so a failure must not fail the call. `godwit prune uploads` removes a
  // leftover record.
  std::ignore = co_await delete_record(context, client, upload.id);
  co_return stored;
}

}  // namespace

Task<PutResult> BlockUploads::put(const Context& context, std::string blob, Upload upload,
                                  const PutOptions& options) {
  Call call{.method = "PUT", .blob = blob};
  GODWIT_CO_TRY(call.headers, metadata_headers(options));
  GODWIT_CO_CHECK(co_await client_.add_condition(context, options, call));
  std::string id_prefix = new_upload_id(context.world());
  id_prefix.resize(kIndexAt, '0');
  GODWIT_CO_TRY(const StagedPart part, co_await stage(context, client_, blob, id_prefix, upload));
  GODWIT_CO_CHECK(check_md5(options.content_etag, part.info.etag));
  call.headers.add("x-ms-blob-content-md5", to_base64(md5_from_hex(part.info.etag)));
  co_return co_await commit(context, client_, call, part.blocks, part.info.etag);
}

Task<UploadId> BlockUploads::create(const Context& context, const std::string& key,
                                    const PutOptions& options) {
  return located(create_record(context, client_, key, options),
                 location_of(store_, "create upload", key));
}

Task<PartInfo> BlockUploads::put_part(const Context& context, const UploadId& upload,
                                      PartPosition position, Upload part) {
  const Where where = location_of(store_, "put part", upload.key);
  const Capabilities& can = store_.capabilities();
  if (position.number == 0 || position.number > can.max_parts || part.size > can.max_part_size) {
    co_return fail(Error(Code::invalid_argument, "the part's number or size is invalid").at(where));
  }
  GODWIT_CO_TRY(const UploadRecord record,
                co_await located(find_upload(context, client_, upload), where));
  const auto now = context.world().wall_now().time_since_epoch() / std::chrono::milliseconds(1);
  last_attempt_ = std::max(last_attempt_ + 1, static_cast<std::uint64_t>(now));
  const std::string id = fmt::format("{}{:04x}{:012x}", upload.id, position.number, last_attempt_);
  GODWIT_CO_TRY(StagedPart staged,
                co_await located(stage(context, client_, record.blob, id, part), where));
  staged.info.number = position.number;
  co_return staged.info;
}

Task<PartInfo> BlockUploads::copy_part(const Context& context, const UploadId& upload,
                                       PartPosition position, const CopySource& source) {
  return put_copied_part(context, *this, upload, position, source);
}

Task<std::vector<PartInfo>> BlockUploads::parts(const Context& context, const UploadId& upload) {
  const Where where = location_of(store_, "list parts", upload.key);
  GODWIT_CO_TRY(const UploadRecord record,
                co_await located(find_upload(context, client_, upload), where));
  GODWIT_CO_TRY(const auto blocks,
                co_await located(read_blocks(context, client_, record.blob), where));
  std::vector<PartInfo> found;
  for (const auto& [number, part] : parts_in(blocks, upload.id)) found.push_back(part.info);
  co_return found;
}

Task<PutResult> BlockUploads::complete(const Context& context, const UploadId& upload,
                                       std::span<const PartInfo> parts, const PutOptions& options) {
  return located(complete_upload(context, client_, upload, parts, options),
                 location_of(store_, "complete upload", upload.key));
}

// No request deletes only the uncommitted blocks. Azure discards them after a week.
Task<void> BlockUploads::abort(const Context& context, const UploadId& upload) {
  return located(delete_record(context, client_, upload.id),
                 location_of(store_, "abort upload", upload.key));
}

Task<std::vector<UploadId>> BlockUploads::list(const Context& context, const std::string& prefix) {
  const Where where = location_of(store_, "list uploads", prefix);
  const std::string& root = client_.config().prefix;
  PageMarkers markers;
  const auto listing = make_listing(client_, markers, kUploadRecords, {}, where);
  std::vector<UploadId> uploads;
  for (;;) {
    GODWIT_CO_TRY(const std::vector<ListEntry> page, co_await listing->next(context));
    if (page.empty()) break;
    for (const ListEntry& entry : page) {
      const auto record = co_await located(read_record(context, client_, entry.key), where);
      if (!record && record.error().code() != Code::not_found) co_return fail(record.error());
      if (!record || !record->blob.starts_with(root + prefix)) continue;
      uploads.push_back({record->blob.substr(root.size()), entry.key, entry.modified});
    }
  }
  std::ranges::sort(uploads, {}, &UploadId::key);
  co_return uploads;
}

}  // namespace godwit::azure
