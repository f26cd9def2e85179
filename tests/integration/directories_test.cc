// Tests syncs from and to directories: timestamps, permissions, path conflicts and special files.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <functional>

#include "store/file/file_store.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/eventually.h"
#include "support/run_task.h"
#include "transfer/sync.h"
#include "transfer/verify.h"
#include "world/real/real_world.h"

namespace godwit::transfer {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

class Lines final : public Observer {
 public:
  void on_start(const Progress&) override {}
  void on_event(const Event& event) override {
    std::string line = std::string(to_string(event.kind)) + " " + std::string(event.key);
    if (!event.message.empty()) line += ": " + std::string(event.message);
    if (event.error != nullptr) line += ": " + event.error->to_string();
    all.push_back(std::move(line));
  }
  [[nodiscard]] std::ptrdiff_t count(const std::string& beginning) const {
    return std::ranges::count_if(
        all, [&beginning](const std::string& line) { return line.starts_with(beginning); });
  }
  std::vector<std::string> all;
};

/// Stores a file's modification time in the metadata, as an S3 store does.
class Bucket final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    ++heads;
    return inner().head(context, key);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    PutOptions kept = options;
    if (options.modified) {
      const auto since = options.modified->time_since_epoch();
      const auto seconds = std::chrono::floor<std::chrono::seconds>(since);
      std::string fraction = std::to_string((since - seconds).count());
      fraction.insert(0, 9 - fraction.size(), '0');
      kept.metadata.user.try_emplace("mtime", std::to_string(seconds.count()) + "." + fraction);
    }
    co_return co_await inner().put(context, key, upload, kept);
  }
  int heads = 0;
};

class Directories : public testing::Test {
 protected:
  Directories() {
    std::string pattern = testing::TempDir() + "godwit-directories-XXXXXX";
    root_ = ::mkdtemp(pattern.data());
    fs::create_directory(root_ + "/s");
  }
  ~Directories() override { fs::remove_all(root_); }

  [[nodiscard]] std::string path(const std::string& name) const { return root_ + "/" + name; }
  [[nodiscard]] WallTime ctime_of(const std::string& name) const {
    const timespec time = stat(name).st_ctim;
    return WallTime(std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec));
  }
  void write(const std::string& name, const std::string& text, mode_t mode = 0644) const {
    fs::create_directories(fs::path(path(name)).parent_path());
    std::ofstream(path(name)) << text;
    set_mode(name, mode);
  }
  void set_mode(const std::string& name, mode_t mode) const {
    ASSERT_EQ(::chmod(path(name).c_str(), mode), 0);
  }
  void set_time(const std::string& name, time_t seconds) const {
    const timespec times[] = {{seconds, 0}, {seconds, 0}};
    ASSERT_EQ(::utimensat(AT_FDCWD, path(name).c_str(), times, 0), 0);
  }
  [[nodiscard]] struct stat stat(const std::string& name) const {
    struct stat found{};
    EXPECT_EQ(::lstat(path(name).c_str(), &found), 0) << name;
    return found;
  }
  [[nodiscard]] mode_t mode(const std::string& name) const { return stat(name).st_mode & 07777; }
  [[nodiscard]] std::string read(const std::string& name) const {
    std::ifstream file(path(name));
    return {std::istreambuf_iterator<char>(file), {}};
  }
  [[nodiscard]] bool exists(const std::string& name) const { return fs::exists(path(name)); }

  std::unique_ptr<Store> open(const std::string& name) {
    const std::string url = "file://" + path(name) + "?missing=empty&fsync=batch";
    return file::file_scheme().open(world, parse_store_url(url, "/").value()).value();
  }
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world, std::move(task));
  }
  SyncSummary sync_between(Store& source, Store& target) {
    lines.all.clear();
    return run(sync(context, source, target, options, lines)).value();
  }
  /// Syncs directory "s" to directory "t".
  SyncSummary sync_now() { return sync_between(*open("s"), *open("t")); }
  void put(Store& store, const std::string& key, const std::string& text, Metadata metadata = {}) {
    ViewBody body(as_bytes(text));
    const Upload upload{&body, text.size()};
    const PutOptions how{.metadata = std::move(metadata)};
    ASSERT_TRUE(run(store.put(context, key, upload, how)));
  }
  std::string type_of(Store& store, const std::string& key) {
    return run(store.head(context, key))->metadata.content_type;
  }
  std::string get(Store& store, const std::string& key) {
    const GetOptions all;
    GetResult got = run(store.get(context, key, all)).value();
    return run(read_all(*got.body, kGiB)).value();
  }

  RealWorld world;
  Context context{world};
  SyncOptions options;
  Lines lines;

 private:
  std::string root_;
};

