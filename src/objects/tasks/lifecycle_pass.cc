#include "objects/tasks/lifecycle_pass.h"

#include <algorithm>
#include <utility>

#include "replica/format/bucket_record.h"
#include "store/errors.h"

namespace godwit::objects {
namespace {

using SubjectKind = LifecycleSubject::Kind;

/// A pass ends after this many failed deletes, which suggest a failure of the whole group.
constexpr std::size_t kMaxPassFailures = 100;

}  // namespace

LifecyclePass::LifecyclePass(Bucket bucket, Uploads& uploads, Options options)
    : bucket_(std::move(bucket)), uploads_(uploads), options_(std::move(options)) {
  S3Result<Lifecycle> parsed = Lifecycle::parse(options_.document);
  if (parsed) {
    lifecycle_ = *std::move(parsed);
    prefixes_ = lifecycle_.prefixes();
  } else {
    result_ = fail(parsed.error().to_error());
  }
}

asio::awaitable<void> LifecyclePass::step() {
  GODWIT_ASSERT(!is_done_);
  Result<void> stepped = co_await confirm_rules();
  if (stepped && !std::exchange(has_begun_, true)) {
    stepped = co_await abort_uploads();
  } else if (stepped) {
    stepped = co_await process_page();
    if (!stepped) is_done_ = true;
  }
  if (!stepped) result_ = std::move(stepped);
  if (prefixes_.empty()) is_done_ = true;
}

/// Ends the pass unless its rules are still the bucket's rules, and this node may execute them.
Task<void> LifecyclePass::confirm_rules() {
  const auto record = co_await bucket_.read_record(replica::bucket_key(options_.name));
  const auto confirm = [&]() -> Result<void> {
    GODWIT_TRY(const auto value, record);
    GODWIT_TRY(Fields fields, value ? decode_fields(*value) : Fields());
    const group::LocalView& node = bucket_.group->local_view();
    if (fields[kLifecycle.field] != options_.document || !node.is_writer()) {
      return fail(Code::cancelled, "the rules or the primary have changed");
    }
    return node.check_complete();
  };
  Result<void> confirmed = confirm();
  if (!confirmed) is_done_ = true;
  co_return confirmed;
}

/// Returns the ID of a rule by which `subject` has expired.
std::optional<std::string> LifecyclePass::due_rule(const LifecycleSubject& subject) const {
  const auto expiration = lifecycle_.expiration_of(subject, options_.day);
  if (!expiration || expiration->time > bucket_.context.world().wall_now()) return std::nullopt;
  return expiration->rule_id;
}

Task<void> LifecyclePass::abort_uploads() {
  const auto aborts = [](const LifecycleRule& rule) { return rule.upload_days.has_value(); };
  if (std::ranges::none_of(lifecycle_.rules, aborts)) co_return Result<void>();
  GODWIT_CO_TRY(const auto open, to_result(co_await Uploads::list(bucket_, bucket_.prefix)));
  for (const UploadId& upload : open) {
    const LifecycleSubject subject{SubjectKind::upload, upload.key.substr(bucket_.prefix.size()),
                                   upload.started};
    const std::optional<std::string> rule = due_rule(subject);
    if (!rule) continue;
    GODWIT_CO_CHECK(co_await confirm_rules());
    const S3Result<void> aborted = co_await uploads_.abort(bucket_, upload);
    if (!aborted && aborted.error().code == kNoSuchUpload) continue;
    GODWIT_CO_CHECK(to_result(aborted));
    options_.observer(subject, upload.id, *rule);
  }
  co_return Result<void>();
}

Task<void> LifecyclePass::process_page() {
  const PageQuery query{.prefix = prefixes_.back(),
                        .after = cursor_.last.object.key,
                        .max_entries = options_.page_size};
  GODWIT_CO_TRY(const auto page, co_await list_versions(bucket_, query, cursor_.last.exact_id));
  std::vector<Candidate> candidates;
  for (const VersionEntry& entry : page.entries) visit(entry, candidates);
  if (!page.is_truncated) {
    end_key(candidates);
    prefixes_.pop_back();
  }
  std::erase_if(candidates, [this](const Candidate& each) { return due_action(each).is_none(); });
  const auto apply_one = [&](std::size_t i) { return try_apply(candidates[i]); };
  co_return co_await window_.for_each(candidates.size(), apply_one);
}

/// Calls `apply`, and records a failure in `result_`. Fails only if the pass must end, or repeat
/// the call.
Task<void> LifecyclePass::try_apply(Candidate& candidate) {
  Result<void> applied = co_await apply(candidate);
  if (applied || window_.is_overload(applied.error())) co_return applied;
  // `status` reports the holes, and any number of them must not end the pass.
  if (applied.error().reason() == Reason::hole) co_return Result<void>();
  result_ = fail(std::move(applied).error().with_context(candidate.subject.key));
  co_return is_done_ || ++failures_ >= kMaxPassFailures ? result_ : Result<void>();
}

/// Advances the cursor to `entry`. The versions of a key arrive from the newest to the oldest.
void LifecyclePass::visit(const VersionEntry& entry, std::vector<Candidate>& candidates) {
  const bool has_successor = entry.object.key == cursor_.last.object.key;
  if (!has_successor) end_key(candidates);
  LifecycleSubject subject{.key = entry.object.key, .since = entry.object.modified};
  subject.storage_class = entry.object.storage_class;
  if (!entry.version.is_marker) subject.size = entry.object.size;
  if (entry.is_latest && !entry.version.is_marker) {
    cursor_.current = entry.version.written;
    candidates.push_back({std::move(subject), entry, cursor_.current});
  } else if (has_successor) {
    subject.kind = SubjectKind::noncurrent;
    subject.since = cursor_.last.object.modified;
    subject.newer_noncurrent = cursor_.noncurrent;
    if (!entry.version.is_marker) ++cursor_.noncurrent;
    candidates.push_back({std::move(subject), entry, cursor_.current});
  }
  cursor_.last = entry;
}

/// Leaves the cursor's key. A marker that is both the latest and the oldest version is alone.
void LifecyclePass::end_key(std::vector<Candidate>& candidates) {
  const VersionEntry oldest = std::exchange(cursor_, KeyCursor()).last;
  if (!oldest.is_latest || !oldest.version.is_marker) return;
  const LifecycleSubject subject{SubjectKind::lone_marker, oldest.object.key,
                                 oldest.object.modified};
  candidates.push_back({subject, oldest, std::nullopt});
}

/// Predicts the primary's refusal, so that a locked version costs no store request in each pass.
bool LifecyclePass::is_locked(const Candidate& candidate) const {
  const ObjectLock lock = replica::Label::parse(candidate.entry.object.label).lock;
  return !replica::check_removable(lock, {}, bucket_.context.world().wall_now());
}

LifecyclePass::Action LifecyclePass::due_action(const Candidate& candidate) const {
  const LifecycleSubject& subject = candidate.subject;
  std::optional<std::string> rule = due_rule(subject);
  if (rule && (subject.kind == SubjectKind::current || !is_locked(candidate)))
    return {std::move(rule)};
  if (!subject.size) return {};
  const WallTime now = bucket_.context.world().wall_now();
  return {.storage_class = lifecycle_.class_due(subject, now, options_.day)};
}

/// Changes a candidate, unless its key has changed since the listing or its tags do not match.
Task<void> LifecyclePass::apply(Candidate& candidate) {
  LifecycleSubject& subject = candidate.subject;
  const bool is_current = subject.kind == SubjectKind::current;
  const Context context = bucket_.operation_context(subject.size.value_or(0));
  Object object{bucket_, bucket_.prefix + subject.key};
  Result<group::ReadResult> read = co_await object.head(context);
  if (!read && !replica::is_not_found(read)) co_return std::unexpected(read.error());
  if (read.has_value() != candidate.current.has_value()) co_return Result<void>();
  const WriteParams options{.expected = read ? Expected{read->version} : Expected()};
  if (is_current) {
    subject.since = read->object.info.modified;
    subject.size = read->object.info.size;
  } else {
    // A client that deletes the current version may have made the candidate current again.
    if (read && version_of(*read).written != candidate.current) co_return Result<void>();
    object.version_id = candidate.entry.exact_id;
  }
  const Action with_any_tags = due_action(candidate);
  subject.tags.emplace();
  if (subject.size && due_action(candidate) != with_any_tags) {  // a rule with tags may apply
    if (!is_current) read = co_await object.head(context);
    if (replica::is_not_found(read)) co_return Result<void>();
    if (!read) co_return std::unexpected(read.error());
    GODWIT_CO_TRY(subject.tags, co_await tags_of(object, *read));
  }
  co_return co_await execute(context, candidate, object, options);
}

Task<void> LifecyclePass::execute(const Context& context, const Candidate& candidate,
                                  const Object& object, const WriteParams& options) {
  const Action action = due_action(candidate);
  if (action.is_none()) co_return Result<void>();
  GODWIT_CO_CHECK(co_await confirm_rules());
  if (!action.expiring_rule) {
    const replica::SetClass change{object.version_id, action.storage_class};
    const Result<Receipt> moved = co_await bucket_.apply(context, object.key, change, options);
    if (moved) context.world().mark("a lifecycle rule changes the class of a version");
    const bool is_outdated =
        replica::is_not_found(moved) || (!moved && is_unmet_condition(moved.error()));
    co_return moved || is_outdated ? Result<void>() : fail(moved.error());
  }
  const S3Result<Receipt> removed = co_await object.remove(context, options);
  if (removed) {
    options_.observer(candidate.subject, candidate.entry.version.id, *action.expiring_rule);
  } else if (removed.error().code != kPreconditionFailed && removed.error().code != kAccessDenied) {
    co_return fail(removed.error().to_error());
  }
  co_return Result<void>();
}

}  // namespace godwit::objects
