#include "kv/private_files.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/threadpool.h>

#include <filesystem>
#include <memory>
#include <mutex>
#include <string>

#include "world/fork.h"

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

/// The environment of a forked process. RocksDB's default environment still counts on the threads
/// of the parent, and still lists the parent's locks as its own.
class ForkedEnv final : public rocksdb::EnvWrapper {
 public:
  explicit ForkedEnv(rocksdb::Env& inherited) : EnvWrapper(&inherited) {}
  [[nodiscard]] const char* Name() const override { return "ForkedEnv"; }
  [[nodiscard]] bool is_inherited() const { return depth_ != fork_depth(); }

  /// RocksDB lists locks by path, so each generation of processes spells its paths differently.
  rocksdb::Status LockFile(const std::string& path, rocksdb::FileLock** lock) override {
    return EnvWrapper::LockFile(std::string(path).insert(path.rfind('/'), depth_, '/'), lock);
  }
  void Schedule(void (*job)(void*), void* argument, Priority priority, void* /*tag*/,
                void (* /*on_unschedule*/)(void*)) override {
    (priority == HIGH ? flushes_ : compactions_)->SubmitJob([job, argument] { job(argument); });
  }
  /// Removes no job. The jobs of a closing database return immediately.
  int UnSchedule(void* /*tag*/, Priority /*priority*/) override { return 0; }
  int GetBackgroundThreads(Priority priority) override { return priority == BOTTOM ? 0 : kThreads; }
  void IncBackgroundThreadsIfNeeded(int /*count*/, Priority /*priority*/) override {}

 private:
  static constexpr int kThreads = 2;
  const std::uint32_t depth_ = fork_depth();
  rocksdb::ThreadPool* const flushes_ = rocksdb::NewThreadPool(kThreads);
  rocksdb::ThreadPool* const compactions_ = rocksdb::NewThreadPool(kThreads);
};

}  // namespace

rocksdb::Env& private_files() {
  static const std::unique_ptr<rocksdb::Env> env =
      rocksdb::NewCompositeEnv(std::make_shared<PrivateFiles>());
  static const std::uint32_t first_depth = fork_depth();
  if (fork_depth() == first_depth) return *env;
  static std::mutex mutex;
  static ForkedEnv* forked = nullptr;  // never destroyed, because its threads may be missing
  const std::lock_guard lock(mutex);
  if (forked == nullptr || forked->is_inherited()) forked = new ForkedEnv(*env);
  return *forked;
}

}  // namespace godwit::kv
