// Tests of the compressing and encrypting wrapper, beyond tests/integration/conformance.
#include <gtest/gtest.h>

#include <fstream>
#include <random>

#include "store/coding/coded_multipart.h"
#include "store/coding/coded_store.h"
#include "store/layers/forwarding.h"
#include "store/memory/memory_store.h"
#include "support/fake_world.h"
#include "support/random_bytes.h"
#include "support/run_task.h"
#include "support/store_calls.h"
#include "support/strict_parts.h"

namespace godwit::coding {
namespace {

using namespace std::chrono_literals;
using test::put_object;
using test::read_object;

/// Records the calls to the underlying store, and configures injected failures.
struct Below {
  std::size_t heads = 0;
  std::size_t gets = 0;
  std::vector<std::string> parts;  ///< the data of each attempt to upload a part
  std::size_t failing_parts = 0;   ///< number of part uploads that will fail without effect
  std::optional<Bytes> cut_at;     ///< each body fails once at this offset
  std::string gone;                ///< a key to delete after it has been listed
};

/// A body that fails after a number of bytes.
class CutBody final : public Body {
 public:
  CutBody(Body& inner, Bytes left) : inner_(inner), left_(left) {}
  Task<std::size_t> read(MutableByteSpan into) override {
    if (left_ == 0) co_return fail(Error(Code::unavailable, "the link was cut").with(Retry::later));
    const auto size = static_cast<std::size_t>(std::min<Bytes>(left_, into.size()));
    left_ -= size;
    co_return co_await inner_.read(into.first(size));
  }

 private:
  Body& inner_;
  Bytes left_;
};

class Watched final : public ForwardingStore {
 public:
  Watched(std::unique_ptr<Store> inner, Below& below)
      : ForwardingStore(std::move(inner)), below_(below) {}

  Store& driver() override { return *this; }
  Task<ObjectInfo> head(const Context& context, const std::string& key) override {
    ++below_.heads;
    if (key == below_.gone) co_return no_such_object();
    co_return co_await inner().head(context, key);
  }
  Task<GetResult> get(const Context& context, const std::string& key,
                      const GetOptions& options) override {
    ++below_.gets;
    return inner().get(context, key, options);
  }
  Task<PutResult> put(const Context& context, const std::string& key, Upload upload,
                      const PutOptions& options) override {
    if (!below_.cut_at) co_return co_await inner().put(context, key, upload, options);
    CutBody body(*upload.body, *std::exchange(below_.cut_at, std::nullopt));
    const Upload cut{&body, upload.size};
    co_return co_await inner().put(context, key, cut, options);
  }
  Task<PartInfo> put_part(const Context& context, const UploadId& upload, PartPosition place,
                          Upload part) override {
    GODWIT_CO_TRY(std::string bytes, co_await read_all(*part.body, part.size));
    below_.parts.push_back(bytes);
    if (below_.failing_parts > 0) {
      --below_.failing_parts;
      co_return fail(Error(Code::unavailable, "the link was cut").with(Retry::later));
    }
    MemoryBody body(std::move(bytes));
    const Upload again{&body, part.size};
    co_return co_await inner().multipart()->put_part(context, upload, place, again);
  }

