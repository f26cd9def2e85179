#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "base/utf8.h"
#include "store/file/file_copy.h"
#include "store/file/file_key.h"
#include "store/file/file_metadata.h"
#include "store/file/file_name.h"
#include "store/file/file_store.h"
#include "store/file/file_tree.h"
#include "support/run_task.h"
#include "support/sim/sim_world.h"
#include "support/store_calls.h"
#include "world/real/real_world.h"

namespace godwit::file {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

TEST(FileKey, rejects_keys_that_are_not_valid_paths) {
  for (const std::string& key :
       {std::string(), std::string("/a"), std::string("a/"), std::string("a//b"), std::string("."),
        std::string("a/../b"), std::string("a/./b"), std::string(".godwit/x"),
        std::string(".godwit"), std::string(256, 'x'), std::string(1025, 'x'),
        std::string("a\0b", 3), std::string("\xff")}) {
    EXPECT_FALSE(check_key(key)) << key;
  }
  for (const char* key : {"a", ".hidden", "a/b/c", "..a", "a..", ".godwitx", "\xe6\x97\xa5"}) {
    EXPECT_TRUE(check_key(key)) << key;
  }
}

TEST(FileKey, distinguishes_valid_from_invalid_utf8) {
  EXPECT_TRUE(is_utf8("a\xc3\xbc\xe2\x82\xac\xf0\x9f\x90\xa6"));
  for (const char* text : {"\x80", "\xc3", "\xc0\xaf", "\xe0\x80\xaf", "\xed\xa0\x80",
                           "\xf5\x80\x80\x80", "\xf0\x80\x80\x80"}) {
    EXPECT_FALSE(is_utf8(text));
  }
}

TEST(FileRecord, round_trips) {
  Record record;
  record.metadata.content_type = "text/plain";
  record.metadata.storage_class = "COLD";
  record.metadata.user = {{"k", "gr\xc3\xbcn"},
                          {"godwit-version", "1"},
                          {"bytes", std::string("\xff\0z", 3)},
                          {std::string(1, '\1'), "a"},
                          {std::string(1, '\0'), "b"}};
  record.metadata.tags["t"] = "1";
  record.content_etag = "x";
  record.size = 5;
  record.synced = true;
  for (const int time : {123, -123}) {
    record.modified = WallTime(std::chrono::nanoseconds(time));
    const Record again = decode(encode(record)).value();
    EXPECT_EQ(again.metadata, record.metadata);
    EXPECT_EQ(again.content_etag, "x");
    EXPECT_EQ(again.size, 5);
    EXPECT_EQ(again.modified, record.modified);
    EXPECT_TRUE(again.synced);
  }
}

TEST(FileRecord, of_a_replicated_object_fits_into_its_inode) {
  Record record;
  record.size = Bytes{1} << 40;
  record.modified = WallTime(std::chrono::sys_days(std::chrono::year(2100) / 1 / 1));
  record.metadata.user["godwit-version"] = "00000001-01a22cb627ee0000-ap-southeast-2";
  EXPECT_LE(encode(record).size(), 64U);
}

TEST(FileRecord, with_a_body_id_and_an_md5_fits_into_its_inode) {
  Record record{.metadata = {.user = {{kBodyMetadata, std::string(32, 'b')}}},
                .content_etag = std::string(32, '0'),
                .size = Bytes{1} << 40,
                .modified = WallTime(std::chrono::sys_days(std::chrono::year(2100) / 1 / 1))};
  EXPECT_LE(encode(record).size(), 64U);
  EXPECT_EQ(decode(encode(record))->metadata, record.metadata);
  EXPECT_EQ(decode(encode(record))->content_etag, record.content_etag);
  record.metadata.user["capitals"] = "AB";
  EXPECT_EQ(decode(encode(record))->metadata, record.metadata);
}

TEST(FileRecord, invalid_data_is_rejected) {
  const std::string whole = encode({.metadata = {.user = {{"k", "v"}}}});
  for (std::size_t size = 0; size < whole.size(); ++size) {
    EXPECT_FALSE(decode(whole.substr(0, size))) << size;
  }
  for (const std::string& text : {std::string("{}"), std::string("\3"), whole + "x"}) {
    EXPECT_FALSE(decode(text)) << text;
  }
}

TEST(FileRecord, a_verified_etag_is_valid_until_the_file_changes) {
  Record record;
  record.content_etag = "md5";
  record.size = 5;
  FileStat stat{.size = 5};
  EXPECT_EQ(etag_of(stat, &record), "md5");
  stat.modified += std::chrono::nanoseconds(1);
  EXPECT_NE(etag_of(stat, &record), "md5");
  EXPECT_NE(etag_of(stat, nullptr), etag_of(FileStat{.size = 6}, nullptr));
}

class FileStoreTest : public testing::Test {
 protected:
  FileStoreTest() { fs::create_directories(root_); }
  ~FileStoreTest() override { fs::remove_all(root_); }

