#include "sim/swarm/story.h"

#include <fmt/format.h>

#include <utility>

#include "sim/swarm/operation.h"

namespace godwit::swarm {
namespace {

class NodeLog final : public LogSink {
 public:
  NodeLog(Story& story, std::string node) : story_(story), node_(std::move(node)) {}

  [[nodiscard]] bool wants(LogLevel level) const override {
    return story_.tells_everything() && level != LogLevel::debug;
  }
  void write(LogLevel level, std::string_view message,
             std::initializer_list<LogField> fields) override {
    if (!wants(level)) return;
    std::string line = fmt::format("{} logs: {}", node_, message);
    for (const LogField& field : fields) line += fmt::format(" {}={}", field.name, field.value);
    story_.add(line);
  }

 private:
  Story& story_;
  const std::string node_;
};

}  // namespace

void Story::add(const std::string& event) {
  text_ += fmt::format("\n    {:>7}  {}", seconds_of(world_.mono_now().time_since_epoch()), event);
}

LogSink& Story::log_of(const std::string& node) {
  std::unique_ptr<LogSink>& log = logs_[node];
  if (!log) log = std::make_unique<NodeLog>(*this, node);
  return *log;
}

}  // namespace godwit::swarm
