// Two items cannot be written atomically. The item of the attributes is therefore written first,
// and describes both the old and the new body by hash, so that either body finds its attributes.
#include <algorithm>
#include <cstring>
#include <utility>

#include "base/checksum.h"
#include "node/stores/custom_objects.h"

namespace godwit {
namespace {

constexpr std::string_view kRecordsPrefix = ".godwit/objects/";
constexpr Bytes kMaxItemSize = 256 * kMiB;

std::string records_id_of(const std::string& key) { return std::string(kRecordsPrefix) + key; }

/// Returns the record that describes `body`. Another program's body gets an empty record.
Result<node::BodyRecord> record_of_item(ItemStore& items, const std::string& key,
                                        const std::string& body) {
  GODWIT_TRY(const auto text, items.get(records_id_of(key)));
  const std::string hash = to_hex(md5(as_bytes(body)));
  for (node::BodyRecord& record : node::decode_body_records(text.value_or(""))) {
    if (record.md5 == hash) return std::move(record);
  }
  return node::BodyRecord{.md5 = hash};
}

class ItemReader final : public CustomStore::Reader {
 public:
  ItemReader(CustomStore::Entry entry, std::string body)
      : entry_(std::move(entry)), body_(std::move(body)) {}

  CustomStore::Entry entry() const override { return entry_; }
  Result<void> read(Bytes offset, std::span<std::byte> into) override {
    std::memcpy(into.data(), body_.data() + offset, into.size());
    return {};
  }

 private:
  CustomStore::Entry entry_;
  std::string body_;
};

class ItemWriter final : public CustomStore::Writer {
 public:
  ItemWriter(ItemStore& items, std::string key) : items_(items), key_(std::move(key)) {}

  Result<void> append(std::string_view bytes) override {
    body_ += bytes;
    return {};
  }
  Result<void> commit(const std::string& attributes) override {
    std::vector<node::BodyRecord> records = node::decode_body_records(attributes);
    GODWIT_TRY(const auto before, items_.get(key_));
    if (before && *before != body_) {
      GODWIT_TRY(records.emplace_back(), record_of_item(items_, key_, *before));
    }
    GODWIT_CHECK(items_.put(records_id_of(key_), node::encode_body_records(records)));
    return items_.put(key_, body_);
  }

 private:
  ItemStore& items_;
  std::string key_;
  std::string body_;
};

}  // namespace

Result<std::unique_ptr<CustomStore::Reader>> ItemStore::open(const std::string& key) {
  GODWIT_TRY(std::optional<std::string> body, get(key));
  if (!body) return nullptr;
  GODWIT_TRY(const node::BodyRecord record, record_of_item(*this, key, *body));
  Entry entry{.key = key, .size = body->size(), .attributes = node::encode_body_records({record})};
  return std::make_unique<ItemReader>(std::move(entry), *std::move(body));
}

Result<std::unique_ptr<CustomStore::Writer>> ItemStore::create(const std::string& key, Bytes size) {
  if (size <= kMaxItemSize) return std::make_unique<ItemWriter>(*this, key);
  return fail(Error(Code::limit_exceeded, "an item has at most " + format_bytes(kMaxItemSize))
                  .with_hint("implement CustomStore for larger objects"));
}

/// Deletes the attributes last, because a body without them would look like an external write.
Result<void> ItemStore::erase(const std::string& key) {
  GODWIT_CHECK(remove(key));
  return remove(records_id_of(key));
}

Result<std::vector<CustomStore::Entry>> ItemStore::list(const std::string& prefix,
                                                        const std::string& start_after) {
  GODWIT_TRY(std::vector<std::string> keys, ids(prefix));
  std::erase_if(keys, [&](const std::string& key) {
    return key <= start_after || !key.starts_with(prefix) || key.starts_with(kRecordsPrefix);
  });
  std::ranges::sort(keys);
  std::vector<Entry> entries;
  for (std::string& key : keys) {
    if (entries.empty() || entries.back().key != key) entries.push_back({.key = std::move(key)});
  }
  return entries;
}

}  // namespace godwit
