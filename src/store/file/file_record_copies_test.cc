// Tests directories that have lost their extended attributes or their inode numbers.
#include <gtest/gtest.h>

#include "store/file/file_tree.h"
#include "support/sim/sim_world.h"

namespace godwit::file {
namespace {

using namespace std::chrono_literals;

class MetadataCopy : public testing::Test {
 protected:
  static constexpr WallTime kTime{1'700'000'000s + 123ms};

  Tree open(const std::string& root, MetadataCopies copies = MetadataCopies::all) {
    return Tree(disk_, {.root = root, .collisions = OnCollision::escape, .copies = copies});
  }
  /// Writes an object whose content type and ETag are `text`.
  Result<PutResult> put(const Tree& tree, const std::string& key, const std::string& text) {
    GODWIT_TRY(StagingFile staged, tree.stage(key, world_.random()));
    GODWIT_CHECK(staged.file->write_at(0, as_bytes(text)));
    PutOptions options{.metadata = {.content_type = text}};
    options.content_etag = text;
    options.modified = kTime;
    return tree.commit(staged, key, options);
  }
  void write(const std::string& path, const std::string& text, WallTime modified) {
    ASSERT_TRUE(replace_file(disk_, path, as_bytes(text)).value()->set_modified(modified));
  }
  /// Copies a directory as plain tar does: without attributes, and with times in whole seconds.
  void archive(const std::string& from, const std::string& to) {
    ASSERT_TRUE(disk_.make_directory(to, Access::shared));
    const std::vector<DirectoryEntry> entries = disk_.list(from).value();
    for (const DirectoryEntry& entry : entries) {
      const std::string path = from + "/" + entry.name;
      if (entry.type == FileType::directory) {
        archive(path, to + "/" + entry.name);
      } else {
        write(to + "/" + entry.name, read_file(disk_, path, kMiB).value(),
              std::chrono::floor<std::chrono::seconds>(disk_.stat(path)->modified));
      }
    }
  }
  static std::string type_of(const Tree& tree, const std::string& key) {
    return tree.info(key).value().metadata.content_type;
  }

  SimWorld world_{1};
  SimDisk& disk_ = world_.disk();
};

TEST_F(MetadataCopy, survives_a_backup_without_attributes) {
  const Tree tree = open("/a");
  ASSERT_TRUE(put(tree, "k", "old") && put(tree, "k", "new") && put(tree, "k/escaped", "other"));
  archive("/a", "/b");
  archive("/b", "/c");
  const Tree restored = open("/c");
  EXPECT_EQ(type_of(restored, "k"), "new");
  EXPECT_EQ(restored.open("k")->etag(), "new");
  ASSERT_TRUE(restored.remove("k"));
  EXPECT_TRUE(disk_.stat("/c/k/escaped"));
  EXPECT_EQ(type_of(restored, "k/escaped"), "other");
}

TEST_F(MetadataCopy, of_a_sidecar_survives_new_inode_numbers) {
  disk_.faults("/a").attributes = false;
  ASSERT_TRUE(put(open("/a", MetadataCopies::of_sidecars), "k", "type"));
  write("/a/k", "type", kTime);
  EXPECT_EQ(type_of(open("/a"), "k"), "type");
}

TEST_F(MetadataCopy, never_describes_a_file_of_another_program) {
  const Tree tree = open("/a");
  ASSERT_TRUE(put(tree, "k", "own") && put(tree, "deleted", "own") && tree.remove("deleted"));
  archive("/a", "/b");
  write("/a/k", "new", kTime);
  EXPECT_EQ(type_of(tree, "k"), "");
  write("/b/k", "new", kTime + 1ms);
  write("/b/deleted", "new", kTime);
  EXPECT_EQ(type_of(open("/b"), "k"), "");
  EXPECT_EQ(type_of(open("/b"), "deleted"), "");
}

TEST_F(MetadataCopy, is_reattached_by_content_if_the_times_are_lost) {
  ASSERT_TRUE(put(open("/a"), "k", "own"));
  archive("/a", "/b");
  write("/b/k", "own", kTime + 1h);
  EXPECT_EQ(type_of(open("/b"), "k"), "own");
  EXPECT_EQ(open("/b").info("k")->etag, "own");
}

TEST_F(MetadataCopy, never_hides_an_edit_of_a_large_file) {
  const Tree tree = open("/a");
  std::string body(200 * kKiB, 'x');
  StagingFile staged = tree.stage("k", 1).value();
  ASSERT_TRUE(staged.file->write_at(0, as_bytes(body)));
  PutOptions options{.metadata = {.content_type = "large"}};
  options.content_etag = "hash";
  options.modified = kTime;
  ASSERT_TRUE(tree.commit(staged, "k", options));
  archive("/a", "/b");
  body[100 * kKiB] = 'y';
  write("/b/k", body, kTime + 1h);
  EXPECT_EQ(type_of(open("/b"), "k"), "large");
  EXPECT_NE(open("/b").info("k")->etag, "hash");
  body.back() = 'y';
  write("/b/k", body, kTime + 1h);
  EXPECT_EQ(type_of(open("/b"), "k"), "");
}

TEST_F(MetadataCopy, costs_no_fsync) {
  disk_.faults("/a/.godwit").sync_error = 1;
  ASSERT_TRUE(disk_.make_directory("/a/.godwit/meta", Access::shared));
  EXPECT_TRUE(put(open("/a"), "k", "type"));
}

}  // namespace
}  // namespace godwit::file
