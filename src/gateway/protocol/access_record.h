#pragma once

#include <boost/describe/class.hpp>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "godwit/histogram.h"
#include "godwit/units.h"

namespace godwit::gateway {

/// What DeleteObjects has done with one of its keys.
struct DeleteOutcome {
  std::string key;
  std::string version_id = {};  ///< as the client has named it
  std::string error = {};       ///< the S3 error code
  unsigned status = 0;          ///< of `error`
};
BOOST_DESCRIBE_STRUCT(DeleteOutcome, (), (key, version_id, error, status))

/// One request, as the access log and the metrics describe it. Unknown fields are empty.
struct AccessRecord {
  WallTime time{};  ///< when the request began
  std::string request_id;
  std::string address;
  std::string key = {};        ///< the verified access key ID, or "(anonymous)"
  std::string person = {};     ///< the holder of a login or of temporary credentials
  std::string operation = {};  ///< such as "GetObject"
  std::string bucket = {};
  std::string object = {};
  std::string source = {};  ///< "BUCKET/KEY" of a copy
  std::vector<DeleteOutcome> deletions = {};
  unsigned status = 0;       ///< for a response that failed midway, the error's status
  std::string error = {};    ///< the S3 error code
  Bytes bytes_received = 0;  ///< of the body, like `bytes_sent`
  Bytes bytes_sent = 0;
  Duration duration{};
};

/// Totals of the requests since the start.
struct RequestMetrics {
  struct Traffic {
    Bytes received = 0;
    Bytes sent = 0;
  };
  /// By operation, bucket and status. A bucket that does not exist counts as "", so that clients
  /// cannot create series at will.
  std::map<std::tuple<std::string, std::string, unsigned>, std::uint64_t> requests;
  std::map<std::string, Traffic> traffic;              ///< by bucket
  std::map<std::string, DurationHistogram> durations;  ///< by operation
  std::map<std::string, DurationHistogram> stages;     ///< by StageKind
  /// Deletes by lifecycle rules, by bucket and kind.
  std::map<std::pair<std::string, std::string>, std::uint64_t> expired;
  struct Events {
    std::uint64_t waiting = 0;
    std::uint64_t dropped = 0;
  };
  std::map<std::string, Events> events;  ///< by webhook
};

}  // namespace godwit::gateway
