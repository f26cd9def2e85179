#pragma once

#include <map>

#include "replica/sequencer.h"

namespace godwit::log {

/// Gives the objects of other programs their checksums, at no further read.
///
/// An import only lists or HEADs an object. The primary computes the checksums while a target
/// copies the whole body, and later adds them to the rows. A crash in between leaves a row without
/// them. Thread safety: engine executor only.
class LearnedChecksums {
 public:
  /// `sequencer` must outlive this object.
  explicit LearnedChecksums(Sequencer& sequencer) : sequencer_(sequencer) {}

  /// Returns `source`, the whole body `content` of `key`, and remembers its checksums at its end.
  /// The result must not outlive this object.
  [[nodiscard]] std::unique_ptr<Body> observe(const std::string& key, const format::Body& content,
                                              std::unique_ptr<Body> source);
  /// Commits the remembered checksums of the bodies that are still current.
  /// Errors: those of Sequencer::write.
  [[nodiscard]] Task<void> commit(const Context& context);

 private:
  class HashedBody;
  struct Learned {
    std::string id;
    std::string checksums;
  };

  Sequencer& sequencer_;
  std::map<std::string, Learned> learned_;  ///< by key
};

}  // namespace godwit::log
