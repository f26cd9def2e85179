#include "replica/copy/integrity.h"

#include <optional>
#include <utility>

#include "replica/copy/body_finder.h"
#include "store/etag.h"
#include "transfer/bodies.h"

namespace godwit::replica {
namespace {

using transfer::BlockChecksums;

class CopiesInGroup final : public transfer::OtherCopies {
 public:
  CopiesInGroup(const Context& context, const ReplicaCore& core, Peer& self, ReadCopy read,
                IfDamaged action)
      : context_(context), core_(core), self_(self), read_(std::move(read)), action_(action) {}

  void report_damage() override {
    read_.holder.suspect(read_.name);
    if (action_ == IfDamaged::read_elsewhere)
      finder_.emplace(core_, &self_, read_.key, read_.version);
  }

  asio::awaitable<std::unique_ptr<Body>> open_next(ByteRange range) override {
    const GetOptions options{.range = range};
    while (finder_ && context_.check()) {
      const Result<FoundBody> found = co_await finder_->next(context_);
      if (!found && found.error().reason() == Reason::hole) break;
      if (!found) continue;  // this replica's own store fails
      Result<GetResult> got =
          co_await found->replica->store().get(context_, found->object.key, options);
      if (got) co_return std::move(got->body);
      core_.report("read a damaged block from another copy", got);
    }
    co_return nullptr;
  }

 private:
  const Context context_;
  const ReplicaCore& core_;
  Peer& self_;
  const ReadCopy read_;
  const IfDamaged action_;
  std::optional<BodyFinder> finder_;
};

/// Like transfer::BlockHashingBody, but owns its source, and can rewind.
class FirstRead final : public Body {
 public:
  FirstRead(std::unique_ptr<Body> source, BlockChecksums& checksums)
      : source_(std::move(source)), checksums_(checksums) {}

  Task<std::size_t> read(MutableByteSpan into) override { return hashing_.read(into); }
  Result<void> rewind() override {
    GODWIT_CHECK(source_->rewind());
    checksums_ = {};
    return {};
  }

 private:
  const std::unique_ptr<Body> source_;
  BlockChecksums& checksums_;
  transfer::BlockHashingBody hashing_{*source_, checksums_};
};

}  // namespace

std::unique_ptr<transfer::OtherCopies> other_copies(const Context& context, const ReplicaCore& core,
                                                    Peer& self, ReadCopy read, IfDamaged action) {
  return std::make_unique<CopiesInGroup>(context, core, self, std::move(read), action);
}

asio::awaitable<void> record_checksums(const Context& context, const ReplicaCore& core,
                                       std::string key, catalog::Dot dot,
                                       const BlockChecksums& checksums) {
  if (checksums.blocks().empty()) co_return;
  auto step = [key = std::move(key), dot, blocks = checksums.encode()](
                  catalog::CatalogTables& tables, catalog::RowBatch& changes) {
    return tables.set_blocks(changes, key, dot, blocks);
  };
  core.report("record a checksum",
              co_await core.catalog.write(context, std::move(step), kv::Durability::later));
}

CheckedSource::CheckedSource(const ReplicaCore& core, Peer& self, ReadCopy read, Store& store,
                             catalog::StoredObject stored, IfDamaged action)
    : core_(core),
      self_(self),
      read_(std::move(read)),
      store_(store),
      stored_(std::move(stored)),
      action_(action),
      expected_(checksums_in(read_.version.content.get(), stored_.size)) {}

bool CheckedSource::needs_single_get() const {
  if (verifies()) return transfer::Checksums{expected_}.is_coarse(stored_.size);
  // Only the MD5 is left of a streamed write whose catalog was lost, or whose process was killed.
  const auto etag = ContentEtag::parse(stored_.etag);
  const bool is_rebuilt = read_.version.content && read_.version.content->is_rebuilt;
  return etag && etag->parts == 0 && (is_rebuilt || store_.capabilities().no_late_writes);
}

Task<GetResult> CheckedSource::get(const Context& context, const GetOptions& options) {
  const GetOptions sent = transfer::widened(options, expected_);
  GODWIT_CO_TRY(GetResult got, co_await store_.get(context, read_.name, sent));
  if (!options.range) co_return adopt(context, std::move(got));
  const transfer::AnsweredGet answered{store_, read_.name, sent, got.info.etag};
  GODWIT_CO_CHECK(
      co_await verify_range(context, answered, got, options, verification(context, {expected_})));
  observe(got, options.range->offset);
  co_return got;
}

GetResult CheckedSource::adopt(const Context& context, GetResult whole) {
  transfer::Checksums expected{expected_};
  if (!verifies())
    expected =
        recorded_checksums(store_, core_.options.owner_of(read_.key), read_.version, whole.info);
  verify_whole(core_.world, whole, verification(context, std::move(expected)));
  observe(whole, 0);
  return whole;
}

Task<void> CheckedSource::read_all(const Context& context) {
  const GetOptions whole;
  GODWIT_CO_TRY(const GetResult got, co_await get(context, whole));
  Bytes size = 0;
  co_return co_await transfer::read_through(*got.body, size);
}

transfer::Verification CheckedSource::verification(const Context& context,
                                                   transfer::Checksums expected) const {
  return {.expected = std::move(expected),
          .others = other_copies(context, core_, self_, read_, action_),
          .release = action_ == IfDamaged::fail ? transfer::Release::at_once
                                                : transfer::Release::after_check};
}

void CheckedSource::observe(GetResult& got, Bytes offset) {
  has_changed_ = has_changed_ || got.info.etag != stored_.etag;
  if (verifies()) return;
  ranges_[offset] = {};
  got.body = std::make_unique<FirstRead>(std::move(got.body), ranges_[offset]);
}

BlockChecksums CheckedSource::computed() const {
  BlockChecksums all;
  for (const auto& [offset, range] : ranges_) {
    if (offset == all.size()) all.append(range);
  }
  return all.size() == stored_.size && !has_changed_ ? all : BlockChecksums();
}

}  // namespace godwit::replica