// Equal sizes alone must not count as equal content.

TEST_F(Directories, a_file_replaced_by_an_older_file_is_uploaded) {
  Bucket bucket(make_memory_store(world, "b"));
  for (const Compare mode : {Compare::automatic, Compare::time}) {
    options.compare = mode;
    write("s/f", "AAAA");
    sync_between(*open("s"), bucket);
    ASSERT_EQ(get(bucket, "f"), "AAAA");
    write("other", "BBBB");
    set_time("other", 1'000'000'000);
    fs::rename(path("other"), path("s/f"));
    EXPECT_EQ(sync_between(*open("s"), bucket).progress.replicated, 1);
    EXPECT_EQ(get(bucket, "f"), "BBBB");
    EXPECT_EQ(sync_between(*open("s"), bucket).progress.skipped, 1)
        << "the modification time is now recorded";
  }
}

TEST_F(Directories, a_file_changed_at_the_target_is_restored) {
  Bucket bucket(make_memory_store(world, "b"));
  write("s/f", "AAAA");
  sync_between(*open("s"), bucket);
  sync_between(bucket, *open("t"));
  ASSERT_EQ(read("t/f"), "AAAA");
  write("t/f", "BBBB");
  set_time("t/f", 4'000'000'000);
  EXPECT_EQ(sync_between(bucket, *open("t")).progress.replicated, 1);
  EXPECT_EQ(read("t/f"), "AAAA");
  EXPECT_EQ(sync_between(bucket, *open("t")).progress.skipped, 1);
}

TEST_F(Directories, a_file_unchanged_since_its_upload_needs_no_head) {
  Bucket bucket(make_memory_store(world, "b"));
  write("s/f", "AAAA");
  // Sync trusts a listing only if the copy is 2 s newer than the file's ctime, so wait that long.
  ASSERT_TRUE(test::eventually([&] { return world.wall_now() > ctime_of("s/f") + 2100ms; }));
  sync_between(*open("s"), bucket);
  bucket.heads = 0;
  EXPECT_EQ(sync_between(*open("s"), bucket).progress.skipped, 1);
  EXPECT_EQ(bucket.heads, 0);
  set_mode("s/f", 0600);
  EXPECT_EQ(sync_between(*open("s"), bucket).progress.skipped, 1);
  EXPECT_EQ(bucket.heads, 1);
}

TEST_F(Directories, an_outdated_modification_time_is_not_copied) {
  Bucket first(make_memory_store(world, "b"));
  Bucket second(make_memory_store(world, "c"));
  write("s/f", "AAAA");
  sync_between(*open("s"), first);
  sync_between(first, *open("t"));
  write("t/f", "BBBB");
  sync_between(*open("t"), second);
  EXPECT_EQ(sync_between(*open("t"), second).progress.skipped, 1);
}

TEST_F(Directories, equal_sizes_do_not_prove_equality) {
  write("s/f", "AAAA");
  sync_now();
  const VerifyOptions listing;
  const VerifySummary found = run(verify(context, *open("s"), *open("t"), listing, lines)).value();
  EXPECT_EQ(found.same, 0);
  EXPECT_EQ(found.unproven, 1);
}

// Permissions.

TEST_F(Directories, files_directories_and_programs_keep_their_permissions) {
  write("s/secret", "1", 0600);
  write("s/private/readable", "1", 0644);
  write("s/bin/program", "1", 0755);
  write("s/shared/file", "1", 0664);
  set_mode("s", 0750);
  set_mode("s/private", 0700);
  set_mode("s/shared", 02775);
  EXPECT_EQ(sync_now().progress.replicated, 4);
  for (const char* name : {"", "/secret", "/private", "/private/readable", "/bin", "/bin/program",
                           "/shared", "/shared/file"}) {
    EXPECT_EQ(mode(std::string("t") + name), mode(std::string("s") + name)) << name;
  }
}

TEST_F(Directories, a_later_sync_keeps_manually_set_permissions) {
  write("s/f", "1", 0644);
  write("s/d/f", "1", 0644);
  sync_now();
  set_mode("t/f", 0600);
  set_mode("t/d", 0700);
  write("s/f", "22");
  write("s/d/g", "1");
  EXPECT_EQ(sync_now().progress.replicated, 2);
  EXPECT_EQ(mode("t/f"), 0600);
  EXPECT_EQ(mode("t/d"), 0700);
}

TEST_F(Directories, private_and_executable_modes_propagate_to_the_target) {
  write("s/f", "1", 0644);
  write("s/program", "1", 0644);
  sync_now();
  write("s/f", "22", 0600);
  write("s/program", "22", 0755);
  EXPECT_EQ(sync_now().progress.replicated, 2);
  EXPECT_EQ(mode("t/f"), 0600);
  EXPECT_EQ(mode("t/program"), 0755);
}

TEST_F(Directories, a_mode_change_alone_restricts_but_never_widens_access) {
  write("s/f", "1", 0644);
  write("s/g", "1", 0600);
  sync_now();
  // File times are coarse: repeat the change until the source is newer than the copy.
  ASSERT_TRUE(test::eventually([&] {
    set_mode("s/f", 0600);
    set_mode("s/g", 0644);
    return ctime_of("s/f") > ctime_of("t/f") && ctime_of("s/g") > ctime_of("t/g");
  }));
  EXPECT_EQ(sync_now().progress.replicated, 1);
  EXPECT_EQ(mode("t/f"), 0600);
  EXPECT_EQ(mode("t/g"), 0600);
  EXPECT_EQ(sync_now().progress.replicated, 0);
}

TEST_F(Directories, a_download_inherits_the_permissions_of_the_replaced_file) {
  Bucket bucket(make_memory_store(world, "b"));
  write("s/f", "1");
  sync_between(*open("s"), bucket);
  sync_between(bucket, *open("t"));
  set_mode("t/f", 0640);
  write("s/f", "22");
  sync_between(*open("s"), bucket);
  sync_between(bucket, *open("t"));
  EXPECT_EQ(read("t/f"), "22");
  EXPECT_EQ(mode("t/f"), 0640);
}

TEST_F(Directories, owners_are_kept_when_permitted) {
  const bool may = ::geteuid() == 0;
  const uid_t owner = may ? 1234 : ::geteuid();
  const gid_t group = may ? 2345 : ::getegid();
  write("s/d/f", "1", 0640);
  for (const char* name : {"s/d/f", "s/d"}) {
    ASSERT_EQ(::chown(path(name).c_str(), owner, group), 0);
  }
  sync_now();
  for (const char* name : {"t/d/f", "t/d"}) {
    EXPECT_EQ(stat(name).st_uid, owner) << name;
    EXPECT_EQ(stat(name).st_gid, group) << name;
  }
  const uid_t other = may ? 3456 : ::geteuid();
  ASSERT_EQ(::chown(path("t/d/f").c_str(), other, group), 0);
  write("s/d/f", "22", 0640);
  sync_now();
  EXPECT_EQ(read("t/d/f"), "22");
  EXPECT_EQ(stat("t/d/f").st_uid, other) << "a later sync keeps the owner";
}

// Attributes that files do not have.

TEST_F(Directories, the_content_type_follows_the_file_name) {
  Bucket bucket(make_memory_store(world, "b"));
  write("s/site/index.html", "1");
  write("s/pic.JPG", "1");
  write("s/other", "1");
  sync_between(*open("s"), bucket);
  EXPECT_EQ(type_of(bucket, "site/index.html"), "text/html");
  EXPECT_EQ(type_of(bucket, "pic.JPG"), "image/jpeg");
  EXPECT_EQ(type_of(bucket, "other"), "");
}

TEST_F(Directories, an_object_keeps_a_manually_set_content_type) {
  Bucket bucket(make_memory_store(world, "b"));
  const std::map<std::string, std::string> types = {{"about", "text/html"},
                                                    {"a.txt", "text/plain; charset=utf-8"}};
  for (const auto& [key, type] : types) {
    put(bucket, key, "old", {.content_type = type});
    write("s/" + key, "changed");
  }
  put(bucket, "b.txt", "old", {.content_type = "binary/octet-stream"});
  write("s/b.txt", "changed");
  EXPECT_EQ(sync_between(*open("s"), bucket).progress.replicated, 3);
  for (const auto& [key, type] : types) {
    EXPECT_EQ(type_of(bucket, key), type) << key;
    write("s/" + key, "changed again");
  }
  EXPECT_EQ(type_of(bucket, "b.txt"), "text/plain");
  EXPECT_EQ(run(repair(context, *open("s"), bucket, {}, lines))->progress.replicated, 2);
  for (const auto& [key, type] : types) EXPECT_EQ(type_of(bucket, key), type) << key;
}

TEST_F(Directories, a_multipart_upload_by_another_tool_compares_equal) {
  Bucket bucket(make_memory_store(world, "b"));
  const std::string key = "video.mp4";
  const std::vector<std::string> pieces = {std::string(5 * kMiB, 'a'), std::string(6 * kMiB, 'b'),
                                           "c"};
  write("s/" + key, pieces[0] + pieces[1] + pieces[2]);
  PutOptions as_rclone;
  as_rclone.metadata = {.content_type = "video/mp4",
                        .user = {{"mtime", "1.5"}, {"md5chksum", "hZ3vw5L1cXs5+xqQ7J1sZw=="}}};
  const UploadId upload = run(bucket.multipart()->create(context, key, as_rclone)).value();
  std::vector<PartInfo> parts;
  Bytes offset = 0;
  for (const std::string& piece : pieces) {
    ViewBody body(as_bytes(piece));
    const PartPosition place{static_cast<std::uint32_t>(parts.size() + 1), offset};
    const Upload part{&body, piece.size()};
    parts.push_back(run(bucket.multipart()->put_part(context, upload, place, part)).value());
    offset += piece.size();
  }
  ASSERT_TRUE(run(bucket.multipart()->complete(context, upload, parts, as_rclone)));
  for (const VerifyLevel level : {VerifyLevel::checksum, VerifyLevel::content}) {
    const VerifyOptions wanted{.level = level};
    EXPECT_EQ(run(verify(context, *open("s"), bucket, wanted, lines))->same, 1);
  }
}

// Changing files and timestamps.

/// A directory with a log file that is appended to during every read.
class BusyLog final : public ForwardingStore {
 public:
  BusyLog(std::unique_ptr<Store> inner, std::string path)
      : ForwardingStore(std::move(inner)), path_(std::move(path)) {}
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    GODWIT_CO_TRY(GetResult got, co_await inner().get(context, key, options));
    std::ofstream(path_, std::ios::app) << "one more line\n";
    co_return got;
  }

 private:
  std::string path_;
};

TEST_F(Directories, a_growing_log_is_uploaded_at_its_initial_length) {
  options.transfer.multipart_threshold = kMiB;
  options.transfer.part_size = kMiB;
  options.extra = Extra::remove;
  const std::string small(100'000, 's');
  const std::string large(12 * kMiB, 'l');
  for (const std::string& text : {small, large}) {
    Bucket bucket(make_memory_store(world, "b"));
    put(bucket, "gone", "1");
    write("s/log", text);
    BusyLog source(open("s"), path("s/log"));
    const SyncSummary summary = sync_between(source, bucket);
    EXPECT_EQ(summary.progress.retries, 0);
    EXPECT_EQ(summary.progress.deleted, 1);
    EXPECT_TRUE(get(bucket, "log").starts_with(text));
    EXPECT_LE(get(bucket, "log").size(), text.size() + 20);
  }
}

/// A directory that runs a callback while the second part of a file is read.
class Disturbed final : public ForwardingStore {
 public:
  Disturbed(std::unique_ptr<Store> inner, std::function<void()> disturb)
      : ForwardingStore(std::move(inner)), disturb_(std::move(disturb)) {}
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    if (++gets_ == 3) disturb_();
    co_return co_await inner().get(context, key, options);
  }

 private:
  std::function<void()> disturb_;
  int gets_ = 0;
};

TEST_F(Directories, a_large_file_that_changes_otherwise_is_read_again) {
  options.transfer.multipart_threshold = options.transfer.part_size = kMiB;
  options.transfer.part_streams = options.transfer.attempts = 1;
  const std::string log = path("s/log");
  const std::vector<std::function<void()>> disturbances = {[&log] { fs::resize_file(log, 10); },
                                                           [&log] {
                                                             std::fstream(log) << "other";
                                                             std::ofstream(log, std::ios::app)
                                                                 << "more";
                                                           }};
  for (const auto& disturb : disturbances) {
    write("s/log", std::string(12 * kMiB, 'l'));
    Bucket bucket(make_memory_store(world, "b"));
    Disturbed source(open("s"), disturb);
    EXPECT_EQ(sync_between(source, bucket).progress.failed, 0);
    EXPECT_TRUE(get(bucket, "log") == get(source, "log"));
  }
}

TEST_F(Directories, a_far_future_file_is_copied_once) {
  constexpr time_t kYear2400 = 13'569'465'600;
  write("s/f", "1");
  set_time("s/f", kYear2400);
  Bucket bucket(make_memory_store(world, "b"));
  EXPECT_EQ(sync_now().progress.replicated, 1);
  EXPECT_EQ(sync_now().progress.replicated, 0);
  EXPECT_GT(stat("t/f").st_mtime, 9'000'000'000) << "clamped to the latest supported time";
  // The format that rclone uses.
  put(bucket, "f", "1", {.user = {{"mtime", std::to_string(kYear2400) + ".000000000"}}});
  EXPECT_EQ(sync_between(*open("s"), bucket).progress.replicated, 0);
}

TEST_F(Directories, a_sparse_file_stays_sparse) {
  write("s/image", "begin");
  fs::resize_file(path("s/image"), 20 * kMiB);
  std::fstream(path("s/image")).seekp(10 * kMiB) << "middle";
  EXPECT_EQ(sync_now().progress.replicated, 1);
  EXPECT_EQ(stat("t/image").st_size, 20 * kMiB);
  EXPECT_LE(stat("t/image").st_blocks, stat("s/image").st_blocks + 16);
  EXPECT_EQ(
      run(verify(context, *open("s"), *open("t"), {.level = VerifyLevel::content}, lines))->same,
      1);
}

// Path conflicts.

TEST_F(Directories, a_file_replaces_a_directory_that_would_be_deleted_anyway) {
  write("s/x", "1");
  write("t/x/old", "2");
  write("t/y", "3");
  options.extra = Extra::remove;
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.replicated, 1);
  EXPECT_EQ(summary.progress.failed, 0);
  EXPECT_EQ(summary.progress.deleted, 2);
  EXPECT_EQ(read("t/x"), "1");
}

TEST_F(Directories, a_directory_replaces_a_file_that_would_be_deleted_anyway) {
  write("s/x/new", "1");
  write("s/x/deeper/new", "1");
  write("t/x", "2");
  options.extra = Extra::remove;
  EXPECT_EQ(sync_now().progress.replicated, 2);
  EXPECT_EQ(read("t/x/new"), "1");
  fs::remove_all(path("t"));
  write("t/x", "2");
  RepairOptions mend;
  mend.extra = Extra::remove;
  const auto repaired = run(repair(context, *open("s"), *open("t"), mend, lines)).value();
  EXPECT_EQ(repaired.progress.replicated, 2);
  EXPECT_EQ(read("t/x/deeper/new"), "1");
}

TEST_F(Directories, without_delete_a_path_conflict_fails_only_its_key) {
  write("s/x", "1");
  write("s/z", "1");
  write("t/x/old", "2");
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.replicated, 1);
  EXPECT_EQ(summary.progress.failed, 1);
  EXPECT_EQ(lines.count("failed x"), 1);
  EXPECT_EQ(read("t/x/old"), "2");
}