  std::unique_ptr<Store> open(const std::string& options = "") {
    const StoreSpec spec = parse_store_url("file://" + root_ + options, "/").value();
    return file_scheme().open(world_, spec).value();
  }
  void write(const std::string& name, const std::string& text) const {
    fs::create_directories(fs::path(root_ + "/" + name).parent_path());
    std::ofstream(root_ + "/" + name) << text;
  }
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  Result<std::vector<ListEntry>> list(Store& store, const std::string& prefix = "") {
    const std::unique_ptr<Listing> listing = store.list(ListOptions{.prefix = prefix});
    std::vector<ListEntry> all;
    for (;;) {
      Result<std::vector<ListEntry>> page = run(listing->next(context_));
      if (!page) return page;
      if (page->empty()) return all;
      std::ranges::move(*page, std::back_inserter(all));
    }
  }
  Result<PartInfo> put_part(Store& store, const UploadId& upload, std::string bytes, Bytes size) {
    MemoryBody body(std::move(bytes));
    return run(store.multipart()->put_part(context_, upload, {1, 0}, {&body, size}));
  }
  Code head(Store& store, const std::string& key) {
    const auto found = run(store.head(context_, key));
    return found ? Code::internal : found.error().code();
  }
  Result<PutResult> put(Store& store, const std::string& key, std::string bytes,
                        const PutOptions& options = {}) {
    return run(test::put_object(context_, store, key, std::move(bytes), options));
  }

  RealWorld world_;
  Context context_{world_};
  std::string root_ = testing::TempDir() + "godwit-file-" + std::to_string(::getpid());
};

TEST_F(FileStoreTest, links_are_skipped_followed_or_an_error_as_asked) {
  write("a", "1");
  fs::create_symlink("a", root_ + "/link");
  fs::create_symlink("nowhere", root_ + "/dangling");
  EXPECT_EQ(list(*open())->size(), 1);
  EXPECT_EQ(list(*open("?symlinks=follow"))->size(), 2);
  EXPECT_EQ(list(*open("?symlinks=error")).error().code(), Code::invalid_argument);
}

TEST_F(FileStoreTest, a_symlink_loop_is_detected) {
  write("d/a", "1");
  fs::create_directory_symlink("..", root_ + "/d/up");
  const auto listed = list(*open("?symlinks=follow"));
  ASSERT_FALSE(listed);
  EXPECT_NE(listed.error().to_string().find("form a loop"), std::string::npos);
}

TEST_F(FileStoreTest, special_files_are_not_objects_and_are_never_opened) {
  ASSERT_EQ(::mkfifo((root_ + "/fifo").c_str(), 0600), 0);
  const auto store = open();
  EXPECT_TRUE(list(*store)->empty());
  const std::string key = "fifo";
  EXPECT_EQ(run(store->get(context_, key, {})).error().code(), Code::not_found);
}

TEST(FileName, every_name_has_a_valid_key_that_leads_back_to_the_name) {
  std::vector<std::string> names{"a"};
  for (std::size_t i = 0; i < names.size(); ++i) {
    const std::string key = key_of_name(names[i]);
    ASSERT_TRUE(check_key(key)) << key;
    ASSERT_EQ(name_of_key(key), names[i]);
    if (names[i].size() > 4) continue;
    for (const char byte : std::string_view("a\x80\xbd\xbe\xbf\xc3\xed\xee\xf0\xff"))
      names.push_back(names[i] + byte);
  }
  EXPECT_EQ(key_of_name("\xfc/\u00fc\uef7f\uf000\U0001f426"),
            "\ueffc/\u00fc\uef7f\uf000\U0001f426");
  EXPECT_FALSE(check_key("\uefc3\uefbc"));
}

TEST_F(FileStoreTest, names_that_are_not_utf8_are_listed_in_the_order_of_their_keys) {
  for (const char* name : {"\x80", "\u00fc", "\xff/\xff", "\uf000"}) write(name, "1");
  const auto listed = list(*open());
  std::string keys;
  for (const ListEntry& entry : listed.value()) keys += entry.key + " ";
  EXPECT_EQ(keys, "\u00fc \uef80 \uefff/\uefff \uf000 ");
}

/// Tests of unreadable directories. Root can read everything, so they switch users.
class ClosedDirectories : public FileStoreTest {
 protected:
  static constexpr ::uid_t kNobody = 65534;
  ClosedDirectories() {
    fs::permissions(root_, fs::perms(0777));
    for (const char* name : {"b/secret", "lost+found/#1", "z"}) write(name, "1");
    for (const char* name : {"b", "lost+found"}) fs::permissions(root_ + "/" + name, fs::perms(0));
    if (is_root_) become(kNobody);
  }
  ~ClosedDirectories() override {
    if (is_root_) become(0);
    for (const char* name : {"b", "lost+found"}) {
      fs::permissions(root_ + "/" + name, fs::perms(0755));
    }
  }

