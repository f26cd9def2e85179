#pragma once

#include <fmt/format.h>
#include <cmath>
#include <limits>
#include <string>
#include <vector>

#include "base/public_enums.h"
#include "godwit/histogram.h"

// Formats metrics in the Prometheus text format.
namespace godwit::prometheus {

/// Formats a Prometheus label as `name="value"`, escaping the value.
[[nodiscard]] std::string label(std::string_view name, std::string_view value);
/// Formats `value` with the fewest characters that preserve it, such as "0.25" or "1e+06".
[[nodiscard]] std::string number(double value);

[[nodiscard]] inline double seconds(Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

enum class Kind : std::uint8_t { gauge, counter, histogram };
BOOST_DESCRIBE_ENUM(Kind, gauge, counter, histogram)

/// Marks an unknown value. A series with this value is omitted from the response.
inline constexpr double kUnknown = std::numeric_limits<double>::quiet_NaN();

/// A metric that has one series per `Subject`: a group, a target or a cluster.
template <class Subject>
struct Metric {
  std::string name;
  Kind kind = Kind::gauge;
  const char* help = "";
  double (*value)(const Subject&) = nullptr;
};
/// A list of groups, targets or clusters, each with its Prometheus labels.
template <class Subject>
using Labeled = std::vector<std::pair<std::string, const Subject*>>;

/// Builds the response text, one metric at a time.
class MetricsWriter {
 public:
  /// Starts a metric. The series that are written next belong to it.
  void begin(const std::string& name, Kind kind, const char* help) {
    name_ = name;
    text_ += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name, help, enum_name(kind));
  }
  void value(const std::string& labels, double value) {
    if (!std::isnan(value)) line("", labels, value);
  }
  /// Writes all series of a histogram. `labels` must not be empty.
  void value(const std::string& labels, const DurationHistogram& histogram) {
    std::uint64_t cumulative = 0;
    for (std::size_t i = 0; i < histogram.kBounds.size(); ++i) {
      cumulative += histogram.counts()[i];
      const std::string bound = number(seconds(histogram.kBounds[i]));
      line("_bucket", fmt::format("{},le=\"{}\"", labels, bound), double(cumulative));
    }
    line("_bucket", labels + ",le=\"+Inf\"", double(histogram.count()));
    line("_sum", labels, seconds(histogram.sum()));
    line("_count", labels, double(histogram.count()));
  }
  /// Writes one series per enumerator: 1 for `current`, 0 for the rest.
  template <class E>
  void states(const std::string& labels, E current) {
    for_each_name<E>([&](std::string_view name, E state) {
      value(fmt::format("{},state=\"{}\"", labels, name), state == current ? 1 : 0);
    });
  }
  /// Writes a metric with all its series.
  template <class Subject>
  void add(const Metric<Subject>& metric, const Labeled<Subject>& subjects) {
    begin(metric.name, metric.kind, metric.help);
    for (const auto& [labels, subject] : subjects) value(labels, metric.value(*subject));
  }
  [[nodiscard]] std::string take() { return std::move(text_); }

 private:
  void line(const char* suffix, const std::string& labels, double value) {
    text_ += labels.empty() ? fmt::format("{}{} {}\n", name_, suffix, number(value))
                            : fmt::format("{}{}{{{}}} {}\n", name_, suffix, labels, number(value));
  }

  std::string name_;
  std::string text_;
};

}  // namespace godwit::prometheus
