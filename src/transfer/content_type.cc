#include "transfer/content_type.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text.h"

namespace godwit::transfer {
namespace {

using Row = std::pair<std::string_view, std::string_view>;

/// Media types as registered with IANA, sorted by extension.
constexpr std::array kTypes = std::to_array<Row>({
    {"7z", "application/x-7z-compressed"},
    {"aac", "audio/aac"},
    {"apk", "application/vnd.android.package-archive"},
    {"atom", "application/atom+xml"},
    {"avi", "video/x-msvideo"},
    {"avif", "image/avif"},
    {"bmp", "image/bmp"},
    {"bz2", "application/x-bzip2"},
    {"css", "text/css"},
    {"csv", "text/csv"},
    {"doc", "application/msword"},
    {"docx", "application/vnd.openxmlformats-officedocument.wordprocessingml.document"},
    {"eot", "application/vnd.ms-fontobject"},
    {"epub", "application/epub+zip"},
    {"flac", "audio/flac"},
    {"gif", "image/gif"},
    {"gz", "application/gzip"},
    {"heic", "image/heic"},
    {"htm", "text/html"},
    {"html", "text/html"},
    {"ico", "image/vnd.microsoft.icon"},
    {"ics", "text/calendar"},
    {"jar", "application/java-archive"},
    {"jpeg", "image/jpeg"},
    {"jpg", "image/jpeg"},
    {"js", "text/javascript"},
    {"json", "application/json"},
    {"jsonld", "application/ld+json"},
    {"log", "text/plain"},
    {"m4a", "audio/mp4"},
    {"m4v", "video/mp4"},
    {"map", "application/json"},
    {"md", "text/markdown"},
    {"mjs", "text/javascript"},
    {"mkv", "video/matroska"},
    {"mov", "video/quicktime"},
    {"mp3", "audio/mpeg"},
    {"mp4", "video/mp4"},
    {"mpeg", "video/mpeg"},
    {"odp", "application/vnd.oasis.opendocument.presentation"},
    {"ods", "application/vnd.oasis.opendocument.spreadsheet"},
    {"odt", "application/vnd.oasis.opendocument.text"},
    {"oga", "audio/ogg"},
    {"ogg", "audio/ogg"},
    {"ogv", "video/ogg"},
    {"opus", "audio/ogg"},
    {"otf", "font/otf"},
    {"pdf", "application/pdf"},
    {"png", "image/png"},
    {"ppt", "application/vnd.ms-powerpoint"},
    {"pptx", "application/vnd.openxmlformats-officedocument.presentationml.presentation"},
    {"rss", "application/rss+xml"},
    {"rtf", "application/rtf"},
    {"svg", "image/svg+xml"},
    {"tar", "application/x-tar"},
    {"tgz", "application/gzip"},
    {"tif", "image/tiff"},
    {"tiff", "image/tiff"},
    {"ts", "video/mp2t"},
    {"ttf", "font/ttf"},
    {"txt", "text/plain"},
    {"wasm", "application/wasm"},
    {"wav", "audio/wav"},
    {"weba", "audio/webm"},
    {"webm", "video/webm"},
    {"webmanifest", "application/manifest+json"},
    {"webp", "image/webp"},
    {"woff", "font/woff"},
    {"woff2", "font/woff2"},
    {"xhtml", "application/xhtml+xml"},
    {"xls", "application/vnd.ms-excel"},
    {"xlsx", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"},
    {"xml", "application/xml"},
    {"xz", "application/x-xz"},
    {"yaml", "application/yaml"},
    {"yml", "application/yaml"},
    {"zip", "application/zip"},
    {"zst", "application/zstd"},
});
static_assert(std::ranges::is_sorted(kTypes, {}, &Row::first));

/// Returns true for the default types that services assign when the writer gives none.
bool is_default_type(std::string_view type) {
  return type == "binary/octet-stream" || type == "application/octet-stream";
}

}  // namespace

std::string_view content_type_of(std::string_view name) {
  name.remove_prefix(name.find_last_of('/') + 1);
  const std::size_t dot = name.find_last_of('.');
  if (dot == std::string_view::npos) return {};
  const std::string extension = lower(name.substr(dot + 1));
  const auto row = std::ranges::lower_bound(kTypes, extension, {}, &Row::first);
  return row != kTypes.end() && row->first == extension ? row->second : std::string_view();
}

ContentTypes::ContentTypes(const StorePair& stores)
    : target_(stores.target),
      are_lacking_(stores.source.capabilities().keeps_modified &&
                   !stores.target.capabilities().keeps_modified &&
                   stores.target.capabilities().user_metadata),
      annotate_([this](const ObjectInfo& source, PutOptions& copy) {
        std::string& type = copy.metadata.content_type;
        if (!type.empty()) return;
        const auto kept = kept_.find(source.key);
        type = kept != kept_.end() ? kept->second : content_type_of(source.key);
      }) {}

asio::awaitable<void> ContentTypes::keep(const Context& context, const std::string& key,
                                         const std::string& target_key) {
  if (!are_lacking_) co_return;
  const Result<ObjectInfo> existing = co_await target_.head(context, target_key);
  // Without read permission on the target, fall back to the extension.
  if (!existing) co_return;
  const std::string& type = existing->metadata.content_type;
  if (!type.empty() && !is_default_type(type)) kept_[key] = type;
}

}  // namespace godwit::transfer