 private:
  Below& below_;
};

/// Returns compressible text. Generating text is slow in an unoptimised build, so about one frame
/// is generated and repeated. The period is odd, so no two frames or chunks are equal.
std::string text_of(std::size_t size) {
  constexpr std::size_t kPeriod = kFrameSize + 4099;
  std::mt19937 random(static_cast<unsigned>(size));
  std::string text;
  while (text.size() < std::min(size, kPeriod)) {
    text += "line " + std::to_string(random() % 100'000) + " of a log\n";
  }
  text.resize(std::min(size, kPeriod));
  while (text.size() < size) text.append(text, 0, kPeriod);
  text.resize(size);
  return text;
}

std::string noise_of(std::size_t size) { return test::random_bytes(size, size); }

Task<std::vector<ListEntry>> first_page(Context context, Store& store) {
  const ListOptions options;
  const std::unique_ptr<Listing> listing = store.list(options);
  co_return co_await listing->next(context);
}

/// Fixture: an in-memory store, opened through different compression and encryption settings.
class CodedTest : public testing::Test {
 protected:
  CodedTest() : scheme_(memory_scheme()) {
    zstd_.compression = Compression::zstd;
    gzip_.compression = Compression::gzip;
    keys("k1", "keys");
    sealed_.key_file = both_.key_file = world_.path("keys");
    both_.compression = Compression::zstd;
  }

  void keys(const std::string& id, const std::string& file) {
    write_keys(file, new_key_line(world_, id) + "\n");
  }
  void write_keys(const std::string& file, const std::string& text) {
    world_.write(file, text);
    std::filesystem::permissions(world_.path(file), std::filesystem::perms(0600));
  }
  std::unique_ptr<Store> raw() {
    return scheme_.open(world_, StoreSpec{.scheme = "memory", .name = "m"}).value();
  }
  Store& open(const CodingSpec& spec, Listed listed = Listed::once) {
    auto watched = std::make_unique<Watched>(raw(), below_);
    store_ = with_coding(world_, std::move(watched), spec, listed).value();
    return *store_;
  }
  template <class T>
  Result<T> run(Task<T> task) {
    return test::run_task(world_, std::move(task));
  }
  Result<PutResult> put(Store& store, const std::string& bytes, const PutOptions& options = {}) {
    return run(put_object(context_, store, key_, bytes, options));
  }
  Result<std::string> get(Store& store, const GetOptions& options = {}) {
    return run(read_object(context_, store, key_, options));
  }
  Result<std::string> get_range(Store& store, Bytes offset, Bytes size) {
    return get(store, {.range = ByteRange{offset, size}});
  }
  Result<ObjectInfo> head(Store& store) { return run(store.head(context_, key_)); }
  std::string coding_of_stored() {
    const auto user = head(*raw())->metadata.user;
    const auto found = user.find("godwit-coding");
    return found == user.end() ? "" : found->second;
  }

  test::FakeWorld world_;
  Context context_{world_};
  SchemeInfo scheme_;
  Below below_;
  std::unique_ptr<Store> store_;
  CodingSpec zstd_;
  CodingSpec gzip_;
  CodingSpec sealed_;
  CodingSpec both_;
  const std::string key_ = "k";
};

TEST_F(CodedTest, objects_are_compressed_or_encrypted_and_read_back_unchanged) {
  const std::string plain = text_of(300'000);
  ASSERT_TRUE(put(open(zstd_), plain));
  EXPECT_LT(head(*raw())->size, plain.size() / 3);
  EXPECT_EQ(coding_of_stored(), "zstd");
  EXPECT_EQ(get(*store_).value(), plain);
  ASSERT_TRUE(put(open(sealed_), plain));
  EXPECT_EQ(decrypted_size(head(*raw())->size).value(), plain.size());
  EXPECT_EQ(coding_of_stored(), "aes-256-gcm");
  EXPECT_EQ(get(*raw())->find("line"), std::string::npos);
  ASSERT_TRUE(put(open(both_), plain));
  EXPECT_LT(head(*raw())->size, plain.size() / 3);
  EXPECT_EQ(coding_of_stored(), "zstd+aes-256-gcm");
  const ObjectInfo info = head(*store_).value();
  EXPECT_EQ(info.size, plain.size());
  EXPECT_EQ(info.etag, to_hex(md5(as_bytes(plain))));
  EXPECT_TRUE(info.metadata.user.empty());
  EXPECT_EQ(get(*store_).value(), plain);
}

TEST_F(CodedTest, parts_have_equal_sizes_once_the_store_has_refused_unequal_parts) {
  const test::PartRules rules{.needs_equal_parts = true};
  const auto store =
      with_coding(world_, std::make_unique<test::StrictParts>(raw(), rules), sealed_, Listed::once)
          .value();
  const std::string plain = text_of(17 * kMiB);
  EXPECT_EQ(put(*store, plain).error().retry(), Retry::later);
  EXPECT_TRUE(run(raw()->multipart()->list(context_, "")).value().empty());
  ASSERT_TRUE(put(*store, plain));
  EXPECT_TRUE(get(*store).value() == plain);
}

TEST_F(CodedTest, the_md5_of_an_encrypted_body_is_hidden_without_the_key) {
  const std::string plain = text_of(100);
  ASSERT_TRUE(put(open(sealed_), plain));
  const ObjectInfo stored = head(*raw()).value();
  for (const auto& [name, value] : stored.metadata.user) {
    EXPECT_EQ(value.find(to_hex(md5(as_bytes(plain)))), std::string::npos) << name;
  }
}

TEST_F(CodedTest, small_and_incompressible_objects_are_stored_uncompressed) {
  for (const std::string& plain : {noise_of(100'000), text_of(1000), noise_of(9 * kMiB)}) {
    ASSERT_TRUE(put(open(zstd_), plain));
    EXPECT_EQ(coding_of_stored(), "");
    EXPECT_TRUE(get(*raw()).value() == plain);
    EXPECT_TRUE(get(*store_).value() == plain);
  }
}

TEST_F(CodedTest, bodies_and_ranges_of_all_sizes_round_trip) {
  std::mt19937 random(1);
  for (const CodingSpec& spec : {zstd_, gzip_, sealed_, both_}) {
    Store& store = open(spec);
    for (const Bytes size : {Bytes{0}, Bytes{1}, kChunkSize - 1, kChunkSize, kChunkSize + 1,
                             kFrameSize - 1, kFrameSize, kFrameSize + 1, kMaxInMemoryBody - 1,
                             kMaxInMemoryBody, kMaxInMemoryBody + 1, 2 * kMaxInMemoryBody + 777}) {
      const std::string plain = text_of(size);
      ASSERT_TRUE(put(store, plain));
      const Result<std::string> whole = get(store);
      ASSERT_TRUE(whole) << size << whole.error().to_string();
      EXPECT_TRUE(*whole == plain) << size;
      for (int i = 0; size > 0 && i < (size < kMaxInMemoryBody - 1 ? 20 : 6); ++i) {
        // Include offsets near frame and chunk boundaries.
        const Bytes near = random() % 3 == 0 ? random() % (size / kChunkSize + 1) * kChunkSize : 0;
        const Bytes offset =
            std::min<Bytes>(size - 1, near > 0 ? near - random() % 2 : random() % size);
        const Bytes count = 1 + random() % (i % 2 == 0 ? 100 : size);
        const Result<std::string> some = get_range(store, offset, count);
        ASSERT_TRUE(some) << offset << "+" << count << some.error().to_string();
        EXPECT_TRUE(*some == plain.substr(offset, count)) << offset << "+" << count;
      }
    }
  }
}

TEST_F(CodedTest, a_corrupted_or_truncated_encrypted_body_is_rejected) {
  Store& store = open(sealed_);
  ASSERT_TRUE(put(store, "attack at dawn"));
  const std::unique_ptr<Store> stored = raw();
  const std::string encrypted = get(*stored).value();
  PutOptions options;
  options.metadata = head(*stored)->metadata;
  for (std::size_t bit = 0; bit < encrypted.size() * 8; ++bit) {
    std::string flipped = encrypted;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << (bit % 8)));
    ASSERT_TRUE(put(*stored, flipped, options));
    const auto read = get(store);
    ASSERT_FALSE(read) << bit;
    EXPECT_EQ(read.error().code(), Code::corrupted) << bit;
  }
  for (std::size_t size = 0; size < encrypted.size(); ++size) {
    ASSERT_TRUE(put(*stored, encrypted.substr(0, size), options));
    const auto read = get(store);
    ASSERT_FALSE(read) << size;
    EXPECT_EQ(read.error().code(), Code::corrupted) << size;
  }
}

TEST_F(CodedTest, keys_rotate_and_a_missing_one_is_named) {
  ASSERT_TRUE(put(open(sealed_), "old"));
  const std::string old_line = new_key_line(world_, "x");  // an unrelated key, not in the key file
  std::ifstream file(world_.path("keys"));
  const std::string k1((std::istreambuf_iterator<char>(file)), {});
  write_keys("keys", new_key_line(world_, "k2") + "\n" + k1);
  EXPECT_EQ(get(open(sealed_)).value(), "old");
  ASSERT_TRUE(put(*store_, "new"));
  EXPECT_EQ(head(*raw())->metadata.user.at("godwit-sealed").substr(0, 3), "k2:");
  write_keys("keys", k1);
  const auto without = get(open(sealed_));
  ASSERT_FALSE(without);
  EXPECT_EQ(without.error().code(), Code::permission_denied);
  EXPECT_EQ(without.error().message(),
            "the object is encrypted with key 'k2', which is not in " + world_.path("keys"));
  const auto keyless = get(open(zstd_));
  EXPECT_EQ(keyless.error().message(),
            "the object is encrypted with key 'k2', and the store was opened without a key file");
  write_keys("keys", "k2 " + old_line.substr(2) + "\n");
  const auto wrong = get(open(sealed_));
  ASSERT_FALSE(wrong);
  EXPECT_EQ(wrong.error().code(), Code::corrupted);
}

TEST_F(CodedTest, objects_written_with_other_settings_are_readable) {
  const std::string plain = text_of(100'000);
  CodingSpec off;
  both_.accepts_plain = true;
  for (const CodingSpec& writer : {off, zstd_, gzip_}) {
    ASSERT_TRUE(put(open(writer), plain));
    for (const CodingSpec& reader : {off, zstd_, gzip_, both_}) {
      EXPECT_EQ(get(open(reader)).value(), plain);
      EXPECT_EQ(get_range(*store_, 50'000, 10).value(), plain.substr(50'000, 10));
    }
  }
}

TEST_F(CodedTest, an_encrypted_store_rejects_objects_that_are_not_encrypted) {
  for (const CodingSpec& forger : {CodingSpec(), zstd_}) {
    for (const std::string& forged : {std::string(), text_of(10'000)}) {
      ASSERT_TRUE(put(open(forger), forged));
      Store& store = open(both_);
      EXPECT_EQ(head(store).error().code(), Code::corrupted);
      EXPECT_EQ(get(store).error().code(), Code::corrupted);
      EXPECT_EQ(get_range(store, 0, 1).error().code(), Code::corrupted);
    }
  }
}

TEST_F(CodedTest, a_group_rejects_the_ciphertext_of_another_key) {
  CodingSpec of_group = sealed_;
  of_group.binds_keys = true;
  ASSERT_TRUE(put(open(sealed_), "from the copy tool"));
  EXPECT_EQ(get(open(of_group)).value(), "from the copy tool");
  ASSERT_TRUE(put(*store_, "secret"));
  EXPECT_EQ(get(*store_).value(), "secret");
  const std::string other = "other";
  const std::string encrypted = get(*raw()).value();
  for (const Metadata& metadata : {head(*raw())->metadata, Metadata()}) {
    ASSERT_TRUE(run(put_object(context_, *raw(), other, encrypted, {.metadata = metadata})));
    const auto renamed = run(open(of_group).head(context_, other));
    ASSERT_FALSE(renamed);
    EXPECT_EQ(renamed.error().code(), Code::corrupted);
    EXPECT_TRUE(run(open(sealed_).head(context_, other)));
  }
}

TEST_F(CodedTest, the_checksums_of_an_encrypted_object_are_encrypted) {
  const PutOptions options{.metadata = {.user = {{kAttributesMetadata, "5,,AAAA"}}}};
  Store& store = open(sealed_);
  ASSERT_TRUE(run(put_object(context_, store, "k", "plain", options)));
  EXPECT_EQ(head(store)->metadata.user, options.metadata.user);
  EXPECT_FALSE(head(*raw())->metadata.user.contains(kAttributesMetadata));
}

TEST_F(CodedTest, a_body_that_has_lost_its_metadata_is_recognized) {
  for (const CodingSpec& spec : {zstd_, gzip_, sealed_, both_}) {
    const std::string users_archive = "\x1f\x8b" + noise_of(5000);
    for (const std::string& plain : {std::string("short"), text_of(100'000), users_archive}) {
      ASSERT_TRUE(put(open(spec), plain));
      ASSERT_TRUE(put(*raw(), get(*raw()).value()));
      EXPECT_EQ(head(*store_).value().size, plain.size());
      EXPECT_TRUE(get(*store_).value() == plain);
      EXPECT_EQ(get_range(*store_, 2, 3).value(), plain.substr(2, 3));
    }
  }
}

TEST_F(CodedTest, a_users_copy_of_a_compressed_body_is_not_decompressed) {
  ASSERT_TRUE(put(open(zstd_), text_of(10'000)));
  const std::string compressed = get(*raw()).value();
  ASSERT_TRUE(put(*store_, compressed));
  EXPECT_TRUE(get(*store_).value() == compressed);
  EXPECT_EQ(head(*store_)->metadata, Metadata());
}

TEST_F(CodedTest, an_already_encoded_body_is_rejected) {
  ASSERT_TRUE(put(open(zstd_), text_of(10'000)));
  PutOptions options;
  options.metadata = head(*raw())->metadata;
  EXPECT_EQ(put(*store_, get(*raw()).value(), options).error().code(), Code::invalid_argument);
}

TEST_F(CodedTest, a_listing_reports_plain_sizes_and_omits_deleted_objects) {
  Store& store = open(both_);
  ASSERT_TRUE(run(put_object(context_, store, "a", text_of(10'000), {})));
  ASSERT_TRUE(run(put_object(context_, store, "b", "x", {})));
  ASSERT_TRUE(run(put_object(context_, *raw(), "c", "as it is", {})));
  const auto page = run(first_page(context_, store)).value();
  ASSERT_EQ(page.size(), 3);
  EXPECT_EQ(page[0].size, 10'000);
  EXPECT_EQ(page[0].etag, to_hex(md5(as_bytes(text_of(10'000)))));
  EXPECT_EQ(page[1].size, 1);
  EXPECT_EQ(page[2].size, 8);
  below_.gone = "b";
  const auto later = run(first_page(context_, store)).value();
  ASSERT_EQ(later.size(), 2);
  EXPECT_EQ(later[1].key, "c");
}

TEST_F(CodedTest, a_repeated_listing_heads_only_new_objects) {
  both_.accepts_plain = true;
  Store& store = open(both_, Listed::often);
  PutOptions of_parts;
  of_parts.content_etag = to_hex(md5(as_bytes(std::string("parts")))) + "-7";
  ASSERT_TRUE(run(put_object(context_, store, "a", text_of(10'000), {})));
  ASSERT_TRUE(run(put_object(context_, store, "b", text_of(20'000), of_parts)));
  ASSERT_TRUE(run(put_object(context_, *raw(), "c", "as it is", {})));
  const auto first = run(first_page(context_, store)).value();
  EXPECT_EQ(std::exchange(below_.heads, 0), 3U);
  EXPECT_EQ(run(first_page(context_, store)).value(), first);
  EXPECT_EQ(below_.heads, 0U);
  ASSERT_TRUE(run(put_object(context_, store, "a", text_of(9'000), {})));
  const auto later = run(first_page(context_, store)).value();
  EXPECT_EQ(below_.heads, 1U);
  EXPECT_EQ(later[0].size, 9'000U);
  EXPECT_EQ(later[1], first[1]);
}

TEST_F(CodedTest, request_counts_match_the_readme) {
  Store& store = open(both_);
  ASSERT_TRUE(put(store, text_of(3 * kMiB)));
  const auto cost = [this](auto call) {
    below_.heads = below_.gets = 0;
    EXPECT_TRUE(call());
    return std::pair(below_.heads, below_.gets);
  };
  using Cost = std::pair<std::size_t, std::size_t>;
  EXPECT_EQ(cost([&] { return head(store); }), (Cost{1, 0}));
  EXPECT_EQ(cost([&] { return get(store); }), (Cost{0, 1}));
  EXPECT_EQ(cost([&] { return get_range(store, kMiB, 10); }), (Cost{1, 2}));
  ASSERT_TRUE(put(open(sealed_), text_of(3 * kMiB)));
  EXPECT_EQ(cost([&] { return get_range(*store_, kMiB, 10); }), (Cost{1, 1}));
}

TEST_F(CodedTest, conditions_use_the_plaintext_etag) {
  Store& store = open(both_);
  const std::string first = put(store, text_of(10'000))->etag;
  PutOptions matches;
  matches.condition = Condition::matches;
  matches.etag = first;
  ASSERT_TRUE(put(store, text_of(20'000), matches));
  EXPECT_EQ(put(store, "third", matches).error().code(), Code::precondition_failed);
  GetOptions old;
  old.if_match = first;
  EXPECT_EQ(get(store, old).error().code(), Code::precondition_failed);
  old.range = ByteRange{0, 1};
  EXPECT_EQ(get(store, old).error().code(), Code::precondition_failed);
}

// After a disconnect at any byte, the object must be the complete old or new version, with the
// matching checksum.
TEST_F(CodedTest, a_disconnect_at_any_byte_leaves_one_intact_object) {
  const std::string old = text_of(5000);
  const std::string plain = text_of(6000);
  const std::string checksum = to_hex(md5(as_bytes(plain)));
  for (const CodingSpec& spec : {zstd_, gzip_, both_}) {
    Store& store = open(spec);
    ASSERT_TRUE(put(store, plain));
    const Bytes stored = head(*raw())->size;
    ASSERT_TRUE(put(store, old));
    for (Bytes at = 0; at < stored; ++at) {
      below_.cut_at = at;
      const auto cut = put(store, plain);
      ASSERT_FALSE(cut) << at;
      EXPECT_EQ(cut.error().retry(), Retry::later);
      ASSERT_EQ(get(store).value(), old) << at;
    }
    ASSERT_TRUE(put(store, plain));
    EXPECT_EQ(head(store)->etag, checksum);
    EXPECT_EQ(get(store).value(), plain);
  }
}

TEST_F(CodedTest, a_failed_part_is_resent_with_identical_bytes) {
  Store& store = open(sealed_);
  below_.failing_parts = 2;
  const std::string plain = text_of(kMaxInMemoryBody + 5000);
  ASSERT_TRUE(put(store, plain));
  ASSERT_EQ(below_.parts.size(), 4);
  EXPECT_TRUE(below_.parts[0] == below_.parts[1] && below_.parts[1] == below_.parts[2]);
  EXPECT_TRUE(get(store).value() == plain);
}

TEST_F(CodedTest, two_puts_of_one_body_have_different_ciphertexts) {
  Store& store = open(sealed_);
  ASSERT_TRUE(put(store, "the same"));
  const std::string first = get(*raw()).value();
  ASSERT_TRUE(put(store, "the same"));
  EXPECT_NE(get(*raw())->substr(kEncryptionHeaderSize), first.substr(kEncryptionHeaderSize));
}

class CodedParts : public CodedTest {
 protected:
  UploadId create(Store& store) {
    const PutOptions options;
    return run(store.multipart()->create(context_, key_, options)).value();
  }
  Result<PartInfo> part(Store& store, const UploadId& upload, std::uint32_t number,
                        const std::string& bytes) {
    return run(test::put_part(context_, store, upload, {number, 0}, bytes));
  }
  Result<PutResult> complete(Store& store, const UploadId& upload,
                             const std::vector<PartInfo>& parts) {
    const PutOptions options;
    return run(store.multipart()->complete(context_, upload, parts, options));
  }
};

TEST_F(CodedParts, large_uploads_complete_with_parts_in_any_order) {
  const std::string plain = text_of(44 * kMiB + 5);
  for (const CodingSpec& spec : {zstd_, both_, sealed_}) {
    Store& store = open(spec);
    const UploadId upload = create(store);
    std::vector<PartInfo> parts(6);
    for (const std::uint32_t number : {2U, 1U, 4U, 3U, 6U, 5U}) {
      parts[number - 1] =
          part(store, upload, number, plain.substr(Bytes{number - 1} * 8 * kMiB, 8 * kMiB)).value();
    }
    const auto stored = complete(store, upload, parts);
    ASSERT_TRUE(stored) << stored.error().to_string();
    const ObjectInfo info = head(store).value();
    EXPECT_EQ(info.size, plain.size());
    EXPECT_EQ(info.etag, stored->etag);
    EXPECT_TRUE(get(store).value() == plain);
    EXPECT_EQ(get_range(store, 30 * kMiB - 1, 3).value(), plain.substr(30 * kMiB - 1, 3));
  }
}

TEST_F(CodedParts, an_encoded_part_can_be_repeated_only_with_the_same_bytes) {
  Store& store = open(both_);
  const UploadId upload = create(store);
  const PartInfo first = part(store, upload, 1, text_of(9 * kMiB)).value();
  EXPECT_EQ(part(store, upload, 1, text_of(9 * kMiB))->etag, first.etag);
  EXPECT_EQ(part(store, upload, 1, noise_of(9 * kMiB)).error().code(), Code::invalid_argument);
  ASSERT_TRUE(complete(store, upload, {first}));
  EXPECT_TRUE(get(store).value() == text_of(9 * kMiB));
}

TEST_F(CodedParts, a_retry_recovers_from_a_failed_underlying_part) {
  Store& store = open(both_);
  const UploadId upload = create(store);
  below_.failing_parts = 3;
  const std::string plain = noise_of(9 * kMiB);
  EXPECT_EQ(part(store, upload, 1, plain).error().code(), Code::unavailable);
  const PartInfo first = part(store, upload, 1, plain).value();
  ASSERT_TRUE(complete(store, upload, {first}));
  EXPECT_TRUE(get(store).value() == plain);
}

TEST_F(CodedParts, time_out_waiting_for_an_earlier_part) {
  Store& store = open(both_);
  const UploadId upload = create(store);
  for (const std::uint32_t number : {2U, 3U, 4U, 5U}) {
    ASSERT_TRUE(part(store, upload, number, noise_of(8 * kMiB)));
  }
  const MonoTime start = world_.mono_now();
  const auto late = part(store, upload, 6, noise_of(8 * kMiB));
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().code(), Code::unavailable);
  EXPECT_EQ(late.error().retry(), Retry::later);
  EXPECT_GE(world_.mono_now() - start, CodedMultipart::kEarlierPartTimeout);
  EXPECT_TRUE(part(store, upload, 1, "the one that all wait for"));
}

TEST_F(CodedParts, concurrent_uploads_share_the_buffer_and_all_finish) {
  Store& store = open(zstd_);
  constexpr std::uint32_t kUploads = 3;
  const std::string plain = text_of(8 * kMiB);
  std::vector<UploadId> uploads;
  std::vector<std::vector<PartInfo>> parts(kUploads);
  for (std::uint32_t i = 0; i < kUploads; ++i) uploads.push_back(create(store));
  // Buffer 64 MiB in total, in two uploads that wait for their first parts.
  for (const std::uint32_t number : {2U, 3U, 4U, 5U}) {
    for (const std::uint32_t i : {0U, 1U}) ASSERT_TRUE(part(store, uploads[i], number, plain));
  }
  const MonoTime start = world_.mono_now();
  EXPECT_FALSE(part(store, uploads[2], 2, plain)) << "the buffer for early parts is full";
  EXPECT_GE(world_.mono_now() - start, CodedMultipart::kEarlierPartTimeout);
  for (std::uint32_t i = 0; i < kUploads; ++i) {
    for (std::uint32_t number = 1; number <= 5; ++number) {
      const auto sent = part(store, uploads[i], number, plain);
      ASSERT_TRUE(sent) << sent.error().to_string();
      parts[i].push_back(*sent);
    }
    EXPECT_TRUE(complete(store, uploads[i], parts[i]));
  }
  // Aborting an upload releases its buffered parts.
  const UploadId given_up = create(store);
  for (const std::uint32_t number : {2U, 3U, 4U, 5U}) {
    ASSERT_TRUE(part(store, given_up, number, plain));
  }
  ASSERT_TRUE(run(store.multipart()->abort(context_, given_up)));
  for (const UploadId& upload : {create(store), create(store)}) {
    for (const std::uint32_t number : {2U, 3U, 4U, 5U}) {
      ASSERT_TRUE(part(store, upload, number, plain));
    }
  }
}

TEST_F(CodedParts, an_upload_of_another_process_can_be_aborted) {
  const UploadId upload = create(open(both_));
  Store& other = open(both_);
  const auto listed = run(other.multipart()->list(context_, "")).value();
  ASSERT_EQ(listed.size(), 1);
  ASSERT_TRUE(run(other.multipart()->abort(context_, listed[0])));
  EXPECT_TRUE(run(other.multipart()->list(context_, ""))->empty());
  EXPECT_EQ(run(other.multipart()->parts(context_, upload)).error().code(), Code::not_found);
}

/// Uploads that are resumed by later processes.
class ResumedParts : public CodedParts {
 protected:
  /// A part size that is not a multiple of the compression frame, cipher chunk or stored part size.
  static constexpr Bytes kPart = 5 * kMiB + 12'345;

  /// Reopens the store as a new process would.
  Store& begin_process(const CodingSpec& spec) {
    Store& store = open(spec);
    if (upload_.id.empty()) {
      upload_ = create(store);
    } else {
      parts_ = run(store.multipart()->parts(context_, upload_)).value();
    }
    return store;
  }
  /// Uploads the parts of `plain` from the first missing part up to, but excluding, `end`.
  void put_up_to(Store& store, const std::string& plain, std::uint32_t end) {
    for (auto number = static_cast<std::uint32_t>(parts_.size() + 1); number < end; ++number) {
      PartInfo info =
          part(store, upload_, number, plain.substr((number - 1) * kPart, kPart)).value();
      std::ranges::move(std::exchange(info.notes, {}), std::back_inserter(upload_.notes));
      parts_.push_back(std::move(info));
    }
  }
  static std::uint32_t count(const std::string& plain) {
    return static_cast<std::uint32_t>((plain.size() + kPart - 1) / kPart);
  }

  UploadId upload_;
  std::vector<PartInfo> parts_;
};

TEST_F(ResumedParts, resume_after_the_stored_parts_and_form_one_object) {
  // Mix random data with text, so that compressed frames vary in size and end at arbitrary offsets.
  const std::string plain = noise_of(9 * kMiB) + text_of(2 * kMiB) + noise_of(12 * kMiB + 500'005);
  for (const CodingSpec& spec : {zstd_, sealed_, both_}) {
    upload_ = {};
    parts_.clear();
    below_.parts.clear();
    put_up_to(begin_process(spec), plain, 4);
    Store& second = begin_process(spec);
    EXPECT_EQ(parts_.size(), 1) << "the second part was sent only partially";
    put_up_to(second, plain, 6);
    Store& last = begin_process(spec);
    EXPECT_EQ(parts_.size(), 3);
    put_up_to(last, plain, count(plain) + 1);
    const auto stored = complete(last, upload_, parts_);
    ASSERT_TRUE(stored) << stored.error().to_string();
    EXPECT_TRUE(get(last).value() == plain);
    EXPECT_EQ(head(last)->size, plain.size());
    for (Bytes at = 0; at < plain.size(); at += 2 * kMiB - 77) {
      EXPECT_TRUE(get_range(last, at, 100'000).value() == plain.substr(at, 100'000)) << at;
    }
    EXPECT_EQ(below_.parts.size(), 3) << "no part is sent twice";
    if (spec.compression != Compression::none) {
      EXPECT_EQ(stored->etag, to_hex(md5(as_bytes(plain))));
    }
  }
}

TEST_F(ResumedParts, two_processes_never_reuse_a_nonce) {
  put_up_to(begin_process(sealed_), noise_of(3 * kPart), 4);
  upload_.notes.clear();
  put_up_to(begin_process(sealed_), text_of(3 * kPart), 4);
  ASSERT_EQ(below_.parts.size(), 2);
  const auto prefix = [this](std::size_t part, std::uint64_t chunk) {
    return below_.parts[part].substr(kEncryptionHeaderSize + chunk * kEncryptedChunkSize,
                                     sizeof(NoncePrefix));
  };
  EXPECT_EQ(prefix(0, 0), prefix(0, 1));
  EXPECT_NE(prefix(0, 0), prefix(1, 0)) << "the nonce must not be reused for different data";
}

TEST_F(ResumedParts, a_resumed_part_requires_the_same_bytes) {
  const std::string plain = noise_of(3 * kPart);
  put_up_to(begin_process(both_), plain, 4);
  Store& store = begin_process(both_);
  ASSERT_EQ(parts_.size(), 1) << "the second part was sent only partially";
  const auto other = part(store, upload_, 2, noise_of(kPart));
  ASSERT_FALSE(other);
  EXPECT_EQ(other.error().code(), Code::invalid_argument);
  put_up_to(store, plain, 4);
  ASSERT_TRUE(complete(store, upload_, parts_));
  EXPECT_TRUE(get(store).value() == plain);
}

TEST_F(ResumedParts, are_resent_if_the_resume_state_is_lost) {
  const std::string plain = noise_of(5 * kPart);
  put_up_to(begin_process(both_), plain, 6);
  std::erase_if(upload_.notes, [](const std::string& note) { return note.starts_with("sent 2 "); });
  upload_.notes.emplace_back("sent 2 nonsense");
  Store& store = begin_process(both_);
  ASSERT_EQ(parts_.size(), 1);
  put_up_to(store, plain, 6);
  ASSERT_TRUE(complete(store, upload_, parts_));
  EXPECT_TRUE(get(store).value() == plain);
}

TEST_F(ResumedParts, keep_their_original_encoding_after_a_settings_change) {
  const std::string plain = noise_of(3 * kPart);
  put_up_to(begin_process(both_), plain, 4);
  CodingSpec off;
  off.key_file = both_.key_file;
  for (const CodingSpec& spec : {gzip_, CodingSpec{}}) {
    EXPECT_FALSE(run(open(spec).multipart()->parts(context_, upload_)))
        << "the store has no encryption key";
  }
  EXPECT_FALSE(run(raw()->multipart()->parts(context_, upload_)))
      << "the raw store would accept unencoded parts";
  Store& store = begin_process(off);
  EXPECT_EQ(parts_.size(), 1);
  put_up_to(store, plain, 4);
  ASSERT_TRUE(complete(store, upload_, parts_));
  EXPECT_EQ(coding_of_stored(), "zstd+aes-256-gcm");
  EXPECT_TRUE(get(store).value() == plain);
}

TEST(CodingSpec, options_are_extracted_and_validated) {
  const auto taken = [](const std::string& options) {
    StoreSpec spec = parse_store_url("memory:m", "/").value();
    for (std::size_t at = 0; at < options.size();) {
      const std::size_t end = std::min(options.find('&', at), options.size());
      const std::string item = options.substr(at, end - at);
      spec.options[item.substr(0, item.find('='))] = item.substr(item.find('=') + 1);
      at = end + 1;
    }
    auto coding = take_coding(spec);
    EXPECT_TRUE(!coding || spec.options.empty());
    return coding;
  };
  EXPECT_FALSE(*taken(""));
  EXPECT_FALSE((*taken("compression=none"))->changes());
  const CodingSpec all = **taken(
      "compression=gzip&compression_level=9&compression_min_size=1MiB&"
      "encryption_key_file=/f");
  EXPECT_EQ(all.compression, Compression::gzip);
  EXPECT_EQ(all.level, 9);
  EXPECT_EQ(all.min_size, kMiB);
  EXPECT_EQ(all.key_file, "/f");
  for (const char* wrong :
       {"compression=zst", "compression=gzip&compression_level=10", "compression_level=3",
        "compression=zstd&compression_level=x", "compression_min_size=many"}) {
    const auto refused = taken(wrong);
    ASSERT_FALSE(refused) << wrong;
    EXPECT_EQ(refused.error().code(), Code::invalid_argument) << wrong;
  }
}

TEST_F(CodedTest, a_version_moves_as_ciphertext_and_seals_its_metadata_anew) {
  both_.binds_keys = true;
  const auto store = with_coding(world_, raw(), both_).value();
  const std::string text = text_of(100'000);
  const std::string older = ".godwit/versions/k/~1";
  const std::string etag = put(*store, text)->etag;
  const std::string ciphertext = get(*raw()).value();
  const PutOptions options{.metadata = {.user = {{kAttributesMetadata, "5,,AAAA"}}}};
  const auto copy = [&](const std::string& from, const std::string& to) {
    return run(
        store->copy(context_, to, {store.get(), from, etag, {}, MetadataFrom::options}, options));
  };
  EXPECT_EQ(copy("k", ".godwit/versions/other/~1").error().code(), Code::unsupported);
  EXPECT_EQ(copy("k", older).value().etag, etag);
  EXPECT_EQ(copy(older, "k").value().etag, etag);
  EXPECT_TRUE(get(*raw()).value() == ciphertext);
  EXPECT_TRUE(run(read_object(context_, *store, older)).value() == text);
  EXPECT_EQ(head(*store)->metadata.user, options.metadata.user);
  const auto sealed_text = [&](const std::string& key) {
    const std::string field = run(raw()->head(context_, key))->metadata.user.at("godwit-sealed");
    return field.substr(0, field.rfind(':'));
  };
  EXPECT_NE(sealed_text("k"), sealed_text(older));

  const std::string other = ".godwit/versions/k/~2";
  const PutOptions stolen{.metadata = run(raw()->head(context_, older))->metadata};
  ASSERT_TRUE(run(put_object(context_, *raw(), other, ciphertext, stolen)));
  EXPECT_EQ(run(store->head(context_, other)).error().code(), Code::corrupted);
  ASSERT_TRUE(run(put_object(context_, *raw(), older, ciphertext, {})));
  EXPECT_TRUE(run(read_object(context_, *store, older)).value() == text);
}

}  // namespace
}  // namespace godwit::coding
