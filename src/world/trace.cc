#include "world/trace.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/integer.h"

namespace godwit {
namespace {

bool is_similar(const Stage& a, const Stage& b) {
  return a.kind == b.kind && a.store == b.store && a.operation == b.operation;
}

void add_calls(Stage& total, const Stage& more) {
  total.duration += more.duration;
  total.calls += more.calls;
  total.unfinished += more.unfinished;
  if (more.error) total.error = more.error;
}

/// Returns true if the time of `inner` can be a part of the time of `outer`.
bool may_enclose(const Stage& outer, const Stage& inner) {
  using enum StageKind;
  if (outer.kind == commit) return inner.kind == target || inner.kind == catalog;
  if (outer.kind == target) return inner.kind == store && inner.store == outer.store;
  return (outer.kind == store || outer.kind == forward) && inner.kind == client;
}

std::optional<std::uint64_t> parse_lower_hex(std::string_view digits) {
  if (digits.find_first_not_of("0123456789abcdef") != std::string_view::npos) return std::nullopt;
  return parse_integer<std::uint64_t>(digits, 16);
}

}  // namespace

std::optional<SpanContext> SpanContext::parse(std::string_view traceparent) {
  // The format is VERSION-TRACE-SPAN-FLAGS. Later versions may append fields.
  constexpr std::size_t kSize = 2 + 1 + 32 + 1 + 16 + 1 + 2;
  const std::string_view text = traceparent;
  if (text.size() < kSize || text[2] != '-' || text[35] != '-' || text[52] != '-')
    return std::nullopt;
  const auto version = parse_lower_hex(text.substr(0, 2));
  const auto high = parse_lower_hex(text.substr(3, 16));
  const auto low = parse_lower_hex(text.substr(19, 16));
  const auto span = parse_lower_hex(text.substr(36, 16));
  const auto flags = parse_lower_hex(text.substr(53, 2));
  if (!version || !high || !low || !span || !flags) return std::nullopt;
  if (*version == 0xff || (*high | *low) == 0 || *span == 0) return std::nullopt;
  if (text.size() > kSize && (*version == 0 || text[kSize] != '-')) return std::nullopt;
  return SpanContext{*high, *low, *span, (*flags & 1U) != 0};
}

std::string SpanContext::trace_id() const {
  return fmt::format("{:016x}{:016x}", trace_high, trace_low);
}

std::string SpanContext::span_id() const { return fmt::format("{:016x}", span); }

std::string SpanContext::traceparent() const {
  return fmt::format("00-{}-{}-{}", trace_id(), span_id(), is_sampled ? "01" : "00");
}

void Trace::add(Stage stage, MonoTime began) {
  GODWIT_ASSERT(is_collecting());
  stage.start = began - *arrival_;
  std::ignore = stage_for(std::move(stage));  // a full trace omits the stage
}

Stage* Trace::stage_for(Stage call) {
  const bool is_piece = call.kind == StageKind::client || call.operation == kReadBody;
  if (is_piece || stages_.size() >= kMaxSeparateStages) {
    const auto last = std::find_if(stages_.rbegin(), stages_.rend(),
                                   [&call](const Stage& each) { return is_similar(each, call); });
    if (last != stages_.rend()) {
      add_calls(*last, call);
      return &*last;
    }
  }
  if (stages_.size() == 2 * kMaxSeparateStages) return nullptr;
  return &stages_.emplace_back(std::move(call));
}

void StageTimer::begin(Trace& trace, StageKind kind, std::string_view store,
                       std::string_view operation) {
  const Duration now = trace.elapsed();
  Stage call{.kind = kind, .start = now, .duration = -now, .unfinished = 1};
  if (!store.empty()) call.store = store;
  if (!operation.empty()) call.operation = operation;
  const Stage* const stage = trace.stage_for(std::move(call));
  if (stage == nullptr) return;
  trace_ = &trace;
  index_ = static_cast<std::size_t>(stage - trace.stages_.data());
}

void StageTimer::finish(std::optional<Code> error) {
  Trace& trace = *std::exchange(trace_, nullptr);
  if (!trace.is_collecting()) return;
  Stage& stage = trace.stages_[index_];
  stage.duration += trace.elapsed();
  --stage.unfinished;
  if (error) stage.error = error;
}

std::vector<Stage> totals_of(std::span<const Stage> stages) {
  std::vector<Stage> totals;
  for (const Stage& stage : stages) {
    const auto total = std::ranges::find_if(totals, std::bind_front(is_similar, std::cref(stage)));
    if (total == totals.end()) {
      totals.push_back(stage);
    } else {
      add_calls(*total, stage);
    }
  }
  return totals;
}

const Stage* main_wait(std::span<const Stage> totals, Duration duration) {
  const Stage* found = nullptr;
  // Each round finds the longest stage within the previous one.
  for (Duration least = duration / 4;; least = found->duration / 2) {
    const Stage* longest = nullptr;
    for (const Stage& stage : totals) {
      if (found != nullptr && !may_enclose(*found, stage)) continue;
      if (stage.duration > (longest == nullptr ? least : longest->duration)) longest = &stage;
    }
    if (longest == nullptr) return found;
    found = longest;
  }
}

std::string to_string(const Stage& stage) {
  std::string text(enum_name(stage.kind));
  for (const std::string* const word : {&stage.store, &stage.operation}) {
    if (!word->empty()) text += " " + *word;
  }
  return text;
}

}  // namespace godwit