 private:
  static void become(::uid_t user) { EXPECT_EQ(::seteuid(user), 0); }
  const bool is_root_ = ::geteuid() == 0;
};

TEST_F(ClosedDirectories, do_not_block_a_listing_or_appear_empty) {
  const auto store = open();
  const std::unique_ptr<Listing> listing = store->list(ListOptions{});
  const auto page = run(listing->next(context_));
  ASSERT_TRUE(page) << page.error().to_string();
  ASSERT_EQ(page->size(), 1U);
  EXPECT_EQ(page->at(0).key, "z");
  for (int again = 0; again < 2; ++again) {
    const auto end = run(listing->next(context_));
    ASSERT_FALSE(end);
    EXPECT_EQ(end.error().code(), Code::permission_denied);
    EXPECT_NE(end.error().message().find(root_ + "/b"), std::string::npos);
  }
  EXPECT_EQ(head(*store, "b/secret"), Code::permission_denied)
      << "not_found would be treated as a deletion";
}

TEST_F(ClosedDirectories, lost_and_found_has_no_objects) {
  const auto found = list(*open(), "lost");
  ASSERT_TRUE(found) << found.error().to_string();
  EXPECT_TRUE(found->empty());
}

TEST_F(ClosedDirectories, a_nested_lost_and_found_is_empty_only_in_a_mount_point) {
  const std::string other = "/dev/shm/godwit-lost-" + std::to_string(::getpid());
  const std::vector<std::string> closed{root_ + "/copy/lost+found", other + "/lost+found"};
  for (const std::string& path : closed) {
    fs::create_directories(path);
    fs::permissions(path, fs::perms(0));
  }
  fs::create_directory_symlink(other, root_ + "/mounted");
  const auto store = open("?symlinks=follow");
  for (const char* prefix : {"copy", "copy/"}) EXPECT_FALSE(list(*store, prefix)) << prefix;
  for (const char* prefix : {"mounted", "mounted/"}) EXPECT_TRUE(list(*store, prefix)) << prefix;
  for (const std::string& path : closed) fs::remove(path);
  fs::remove(other);
}

TEST_F(FileStoreTest, a_missing_root_is_an_error_unless_treated_as_empty) {
  fs::remove_all(root_);
  EXPECT_EQ(list(*open()).error().code(), Code::not_found);
  const auto store = open("?missing=empty");
  EXPECT_TRUE(list(*store)->empty());
  EXPECT_TRUE(put(*store, "d/a", "1"));
  EXPECT_EQ(list(*store)->size(), 1);
}

TEST_F(FileStoreTest, a_file_at_the_root_path_is_not_an_empty_store) {
  const auto store = open("?missing=empty");
  write("a", "1");
  fs::rename(root_, root_ + ".lost");
  std::ofstream(root_) << "what is this?";
  const std::vector<std::string> keys{"a"};
  EXPECT_EQ(head(*store, "a"), Code::unavailable);
  const auto removed = run(store->remove(context_, keys)).value();
  ASSERT_FALSE(removed.front()) << "the delete must not be reported as done";
  EXPECT_EQ(removed.front().error().code(), Code::unavailable);
  const auto listed = list(*store);
  ASSERT_FALSE(listed);
  EXPECT_EQ(listed.error().code(), Code::unavailable);
  for (const char* key : {"b", "d/b"}) {
    const auto refused = put(*store, key, "2");
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code(), Code::unavailable);
    EXPECT_EQ(refused.error().retry(), Retry::later);
  }
  fs::remove(root_);
  fs::rename(root_ + ".lost", root_);
  EXPECT_EQ(head(*store, "a"), Code::internal) << "the object exists";
  EXPECT_TRUE(put(*store, "b", "2"));
}

TEST_F(FileStoreTest, a_name_is_a_file_or_a_prefix_not_both) {
  const auto store = open();
  ASSERT_TRUE(put(*store, "a", "1"));
  ASSERT_TRUE(put(*store, "d/b", "1"));
  for (const char* key : {"a/b", "a/b/c", "d/b/c", "d"}) {
    for (const Condition condition : {Condition::none, Condition::absent}) {
      const auto refused = put(*store, key, "1", {.condition = condition});
      ASSERT_FALSE(refused) << key;
      EXPECT_EQ(refused.error().code(), Code::invalid_argument) << refused.error().to_string();
      EXPECT_EQ(refused.error().retry(), Retry::never) << key;
    }
  }
  EXPECT_TRUE(fs::is_empty(root_ + "/.godwit/tmp"));
}

