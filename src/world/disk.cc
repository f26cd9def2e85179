#include "world/disk.h"

#include <fmt/format.h>

#include <algorithm>

namespace godwit {
namespace {

class PlainRoot final : public Root {
 public:
  PlainRoot(Disk& disk, std::string path) : disk_(disk), path_(std::move(path)) {}

  Result<std::string> name() override {
    GODWIT_TRY(const FileStat found, disk_.stat(path_));
    return std::to_string(found.inode);
  }
  void bind(std::string) override {}
  Disk& disk() override { return disk_; }

 private:
  Disk& disk_;
  std::string path_;
};

}  // namespace

std::unique_ptr<Root> Disk::root(const std::string& directory, Links links) {
  return std::make_unique<PlainRoot>(links == Links::follow ? *this : without_links(), directory);
}

Result<std::string> read_file(Disk& disk, const std::string& path, Bytes max_size) {
  GODWIT_TRY(const std::unique_ptr<File> file, disk.open(path, OpenMode::read));
  GODWIT_TRY(const FileStat stat, file->stat());
  if (stat.size > max_size) {
    return fail(Code::invalid_argument, fmt::format("{} is over {}", path, format_bytes(max_size)));
  }
  std::string text(stat.size, '\0');
  GODWIT_TRY(const std::size_t count, file->read_at(0, std::as_writable_bytes(std::span(text))));
  text.resize(count);
  return text;
}

Result<std::optional<std::string>> read_file_if_there(Disk& disk, const std::string& path,
                                                      Bytes max_size) {
  Result<std::string> text = read_file(disk, path, max_size);
  if (text) return *std::move(text);
  if (text.error().code() == Code::not_found) return std::nullopt;
  return fail(std::move(text).error());
}

Result<std::optional<std::string>> read_secret_if_there(Disk& disk, const std::string& path,
                                                        Bytes max_size) {
  GODWIT_TRY(auto text, read_file_if_there(disk, path, max_size));
  if (!text) return text;
  GODWIT_TRY(const FileStat stat, disk.stat(path));
  // Allow group read, so that a service can read a file owned by root.
  constexpr std::uint32_t kForbiddenModeBits = 037U;
  if ((stat.permissions.mode & kForbiddenModeBits) == 0) return text;
  return fail(Error(Code::invalid_argument, path + " is readable by other users")
                  .with_hint("chmod 600 " + path));
}

Result<std::unique_ptr<File>> replace_file(Disk& disk, const std::string& path, ByteSpan bytes,
                                           Access access) {
  const std::string temporary = path + ".new";
  // Remove any temporary file left by a crash. Such a file is never read.
  (void)disk.remove_file(temporary);
  const OpenMode mode = access == Access::shared ? OpenMode::write_new : OpenMode::write_private;
  GODWIT_TRY(std::unique_ptr<File> file, disk.open(temporary, mode));
  GODWIT_CHECK(file->write_at(0, bytes));
  GODWIT_CHECK(file->sync());
  const auto publish = [&]() -> Result<void> {
    GODWIT_CHECK(disk.rename(temporary, path, OnExisting::replace));
    return disk.sync_directory(path.substr(0, std::max<std::size_t>(path.find_last_of('/'), 1)));
  };
  if (Result<void> named = publish(); !named) {
    return fail(std::move(named).error().with(Outcome::unknown));
  }
  return file;
}

Result<void> make_private_directory(Disk& disk, const std::string& path,
                                    std::span<const std::string> own_paths) {
  GODWIT_CHECK(disk.make_directory(path, Access::owner_only));
  GODWIT_TRY(const FileStat stat, disk.stat(path));
  if (!is_open_to_others(stat.permissions.mode)) return {};
  const std::string hint = fmt::format("chmod 700 {}, or use a dedicated directory", path);
  GODWIT_TRY(const auto entries, disk.list(path));
  const auto exists = [&disk](const std::string& own_path) {
    return disk.stat(own_path).has_value();
  };
  if (!entries.empty() && std::ranges::none_of(own_paths, exists)) {
    return fail(Error(Code::precondition_failed,
                      path + " is readable by other users and contains unrelated files")
                    .with_hint(hint));
  }
  auto closed = disk.close_to_others(path);
  if (closed) return closed;
  return fail(std::move(closed).error().with_hint(hint));
}

}  // namespace godwit
