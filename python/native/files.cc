#include "files.h"

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <system_error>

#include "calls.h"

namespace godwit::python {
namespace {

namespace fs = std::filesystem;

constexpr auto kPause = std::chrono::milliseconds(100);

struct Closer {
  void operator()(std::FILE* file) const { (void)std::fclose(file); }
};
using File = std::unique_ptr<std::FILE, Closer>;

std::unexpected<Error> failed(const std::string& path) {
  const int number = errno;
  const Code code = number == ENOENT   ? Code::not_found
                    : number == ENOSPC ? Code::no_space
                                       : Code::invalid_argument;
  return std::unexpected(Error(code, "'" + path + "': " + std::generic_category().message(number)));
}

/// Returns the error for a file whose size changed after it was opened.
std::unexpected<Error> changes(const std::string& path) {
  return std::unexpected(
      Error(Code::invalid_argument, "'" + path + "' changed while it was being read")
          .with_hint("upload a copy of the file instead"));
}

}  // namespace

void ProgressReporter::note(Bytes bytes) {
  const auto now = std::chrono::steady_clock::now();
  if (now < next_) return;
  next_ = now + kPause;
  const py::gil_scoped_acquire gil;
  if (PyErr_CheckSignals() != 0) throw py::error_already_set();
  Cancellation::check();
  if (!progress_.is_none()) progress_(bytes);
}

void ProgressReporter::end(Bytes bytes) {
  next_ = {};
  note(bytes);
}

ReplicatedStore::Source source_of(const py::object& read) {
  return [&read](std::span<std::byte> into) -> Result<std::size_t> {
    const py::gil_scoped_acquire gil;
    const py::bytes piece = read(into.size());
    return std::string_view(piece).copy(reinterpret_cast<char*>(into.data()), into.size());
  };
}

Result<Receipt> put_file(ReplicatedStore& store, const std::string& path, const std::string& key,
                         const WriteOptions& options, ProgressReporter& reporter) {
  const File file(std::fopen(path.c_str(), "rbe"));
  if (!file) return failed(path);
  std::error_code error;
  const Bytes size = fs::file_size(path, error);
  if (error) return std::unexpected(Error(Code::invalid_argument, path + " is not a regular file"));
  Bytes moved = 0;
  const auto read = [&](std::span<std::byte> into) -> Result<std::size_t> {
    reporter.note(moved);
    const std::size_t count = std::fread(into.data(), 1, into.size(), file.get());
    if (std::ferror(file.get()) != 0) return failed(path);
    moved += count;
    return count;
  };
  auto receipt = store.put(key, read, size, options);
  if (receipt) reporter.end(moved);
  const bool has_changed = !receipt && fs::file_size(path, error) != size;
  if (has_changed) return std::unexpected(changes(path));
  return receipt;
}

Result<void> get_file(ReplicatedStore& store, const std::string& key, const std::string& path,
                      const ReadOptions& options, ProgressReporter& reporter) {
  const std::string beside = path + ".godwit-part";
  File file(std::fopen(beside.c_str(), "wbe"));
  if (!file) return failed(path);
  const std::unique_ptr<const std::string, void (*)(const std::string*)> removed_at_the_end(
      &beside, [](const std::string* left) { (void)std::remove(left->c_str()); });
  Bytes moved = 0;
  const auto write = [&](std::span<const std::byte> piece) -> Result<void> {
    reporter.note(moved);
    if (std::fwrite(piece.data(), 1, piece.size(), file.get()) < piece.size()) return failed(path);
    moved += piece.size();
    return {};
  };
  auto got = store.get(key, write, options);
  if (!got) return std::unexpected(std::move(got).error());
  if (std::fclose(file.release()) != 0) return failed(path);
  if (std::rename(beside.c_str(), path.c_str()) != 0) return failed(path);
  reporter.end(moved);
  return {};
}

}  // namespace godwit::python