TEST_F(Directories, an_excluded_conflicting_path_is_kept_and_blocks_no_other_delete) {
  write("s/x", "1");
  write("t/x/keep.tmp", "2");
  write("t/y", "3");
  options.extra = Extra::remove;
  options.filter.rules = parse_rules("- *.tmp").value();
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.failed, 1);
  EXPECT_FALSE(summary.delete_refused);
  EXPECT_EQ(read("t/x/keep.tmp"), "2");
  EXPECT_FALSE(exists("t/y"));
}

TEST_F(Directories, empty_directories_cause_no_conflict) {
  write("s/x", "1");
  fs::create_directories(path("t/x/a/b"));
  fs::create_directories(path("t/x/c"));
  EXPECT_EQ(sync_now().progress.replicated, 1);
  EXPECT_EQ(read("t/x"), "1");
}

// Skipped entries.

TEST_F(Directories, nothing_is_deleted_below_a_link_that_replaced_a_directory) {
  write("s/a/data/f", "1");
  write("s/file", "1");
  write("s/gone", "1");
  sync_now();
  fs::rename(path("s/a/data"), path("elsewhere"));
  fs::create_directory_symlink(path("elsewhere"), path("s/a/data"));
  fs::rename(path("s/file"), path("moved"));
  fs::create_symlink(path("moved"), path("s/file"));
  fs::remove(path("s/gone"));
  write("s/left", "1");
  options.extra = Extra::remove;
  options.max_delete = 1;
  const SyncSummary summary = sync_now();
  EXPECT_EQ(summary.progress.deleted, 1);
  EXPECT_EQ(read("t/a/data/f"), "1");
  EXPECT_EQ(read("t/file"), "1");
  EXPECT_FALSE(exists("t/gone"));
  EXPECT_EQ(lines.count("note a/data: a symbolic link is left out"), 1);
  EXPECT_EQ(lines.count("note file: a symbolic link is left out"), 1);
}

