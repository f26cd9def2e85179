#include "http/listener.h"

#include <gtest/gtest.h>

namespace godwit::http {
namespace {

constexpr const char* kForwardedFor = "X-Forwarded-For";
constexpr const char* kForwardedProto = "X-Forwarded-Proto";

/// Returns the origin as "SCHEME ADDRESS".
std::string origin_at(const Listener& listener, const std::string& peer,
                      const std::vector<Headers::Field>& fields = {}) {
  RequestHead head{.peer = peer};
  for (const auto& [name, value] : fields) head.headers.add(name, value);
  listener.identify_client(head);
  if (head.is_peer_a_proxy) {
    EXPECT_EQ(head.peer, peer);
  }
  return (head.is_secure ? "https " : "http ") + (head.is_peer_a_proxy ? "" : head.peer);
}

bool range_has(std::string_view range, std::string_view address) {
  return IpRange::parse(range).value().contains(IpRange::parse_address(address).value());
}

TEST(IpRange, a_range_contains_the_addresses_of_its_family_and_prefix) {
  EXPECT_TRUE(range_has("192.0.2.128/25", "192.0.2.255"));
  EXPECT_FALSE(range_has("192.0.2.128/25", "192.0.2.127"));
  EXPECT_FALSE(range_has("192.0.2.1", "192.0.2.0"));
  EXPECT_TRUE(range_has("192.0.2.0/24", "::ffff:192.0.2.1"));
  EXPECT_TRUE(range_has("fe80::/10", "FE80::1%eth0"));
  EXPECT_TRUE(range_has("0.0.0.0/0", "203.0.113.1"));
  EXPECT_FALSE(range_has("0.0.0.0/0", "::1"));
  EXPECT_FALSE(range_has("::/0", "203.0.113.1"));
  for (const char* const text : {"", "1", "abcd", "1.2.3", "1.2.3.4/33", "::/129", "1.2.3.4/"}) {
    EXPECT_FALSE(IpRange::parse(text)) << text;
  }
}

TEST(Listener, the_headers_of_an_untrusted_peer_only_remove_trust) {
  const Listener plain;
  const Listener tls{.has_tls = true};
  EXPECT_EQ(origin_at(plain, "10.0.0.1"), "http 10.0.0.1");
  EXPECT_EQ(origin_at(tls, "10.0.0.1"), "https 10.0.0.1");
  EXPECT_EQ(origin_at(plain, "10.0.0.1", {{kForwardedProto, "https"}}), "http ");
  EXPECT_EQ(origin_at(tls, "10.0.0.1", {{kForwardedProto, "http"}}), "http ");
  EXPECT_EQ(origin_at(tls, "10.0.0.1", {{kForwardedFor, "192.0.2.1"}}), "https ");
  EXPECT_EQ(origin_at(plain, "10.0.0.1", {{"Forwarded", "for=192.0.2.1"}}), "http ");
}

TEST(Listener, the_client_is_the_last_hop_that_is_not_a_trusted_proxy) {
  const Listener listener{.has_tls = true, .trusted_proxies = {*IpRange::parse("10.0.0.0/24")}};
  const auto through_proxy = [&](const std::vector<Headers::Field>& fields) {
    return origin_at(listener, "10.0.0.1", fields);
  };
  EXPECT_EQ(through_proxy({{kForwardedFor, "192.0.2.1"}, {kForwardedProto, "https"}}),
            "https 192.0.2.1");
  EXPECT_EQ(through_proxy({{kForwardedFor, "198.51.100.1, 192.0.2.1, 10.0.0.2"}}),
            "http 192.0.2.1");
  EXPECT_EQ(through_proxy({{kForwardedFor, "198.51.100.1"}, {kForwardedFor, "192.0.2.1"}}),
            "http 192.0.2.1");
  EXPECT_EQ(through_proxy({{kForwardedProto, "https"}, {kForwardedProto, "http"}}), "http ");
  EXPECT_EQ(through_proxy({{kForwardedFor, "192.0.2.1:5000, 10.0.0.2:80"}}), "http 192.0.2.1");
  EXPECT_EQ(through_proxy({{kForwardedFor, "[2001:db8::1]:5000"}}), "http 2001:db8::1");
  EXPECT_EQ(through_proxy({{kForwardedFor, "unknown"}}), "http ");
  EXPECT_EQ(through_proxy({}), "http ");
}

}  // namespace
}  // namespace godwit::http
