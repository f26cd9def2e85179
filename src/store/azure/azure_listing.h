#pragma once

#include <deque>
#include <memory>
#include <string>

#include "store/azure/azure_client.h"

namespace godwit::azure {

/// Remembers where recent pages began. Azure continues a listing only from an opaque marker, so a
/// caller that pages with `start_after` would otherwise reread all earlier pages each time.
class PageMarkers {
 public:
  /// Records that `marker` has returned a page of the listing `scope` that starts with `name`.
  void add(const std::string& scope, const std::string& name, const std::string& marker);
  /// Returns a marker that skips no name after `name`, or "" for the start of the listing.
  [[nodiscard]] std::string find(const std::string& scope, const std::string& name) const;

 private:
  struct Page {
    std::string scope;
    std::string first_name;
    std::string marker;
  };
  std::deque<Page> pages_;  ///< oldest first
};

/// Lists the blobs whose names start with `root`, and removes `root` from their keys. Errors from
/// the listing have the location `where`. `client` and `markers` must outlive the listing.
[[nodiscard]] std::unique_ptr<Listing> make_listing(Client& client, PageMarkers& markers,
                                                    std::string root, ListOptions options,
                                                    Where where);

}  // namespace godwit::azure