TEST_F(Directories, a_pipe_that_replaced_a_file_is_reported_and_the_copy_is_kept) {
  write("s/f", "1");
  write("s/g", "1");
  sync_now();
  fs::remove(path("s/f"));
  ASSERT_EQ(::mkfifo(path("s/f").c_str(), 0600), 0);
  options.extra = Extra::remove;
  EXPECT_EQ(sync_now().progress.deleted, 0);
  EXPECT_EQ(read("t/f"), "1");
  EXPECT_EQ(lines.count("note f: "), 1);
}

/// A bucket with one archived object and one unreadable object.
class Archive final : public ForwardingStore {
 public:
  using ForwardingStore::ForwardingStore;
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    if (key == "2019") co_return fail(Code::unsupported, "it is archived");
    if (key == "secret") co_return fail(Code::permission_denied, "not for you");
    co_return co_await inner().get(context, key, options);
  }
};

TEST_F(Directories, an_archived_object_is_reported_and_blocks_no_delete) {
  Archive bucket(make_memory_store(world, "b"));
  put(bucket, "2019", "1");
  put(bucket, "2026", "1");
  write("t/stray", "1");
  options.extra = Extra::remove;
  const SyncSummary summary = sync_between(bucket, *open("t"));
  EXPECT_EQ(summary.progress.failed, 0);
  EXPECT_EQ(summary.progress.replicated, 1);
  EXPECT_EQ(lines.count("note 2019: left out: it is archived"), 1);
  EXPECT_FALSE(exists("t/stray"));
  write("t/2019", "2");
  const VerifyOptions read_all{.level = VerifyLevel::content};
  const VerifySummary found = run(verify(context, bucket, *open("t"), read_all, lines)).value();
  EXPECT_EQ(found.unproven, 1);
  EXPECT_EQ(found.unreadable, 0);
  put(bucket, "secret", "1");
  EXPECT_EQ(sync_between(bucket, *open("t")).progress.failed, 1)
      << "an unreadable object is a failure";
}

// Filter rules.

TEST_F(Directories, an_excluded_folder_is_neither_copied_nor_deleted) {
  write("s/a/cache/x", "1");
  write("s/f", "1");
  write("t/cache/y/z", "2");
  write("t/b/cache/y", "2");
  write("t/gone", "2");
  options.extra = Extra::remove;
  options.filter.rules = parse_rules("- cache/\r\n").value();
  EXPECT_EQ(sync_now().progress.replicated, 1);
  EXPECT_FALSE(exists("t/a"));
  EXPECT_EQ(read("t/cache/y/z"), "2");
  EXPECT_EQ(read("t/b/cache/y"), "2");
  EXPECT_FALSE(exists("t/gone"));
}

}  // namespace
}  // namespace godwit::transfer
