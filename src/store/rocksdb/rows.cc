#include "store/rocksdb/rows.h"

#include <fmt/format.h>

#include "base/packing.h"
#include "store/packed_metadata.h"

namespace godwit::rocks {
namespace {

template <class T>
void append_big_endian(std::string& row, T number) {
  for (std::size_t i = sizeof number; i-- > 0;) row += static_cast<char>(number >> (8 * i));
}

template <class T>
T big_endian(std::string_view bytes) {
  T number = 0;
  for (const char c : bytes) number = static_cast<T>(number << 8 | static_cast<unsigned char>(c));
  return number;
}

void add(Packer& row, WallTime time) {
  row.add(static_cast<std::uint64_t>(time.time_since_epoch().count()));
}

WallTime time_of(Unpacker& row) {
  return WallTime(Duration(static_cast<Duration::rep>(row.number())));
}

std::unexpected<Error> malformed_row(const char* of) {
  return fail(Code::corrupted, fmt::format("a row of {} cannot be read", of));
}

}  // namespace

std::string object_row(std::string_view key) { return kObjects + std::string(key); }

std::string chunk_row(std::uint64_t number, std::uint32_t index) {
  std::string row = "c";
  append_big_endian(row, number);
  append_big_endian(row, index);
  return row;
}

std::string unowned_row(std::uint64_t number) {
  std::string row = kUnowned;
  append_big_endian(row, number);
  return row;
}

std::string owners_row(std::uint64_t number) {
  std::string row = "s";
  append_big_endian(row, number);
  return row;
}

std::string upload_row(std::string_view id) { return kUploads + std::string(id); }

std::string part_rows(std::string_view id) { return fmt::format("p{}/", id); }

std::string part_row(std::string_view id, std::uint32_t number) {
  std::string row = part_rows(id);
  append_big_endian(row, number);
  return row;
}

std::uint64_t number_of_unowned(std::string_view row) {
  return big_endian<std::uint64_t>(row.substr(1));
}

std::uint32_t number_of_part(std::string_view row) {
  return big_endian<std::uint32_t>(row.substr(row.size() - sizeof(std::uint32_t)));
}

std::string encode(const Header& header) {
  Packer row;
  row.add(header.size);
  add(row, header.modified);
  row.add(std::string_view(header.etag));
  row.add(std::uint64_t{header.extents.size()});
  for (const Extent& extent : header.extents) {
    row.add(extent.number);
    row.add(extent.size);
  }
  pack(row, header.metadata);
  return row.take();
}

Result<Header> decode_header(std::string_view bytes) {
  Unpacker row(bytes);
  Header header;
  header.size = row.number();
  header.modified = time_of(row);
  header.etag = row.text();
  for (std::uint64_t left = row.number(); left > 0 && !row.is_broken(); --left) {
    const std::uint64_t number = row.number();
    header.extents.push_back({number, row.number()});
  }
  header.metadata = unpack_metadata(row);
  if (!row.is_complete()) return malformed_row("an object");
  return header;
}

std::string encode(const UploadRow& upload) {
  Packer row;
  row.add(std::string_view(upload.key));
  add(row, upload.started);
  if (upload.like_s3) pack(row, *upload.like_s3);
  return row.take();
}

Result<UploadRow> decode_upload(std::string_view bytes) {
  Unpacker row(bytes);
  UploadRow upload;
  upload.key = row.text();
  upload.started = time_of(row);
  if (!row.is_complete()) upload.like_s3 = unpack_metadata(row);
  if (!row.is_complete()) return malformed_row("an upload");
  return upload;
}

std::string encode_number(std::uint64_t number) {
  Packer row;
  row.add(number);
  return row.take();
}

Result<std::uint64_t> decode_number(std::string_view bytes) {
  Unpacker row(bytes);
  const std::uint64_t number = row.number();
  if (!row.is_complete()) return malformed_row("numbers");
  return number;
}

}  // namespace godwit::rocks