TEST_F(FileStoreTest, times_and_verified_etags_are_kept) {
  const auto store = open("?fsync=never");
  PutOptions options;
  options.modified = WallTime(std::chrono::seconds(1'600'000'000));
  options.content_etag = "c4ca4238a0b923820dcc509a6f75849b";
  ASSERT_TRUE(put(*store, "a", "1", options));
  EXPECT_EQ(list(*store)->at(0).etag, options.content_etag);
  EXPECT_EQ(list(*store)->at(0).modified, *options.modified);
  write("a", "2");
  EXPECT_NE(list(*store)->at(0).etag, options.content_etag);
}

TEST_F(FileStoreTest, a_file_that_changes_while_it_is_read_fails_the_read) {
  const std::string key = "a";
  write(key, std::string(kMiB, 'x'));
  const auto store = open();
  GetResult got = run(store->get(context_, key, {})).value();
  write(key, std::string(kMiB, 'y') + "more");
  EXPECT_EQ(run(read_all(*got.body, kGiB)).error().code(), Code::precondition_failed);
}

TEST_F(FileStoreTest, a_growing_log_is_read_at_its_initial_length) {
  const std::string key = "log";
  write(key, std::string(kMiB, 'x'));
  const auto store = open();
  GetResult got = run(store->get(context_, key, {})).value();
  std::ofstream(root_ + "/log", std::ios::app) << "one more line";
  EXPECT_EQ(run(read_all(*got.body, kGiB)).value(), std::string(kMiB, 'x'));
}

TEST_F(FileStoreTest, an_append_can_be_repeated_but_leaves_no_gap) {
  const auto store = open();
  EXPECT_EQ(put(*store, "log", "b", {.append_at = 0}).error().code(), Code::not_found);
  ASSERT_TRUE(put(*store, "log", "a"));
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(put(*store, "log", "bc", {.append_at = 1}));
  EXPECT_EQ(put(*store, "log", "e", {.append_at = 4}).error().code(), Code::precondition_failed);
  EXPECT_EQ(read_file(world_.disk(), root_ + "/log", kKiB), "abc");
}

TEST_F(FileStoreTest, removing_the_last_file_removes_its_directories) {
  const auto store = open();
  ASSERT_TRUE(put(*store, "a/b/c", "1"));
  const std::vector<std::string> keys = {"a/b/c"};
  ASSERT_TRUE(run(store->remove(context_, keys)));
  EXPECT_FALSE(fs::exists(root_ + "/a"));
  EXPECT_TRUE(fs::exists(root_));
}

TEST_F(FileStoreTest, a_directory_that_goes_away_during_a_listing_is_left_out) {
  write("a", "1");
  write("b/c", "1");
  write("d", "1");
  const auto store = open();
  const std::unique_ptr<Listing> listing = store->list(ListOptions{.page_size = 1});
  EXPECT_EQ(run(listing->next(context_))->at(0).key, "a");
  fs::remove_all(root_ + "/b");
  EXPECT_EQ(run(listing->next(context_))->at(0).key, "d");
  EXPECT_TRUE(run(listing->next(context_))->empty());
}

TEST_F(FileStoreTest, a_listing_continues_if_deletes_prune_the_directories_of_its_path) {
  for (const bool is_recreated : {false, true}) {
    for (const char* key : {"a/b/1", "a/b/2", "a/c/3", "d"}) write(key, "1");
    const auto store = open();
    const std::unique_ptr<Listing> listing = store->list(ListOptions{.page_size = 1});
    EXPECT_EQ(run(listing->next(context_))->at(0).key, "a/b/1");
    const fs::directory_iterator prevents_inode_reuse(root_ + "/a/b");
    fs::remove_all(root_ + "/a");
    if (is_recreated) write("a/b/0", "1");
    const auto page = run(listing->next(context_));
    ASSERT_TRUE(page) << page.error().to_string();
    EXPECT_EQ(page->at(0).key, "d");
  }
}

TEST_F(FileStoreTest, a_root_that_goes_away_during_a_listing_does_not_look_empty) {
  write("a", "1");
  write("b/c", "1");
  write("d", "1");
  const auto store = open();
  const std::unique_ptr<Listing> files = store->list(ListOptions{.page_size = 1});
  ASSERT_TRUE(run(files->next(context_)));
  fs::rename(root_, root_ + "-moved");
  EXPECT_EQ(run(files->next(context_)).error().code(), Code::unavailable);
  fs::create_directories(root_);
  EXPECT_EQ(run(files->next(context_)).error().code(), Code::unavailable);
  fs::remove_all(root_ + "-moved");
}

TEST_F(FileStoreTest, no_call_leaves_the_root_by_a_link) {
  const std::string outside = root_ + "-outside";
  fs::create_directories(outside);
  std::ofstream(outside + "/a") << "1";
  fs::create_directory_symlink(outside, root_ + "/link");
  const auto store = open();
  EXPECT_EQ(head(*store, "link/a"), Code::not_found);
  const std::string key = "link/a";
  EXPECT_EQ(run(store->get(context_, key, {})).error().code(), Code::not_found);
  const auto stored = put(*store, "link/b", "2");
  ASSERT_FALSE(stored);
  EXPECT_EQ(stored.error().code(), Code::invalid_argument) << stored.error().to_string();
  const std::vector<std::string> keys = {"link/a"};
  ASSERT_TRUE(run(store->remove(context_, keys)));
  EXPECT_TRUE(fs::exists(outside + "/a"));
  EXPECT_FALSE(fs::exists(outside + "/b"));
  EXPECT_TRUE(list(*store, "link/")->empty());
  const auto following = open("?symlinks=follow");
  EXPECT_TRUE(put(*following, "link/b", "2"));
  EXPECT_EQ(list(*following, "link/")->size(), 2);
  fs::remove_all(outside);
}

TEST_F(FileStoreTest, group_files_are_stored_but_not_listed) {
  const auto store = open();
  EXPECT_TRUE(put(*store, ".godwit/group", "1"));
  EXPECT_TRUE(put(*store, ".godwit/versions/a/b/~1", "2"));
  EXPECT_TRUE(put(*store, "a", "3"));
  EXPECT_EQ(list(*store, "")->size(), 1U);
  EXPECT_EQ(list(*store, ".godwit/versions/")->size(), 1U);
  EXPECT_TRUE(put(*store, ".godwit/bodies/1.2/a/b", "2"));
  EXPECT_EQ(list(*store, ".godwit/bodies/")->size(), 1U);
  EXPECT_FALSE(put(*store, ".godwit/tmp/x", "4"));
}

TEST_F(FileStoreTest, a_prefix_outside_the_root_is_rejected) {
  const auto store = open();
  for (const char* prefix : {"../", ".godwit/", "a/../../", "/"}) {
    EXPECT_EQ(list(*store, prefix).error().code(), Code::invalid_argument) << prefix;
  }
}

TEST_F(FileStoreTest, a_link_to_the_root_is_the_same_location) {
  fs::create_directory_symlink(root_, root_ + "-alias");
  const auto store = open();
  const StoreSpec spec = parse_store_url("file://" + root_ + "-alias", "/").value();
  const auto alias = file_scheme().open(world_, spec).value();
  EXPECT_EQ(alias->identity().location, store->identity().location);
  EXPECT_TRUE(put(*alias, "a", "1"));
  EXPECT_EQ(list(*store)->size(), 1);
  fs::remove(root_ + "-alias");
}

TEST_F(FileStoreTest, an_unmounted_mount_point_is_not_the_store) {
  const auto store = open();
  MountPoint& place = *store->mount_point();
  ASSERT_TRUE(put(*store, ".godwit/group", "of its group"));
  place.bind(run(place.name(context_)).value());
  const std::string disk = root_ + ".disk";
  fs::rename(root_, disk);
  fs::create_directory(root_);
  const auto beneath = run(place.name(context_));
  ASSERT_FALSE(beneath) << "a store would write to the bare mount point";
  EXPECT_EQ(beneath.error().code(), Code::unavailable);
  fs::remove(root_);
  fs::copy(disk, root_, fs::copy_options::recursive);
  EXPECT_TRUE(run(place.name(context_))) << "a copy may replace the directory";
  fs::remove_all(disk);
}

TEST_F(FileStoreTest, a_root_that_moves_to_another_device_accepts_puts) {
  const std::string other = "/dev/shm/godwit-disk-" + std::to_string(::getpid());
  const auto store = open("?symlinks=follow");
  ASSERT_TRUE(put(*store, "folder/a", "1"));
  fs::remove_all(root_);
  fs::create_directories(other);
  fs::create_directory_symlink(other, root_);
  EXPECT_TRUE(put(*store, "folder/b", "2"));
  EXPECT_TRUE(fs::exists(other + "/folder/b"));
  fs::remove_all(other);
}

TEST_F(FileStoreTest, writes_to_a_file_system_below_the_root) {
  const std::string other = "/dev/shm/godwit-file-" + std::to_string(::getpid());
  fs::create_directories(other);
  fs::create_directory_symlink(other, root_ + "/mounted");
  for (const std::string fsync : {"always", "batch"}) {
    const auto store = open("?symlinks=follow&fsync=" + fsync);
    const fs::path file = fs::path(other) / fsync / "k";
    ASSERT_TRUE(put(*store, "mounted/" + fsync + "/k", "new"));
    fs::permissions(file, fs::perms(0640));
    EXPECT_TRUE(put(*store, "mounted/" + fsync + "/k", "replaced"));
    EXPECT_EQ(fs::file_size(file), 8U);
    EXPECT_EQ(fs::status(file).permissions(), fs::perms(0640));
    EXPECT_EQ(std::distance(fs::directory_iterator(file.parent_path()), {}), 1);
  }
  fs::remove_all(other);
}

TEST_F(FileStoreTest, the_etag_survives_a_time_that_the_file_system_cannot_keep) {
  PutOptions options;
  options.content_etag = "c4ca4238a0b923820dcc509a6f75849b";
  options.modified = WallTime(std::chrono::sys_days(std::chrono::year(1800) / 1 / 1));
  ASSERT_TRUE(put(*open(), "a", "1", options));
  const std::string key = "a";
  EXPECT_EQ(run(open()->head(context_, key))->etag, options.content_etag);
}

TEST_F(FileStoreTest, oversized_metadata_is_kept_and_deleted_with_the_file) {
  PutOptions large;
  large.metadata.user["long"] = std::string(40'000, 'x');
  ASSERT_TRUE(put(*open(), "a", "1", large));
  const std::string key = "a";
  EXPECT_EQ(run(open()->head(context_, key))->metadata, large.metadata);
  EXPECT_EQ(run(open()->get(context_, key, {}))->info.metadata, large.metadata);
  // Another process replaces the file.
  ASSERT_TRUE(put(*open(), "a", "1"));
  EXPECT_EQ(run(open()->head(context_, key))->metadata, Metadata{});
  EXPECT_TRUE(fs::is_empty(root_ + "/.godwit/meta"));
  ASSERT_TRUE(put(*open(), "a", "1", large));
  const std::vector<std::string> keys = {"a"};
  ASSERT_TRUE(run(open()->remove(context_, keys)));
  EXPECT_TRUE(fs::is_empty(root_ + "/.godwit/meta"));
  large.metadata.user["long"] = std::string(70'000, 'x');
  EXPECT_EQ(put(*open(), "a", "1", large).error().code(), Code::invalid_argument);
}

TEST_F(FileStoreTest, a_failed_put_keeps_the_existing_metadata) {
  PutOptions large;
  large.metadata.user["long"] = std::string(40'000, 'x');
  ASSERT_TRUE(put(*open(), "a", "1", large));
  PutOptions other;
  other.metadata.user["long"] = std::string(40'000, 'y');
  other.condition = Condition::absent;
  EXPECT_FALSE(put(*open(), "a", "2", other));
  const std::string key = "a";
  EXPECT_EQ(run(open()->head(context_, key))->metadata, large.metadata);
}

TEST_F(FileStoreTest, binary_metadata_round_trips) {
  PutOptions options;
  options.metadata.user["k"] = "gr\xfcn \xc3\xbc";
  const auto store = open();
  ASSERT_TRUE(put(*store, "a", "1", options));
  const std::string key = "a";
  EXPECT_EQ(run(store->head(context_, key))->metadata, options.metadata);
}

TEST_F(FileStoreTest, a_part_is_invalid_after_a_failed_reupload) {
  const auto store = open();
  const std::string key = "a";
  const UploadId upload = run(store->multipart()->create(context_, key, {})).value();
  ASSERT_TRUE(put_part(*store, upload, "xxxx", 4));
  EXPECT_FALSE(put_part(*store, upload, "yy", 4));
  EXPECT_TRUE(run(store->multipart()->parts(context_, upload))->empty());
  ASSERT_TRUE(put_part(*store, upload, "zzzz", 4));
  EXPECT_EQ(run(store->multipart()->parts(context_, upload))->size(), 1);
}

TEST_F(FileStoreTest, a_torn_line_in_the_part_list_affects_no_other_line) {
  const auto store = open();
  const std::string key = "a";
  const UploadId upload = run(store->multipart()->create(context_, key, {})).value();
  const std::string list = root_ + "/.godwit/uploads/" + upload.id + "/parts";
  std::ofstream(list, std::ios::app) << "1";  // a crash cut off the line "1 0 4 ."
  ASSERT_TRUE(put_part(*store, upload, "xxxx", 4));
  std::ofstream(list, std::ios::app) << "7 4 1";  // a crash cut off the line "7 4 16777216 ."
  const auto parts = run(store->multipart()->parts(context_, upload)).value();
  ASSERT_EQ(parts.size(), 1);
  EXPECT_EQ(parts[0].number, 1);
  EXPECT_EQ(parts[0].size, 4);
}

TEST_F(FileStoreTest, the_etag_of_a_replaced_part_is_rejected) {
  const auto store = open();
  const std::string key = "a";
  const PutOptions options;
  const UploadId upload = run(store->multipart()->create(context_, key, options)).value();
  const std::vector<PartInfo> old = {put_part(*store, upload, "xxxx", 4).value()};
  const std::vector<PartInfo> now = {put_part(*store, upload, "yyyy", 4).value()};
  EXPECT_EQ(run(store->multipart()->complete(context_, upload, old, options)).error().code(),
            Code::invalid_argument);
  EXPECT_TRUE(run(store->multipart()->complete(context_, upload, now, options)));
}

TEST_F(FileStoreTest, errors_of_uploads_name_store_and_key) {
  const auto store = open();
  const UploadId unknown{"a", "0123456789abcdef", {}};
  const auto part = put_part(*store, unknown, "x", 1);
  ASSERT_FALSE(part);
  EXPECT_EQ(part.error().where().store, store->identity().url);
  EXPECT_EQ(part.error().where().key, "a");
}

TEST_F(FileStoreTest, leftovers_of_a_killed_put_are_removed) {
  const auto store = open();
  ASSERT_TRUE(put(*store, "a", "1"));
  ASSERT_TRUE(put(*store, "a", "2"));  // an overwrite goes through .godwit/tmp
  EXPECT_EQ(fs::status(root_ + "/.godwit/tmp").permissions(), fs::perms::owner_all);
  write(".godwit/tmp/0123456789abcdef", "half");
  const std::string everything;
  const auto found = run(store->multipart()->list(context_, everything)).value();
  ASSERT_EQ(found.size(), 1);
  EXPECT_EQ(found[0].key, ".godwit/tmp/0123456789abcdef");
  ASSERT_TRUE(run(store->multipart()->abort(context_, found[0])));
  EXPECT_TRUE(fs::is_empty(root_ + "/.godwit/tmp"));
}

TEST_F(FileStoreTest, the_age_of_a_staging_file_ignores_the_source_mtime) {
  const auto store = open();
  ASSERT_TRUE(put(*store, "a", "1"));
  ASSERT_TRUE(put(*store, "a", "2"));
  const std::string staged = ".godwit/tmp/0123456789abcdef";
  write(staged, "whole");
  fs::last_write_time(root_ + "/" + staged, fs::file_time_type::clock::now() - 24h);
  const std::string everything;
  const auto found = run(store->multipart()->list(context_, everything)).value();
  ASSERT_EQ(found.size(), 1);
  EXPECT_GT(found[0].started, world_.wall_now() - 1h);
}

TEST_F(FileStoreTest, a_partly_removed_upload_is_cleaned_up) {
  const auto store = open();
  const std::string key = "a/b";
  const PutOptions none;
  const UploadId upload = run(store->multipart()->create(context_, key, none)).value();
  const std::string place = root_ + "/.godwit/uploads/" + upload.id;
  fs::remove(place + "/key");
  const std::string everything;
  const auto found = run(store->multipart()->list(context_, everything)).value();
  ASSERT_EQ(found.size(), 1);
  EXPECT_EQ(found[0].key, ".godwit/uploads/" + upload.id);
  ASSERT_TRUE(run(store->multipart()->abort(context_, found[0])));
  EXPECT_FALSE(fs::exists(place));
}

TEST_F(FileStoreTest, a_multi_step_copy_can_be_cancelled) {
  fs::create_directories(root_ + "/big");
  {
    std::ofstream sparse(root_ + "/big/a");
  }
  fs::resize_file(root_ + "/big/a", 200 * kMiB);
  const auto store = open("?fsync=never");
  const CopySource source{.store = store.get(), .key = "big/a"};
  const std::string key = "b";
  const PutOptions put;
  CancelSource cancel;
  const Context cancelled = context_.with_cancel(cancel.token());
  // Cancel the copy while a worker thread is copying the first piece of the file.
  const auto executor = world_.executor();
  asio::post(executor, [&] { asio::post(executor, [&] { cancel.cancel(); }); });
  EXPECT_EQ(run(store->copy(cancelled, key, source, put)).error().code(), Code::cancelled);
  EXPECT_FALSE(fs::exists(root_ + "/b"));
  EXPECT_FALSE(fs::exists(root_ + "/.godwit"));
  ASSERT_TRUE(run(store->copy(context_, key, source, put)));
  EXPECT_EQ(fs::file_size(root_ + "/b"), 200 * kMiB);
}

/// A tree on a simulated disk.
class FileTree : public testing::Test {
 protected:
  Result<PutResult> put(const std::string& key, const PutOptions& put_options = {}) {
    GODWIT_TRY(StagingFile staged, tree.stage(key, ++random));
    return tree.commit(staged, key, put_options);
  }

  SimWorld world{1};
  const TreeOptions options{.root = "/root"};
  const Tree tree{world.disk(), options};
  std::uint64_t random = 0;
};

TEST_F(FileTree, a_put_that_is_visible_but_not_durable_has_an_unknown_outcome) {
  world.disk().faults("/root").attributes = false;
  DiskFaults& faults = world.disk().faults("/root/d");
  faults.attributes = false;
  faults.sync_error = 1;
  const auto in_doubt = put("d/a", {.metadata = {.content_type = "text/plain"}});
  ASSERT_FALSE(in_doubt);
  EXPECT_EQ(in_doubt.error().outcome(), Outcome::unknown) << in_doubt.error().to_string();
  ASSERT_TRUE(tree.info("d/a"));
  EXPECT_EQ(tree.info("d/a")->metadata.content_type, "text/plain")
      << "the metadata record is also kept";
}

TEST_F(FileTree, a_delete_that_is_not_durable_is_not_a_success) {
  ASSERT_TRUE(put("d/a"));
  world.disk().faults("/root/d").sync_error = 1;
  for (int i = 0; i < 2; ++i) {
    const auto removed = tree.remove("d/a");
    ASSERT_FALSE(removed) << "the deletion is not durable";
    EXPECT_EQ(removed.error().outcome(), Outcome::unknown);
  }
  world.disk().faults("/root/d").sync_error = 0;
  ASSERT_TRUE(tree.remove("d/a"));
  world.disk().crash(Crash::power);
  world.disk().restart();
  EXPECT_FALSE(tree.stat("d/a"));
  EXPECT_TRUE(tree.remove("nowhere/at/all"));
}

TEST_F(FileTree, a_copy_never_has_wider_permissions_than_its_source) {
  const auto source = std::make_shared<const Tree>(world.disk(), TreeOptions{.root = "/source"});
  StagingFile staged = source->stage("d/a", ++random).value();
  ASSERT_TRUE(source->commit(staged, "d/a", {}));
  const std::map<std::string, std::uint32_t> modes = {{"", 0750}, {"/d", 0700}, {"/d/a", 0640}};
  for (const auto& [name, mode] : modes) {
    const auto file = world.disk().open("/source" + name, OpenMode::read).value();
    ASSERT_TRUE(file->set_permissions({.mode = mode}));
  }
  std::size_t looks = 0;
  world.disk().on_call([&] {
    for (const auto& [name, mode] : modes) {
      const auto there = world.disk().stat("/root" + name);
      if (!there) continue;
      ++looks;
      EXPECT_EQ(there->permissions.mode & ~mode, 0U) << name;
      if (name == "/d/a") {
        EXPECT_EQ(there->permissions.mode, mode);
      }
    }
  });
  const auto target = std::make_shared<const Tree>(world.disk(), options);
  FileCopy copy({source, target, "d/a"}, {.key = "d/a"}, {}, ++random);
  ASSERT_TRUE(copy.begin());
  ASSERT_TRUE(copy.step().value());
  ASSERT_TRUE(copy.commit());
  ASSERT_TRUE(target->stat("d/a"));
  EXPECT_GT(looks, 3);
}

/// Copies a log file that grows during the copy.
class CopyOfLog : public FileTree {
 protected:
  CopyOfLog() {
    StagingFile staged = tree.stage("log", ++random).value();
    EXPECT_TRUE(staged.file->write_at(0, as_bytes("old lines")));
    EXPECT_TRUE(tree.commit(staged, "log", {}));
    EXPECT_TRUE(copy.begin());
    write(9, ", new lines");
    EXPECT_FALSE(copy.step().value()) << "the content must be verified again";
  }
  void write(Bytes at, const std::string& text) {
    const auto log = world.disk().open("/root/log", OpenMode::write_existing).value();
    EXPECT_TRUE(log->write_at(at, as_bytes(text)));
  }

  const std::shared_ptr<const Tree> shared = std::make_shared<const Tree>(world.disk(), options);
  FileCopy copy{{shared, shared, "copy"}, {.key = "log"}, {}, 1'000};
};

TEST_F(CopyOfLog, contains_the_initial_content) {
  ASSERT_TRUE(copy.step().value());
  ASSERT_TRUE(copy.commit());
  EXPECT_EQ(read_file(world.disk(), "/root/copy", kMiB).value(), "old lines");
}

TEST_F(CopyOfLog, fails_if_existing_lines_changed_too) {
  write(4, "LINES");
  EXPECT_EQ(copy.step().error().code(), Code::precondition_failed);
}

TEST_F(FileTree, a_key_that_differs_only_in_case_is_rejected) {
  world.disk().fold_case();
  ASSERT_TRUE(put("Dir/a"));
  EXPECT_TRUE(put("Dir/a"));
  EXPECT_TRUE(put("Dir/b"));
  EXPECT_EQ(put("Dir/A").error().code(), Code::invalid_argument);
  EXPECT_EQ(put("dir/c").error().code(), Code::invalid_argument);
}

TEST_F(FileTree, a_key_in_another_case_is_not_found_and_deletes_nothing) {
  world.disk().fold_case();
  ASSERT_TRUE(put("Dir/a"));
  for (const char* key : {"Dir/A", "dir/a"}) {
    const Tree other(world.disk(), options);
    EXPECT_EQ(other.info(key).error().code(), Code::not_found) << key;
    EXPECT_TRUE(other.remove(key)) << key;
    EXPECT_TRUE(other.info("Dir/a")) << key;
  }
  EXPECT_TRUE(tree.remove("Dir/a"));
  EXPECT_FALSE(tree.stat("Dir/a"));
}

}  // namespace
}  // namespace godwit::file
