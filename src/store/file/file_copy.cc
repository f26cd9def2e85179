#include "store/file/file_copy.h"

#include <algorithm>
#include <array>

namespace godwit::file {

namespace {

constexpr std::size_t kBuffer = 256 * kKiB;

std::unexpected<Error> changed() {
  return fail(Error(Code::precondition_failed, "the source changed while it was copied")
                  .with(Retry::later));
}

}  // namespace

Result<void> FileCopy::begin() {
  GODWIT_TRY(OpenedFile opened, ends_.source->open(from_.key));
  source_ = std::move(opened.file);
  before_ = opened.stat;
  GODWIT_TRY(beginning_, beginning_of(*source_, before_, kPrefixLength));
  if (!from_.if_match.empty() && from_.if_match != opened.etag()) {
    return fail(Code::precondition_failed, "the source has a different version");
  }
  if (from_.metadata == MetadataFrom::source) {
    options_.modified = before_.modified;
    options_.permissions = before_.permissions;
    const std::optional<Record>& record = opened.record;
    options_.metadata = opened.metadata();
    if (record && opened.etag() == record->content_etag) options_.content_etag = opened.etag();
  }
  // Even an older version counts as an object here, because the store can link it instead.
  GODWIT_CHECK(ends_.target->options().reserve->check(SpaceUse::objects, before_.size));
  const Tree* model_tree = from_.key == ends_.key ? ends_.source.get() : nullptr;
  GODWIT_TRY(StagingFile staged, ends_.target->stage(ends_.key, random_, model_tree));
  staged_.emplace(std::move(staged));
  return {};
}

Result<bool> FileCopy::step() {
  if (!staged_) GODWIT_CHECK(begin());
  if (to_compare_ > 0) {
    const Bytes count = std::min(kStep, to_compare_);
    GODWIT_CHECK(compare(before_.size - to_compare_, count));
    to_compare_ -= count;
    return to_compare_ == 0;
  }
  const Bytes count = std::min(kStep, before_.size - done_);
  GODWIT_CHECK(ends_.target->options().reserve->take(SpaceUse::objects, count));
  if (count > 0) GODWIT_CHECK(staged_->file->copy_from(*source_, done_, count));
  done_ += count;
  if (done_ < before_.size) return false;
  GODWIT_TRY(const bool appended, was_appended_to());
  if (appended) to_compare_ = before_.size;
  return to_compare_ == 0;
}

Result<bool> FileCopy::was_appended_to() const {
  GODWIT_TRY(const FileStat now, source_->stat());
  if (now.size == before_.size && now.modified == before_.modified) return false;
  std::string copied(beginning_.size(), '\0');
  GODWIT_CHECK(staged_->file->read_at(0, std::as_writable_bytes(std::span(copied))));
  if (now.size > before_.size && copied == beginning_) return true;
  return changed();
}

/// Checks that a copied range still matches the source file, to tell an append from a rewrite.
Result<void> FileCopy::compare(Bytes offset, Bytes count) const {
  std::array<std::string, 2> buffers = {std::string(kBuffer, '\0'), std::string(kBuffer, '\0')};
  for (const Bytes end = offset + count; offset < end;) {
    const std::size_t want = std::min<Bytes>(kBuffer, end - offset);
    std::array<std::size_t, 2> got = {};
    const std::array<File*, 2> files = {source_.get(), staged_->file.get()};
    for (std::size_t i = 0; i < files.size(); ++i) {
      const MutableByteSpan space = std::as_writable_bytes(std::span(buffers[i])).first(want);
      GODWIT_TRY(got[i], files[i]->read_at(offset, space));
    }
    if (got[0] != want || got[1] != want || buffers[0] != buffers[1]) return changed();
    offset += want;
  }
  return {};
}

Result<PutResult> FileCopy::commit() { return ends_.target->commit(*staged_, ends_.key, options_); }

}  // namespace godwit::file
