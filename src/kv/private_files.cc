#include "kv/private_files.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <filesystem>
#include <memory>
#include <string>

namespace godwit::kv {
namespace {

class PrivateFiles final : public rocksdb::FileSystemWrapper {
 public:
  PrivateFiles() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  [[nodiscard]] const char* Name() const override { return "PrivateFiles"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    return restrict_to_owner(path, FileSystemWrapper::NewWritableFile(path, options, file, debug));
  }
  rocksdb::IOStatus LockFile(const std::string& path, const rocksdb::IOOptions& options,
                             rocksdb::FileLock** lock, rocksdb::IODebugContext* debug) override {
    return restrict_to_owner(path, FileSystemWrapper::LockFile(path, options, lock, debug));
  }

 private:
  /// Restricts `path` to its owner. Ignores errors, because some file systems have no mode bits.
  static rocksdb::IOStatus restrict_to_owner(const std::string& path, rocksdb::IOStatus status) {
    using std::filesystem::perms;
    std::error_code ignored;
    if (status.ok()) {
      std::filesystem::permissions(path, perms::owner_read | perms::owner_write, ignored);
    }
    return status;
  }
};

}  // namespace

rocksdb::Env& private_files() {
  static const std::unique_ptr<rocksdb::Env> env =
      rocksdb::NewCompositeEnv(std::make_shared<PrivateFiles>());
  return *env;
}

}  // namespace godwit::kv
