#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "godwit/log.h"
#include "sim/swarm/exemptions.h"
#include "world/world.h"

namespace godwit::swarm {

enum class Detail : std::uint8_t {
  faults,      ///< the faults and the operator's actions
  everything,  ///< also every response, and the logs of the nodes
};

/// The events of a run in the order of time, for the reader of a violation, and the exemptions that
/// the run has used.
class Story {
 public:
  Story(World& world, Detail detail) : world_(world), detail_(detail) {}
  Story(Story&&) = delete;

  void add(const std::string& event);
  [[nodiscard]] bool tells_everything() const { return detail_ == Detail::everything; }
  /// Returns the log of a node, which is valid for the lifetime of this object.
  [[nodiscard]] LogSink& log_of(const std::string& node);
  /// Returns the events. Each begins with a line break.
  [[nodiscard]] const std::string& text() const { return text_; }
  [[nodiscard]] Exemptions& exemptions() { return exemptions_; }

 private:
  World& world_;
  const Detail detail_;
  std::string text_;
  Exemptions exemptions_;
  std::map<std::string, std::unique_ptr<LogSink>> logs_;
};

}  // namespace godwit::swarm
