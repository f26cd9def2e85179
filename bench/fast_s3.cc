// A minimal S3 server that is fast enough for benchmarks to measure only the client.
//
// Usage: fast_s3 [PORT]. The server is single-threaded, uses epoll, keeps objects in memory and
// checks no signatures. It supports object GET, HEAD, PUT and DELETE with their ETag conditions,
// CopyObject, DeleteObjects, and ListObjectsV2 without a delimiter. A bucket named
// "synthetic-COUNT" lists COUNT generated keys. "GET /?requests" returns the number of earlier
// requests, and "GET /BUCKET?count=PREFIX" the number of objects below a prefix. The server prints
// its port and exits when its standard input closes.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <strings.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/checksum.h"
#include "http/url.h"

namespace {

using godwit::http::uri_decode;

constexpr std::size_t kPage = 1000;
constexpr const char* kDate = "Sat, 21 Nov 2026 00:00:00 GMT";
constexpr const char* kStamp = "2026-11-21T00:00:00.000Z";

struct Object {
  std::string bytes;
  std::string etag;
  std::string metadata;  // HTTP header lines
};
using Bucket = std::map<std::string, Object>;

struct Request {
  std::string_view method;
  std::string bucket;
  std::string key;
  std::string_view query;
  std::string_view head;
  std::string_view body;
};

std::string parameter(std::string_view query, std::string_view name) {
  while (!query.empty()) {
    const std::string_view item = query.substr(0, query.find('&'));
    query.remove_prefix(std::min(query.size(), item.size() + 1));
    const std::size_t equals = item.find('=');
    if (item.substr(0, equals) == name && equals != std::string_view::npos) {
      return uri_decode(item.substr(equals + 1)).value_or("");
    }
  }
  return {};
}

/// Returns the value of the header `name`, or an empty string if the request has no such header.
std::string_view header(std::string_view head, std::string_view name) {
  while (!head.empty()) {
    const std::string_view line = head.substr(0, head.find("\r\n"));
    head.remove_prefix(std::min(head.size(), line.size() + 2));
    const bool is_named = line.size() > name.size() + 1 && line[name.size()] == ':' &&
                          ::strncasecmp(line.data(), name.data(), name.size()) == 0;
    if (is_named) return line.substr(name.size() + 2);
  }
  return {};
}

/// Returns the header lines of a PUT that are stored with the object.
std::string metadata_of(std::string_view head) {
  std::string kept;
  while (!head.empty()) {
    const std::string_view line = head.substr(0, head.find("\r\n"));
    head.remove_prefix(std::min(head.size(), line.size() + 2));
    if (line.starts_with("x-amz-meta-")) kept.append("\r\n").append(line);
  }
  return kept;
}

void head(std::string& out, const char* status, std::size_t length, const std::string& etag,
          const std::string& metadata = {}) {
  out.append("HTTP/1.1 ").append(status).append("\r\nContent-Length: ");
  out.append(std::to_string(length)).append("\r\nLast-Modified: ").append(kDate);
  if (!etag.empty()) out.append("\r\nETag: \"").append(etag).append("\"");
  out.append(metadata).append("\r\n\r\n");
}

void reply(std::string& out, const std::string& body) {
  head(out, "200 OK", body.size(), "");
  out += body;
}

void add_row(std::string& xml, std::string_view key, std::size_t size, std::string_view etag) {
  xml.append("<Contents><Key>").append(key).append("</Key><LastModified>").append(kStamp);
  xml.append("</LastModified><ETag>&quot;").append(etag).append("&quot;</ETag><Size>");
  xml.append(std::to_string(size))
      .append("</Size><StorageClass>STANDARD</StorageClass></Contents>");
}

class Server {
 public:
  void answer(const Request& request, std::string& out) {
    if (request.query == "requests") {
      reply(out, std::to_string(requests_));
      return;
    }
    ++requests_;
    if (!request.key.empty()) {
      answer_for_object(request, out);
    } else if (request.query.starts_with("count=")) {
      const auto [first, end] =
          objects_below(request.bucket, parameter(request.query, "count"), "");
      reply(out, std::to_string(std::distance(first, end)));
    } else if (request.query.starts_with("delete")) {
      remove_all(request, out);
    } else if (request.method == "GET") {
      list(request, out);
    } else {
      reply(out, "");
    }
  }

 private:
  std::pair<Bucket::const_iterator, Bucket::const_iterator> objects_below(
      const std::string& name, const std::string& prefix, const std::string& after) {
    const Bucket& bucket = buckets_[name];
    const std::string first = std::max(prefix, after + '\0');
    return {bucket.lower_bound(first), bucket.lower_bound(std::max(first, prefix + '\xff'))};
  }

  void answer_for_object(const Request& request, std::string& out) {
    Bucket& bucket = buckets_[request.bucket];
    const auto found = bucket.find(request.key);
    const bool exists = found != bucket.end();
    const bool is_read = request.method == "GET" || request.method == "HEAD";
    const std::string_view etag = header(request.head, "if-match");
    if (!exists && (is_read || !etag.empty())) {
      head(out, "404 Not Found", 0, "");
    } else if ((!etag.empty() && !etag.contains(found->second.etag)) ||
               (exists && header(request.head, "if-none-match") == "*")) {
      head(out, "412 Precondition Failed", 0, "");
    } else if (is_read) {
      head(out, "200 OK", found->second.bytes.size(), found->second.etag, found->second.metadata);
      if (request.method == "GET") out += found->second.bytes;
    } else if (request.method == "DELETE") {
      bucket.erase(request.key);
      head(out, "204 No Content", 0, "");
    } else if (const auto source = header(request.head, "x-amz-copy-source"); !source.empty()) {
      copy(request, source, out);
    } else {
      const std::string md5 = godwit::to_hex(godwit::md5(godwit::as_bytes(request.body)));
      bucket[request.key] = {std::string(request.body), md5, metadata_of(request.head)};
      head(out, "200 OK", 0, md5);
    }
  }

  void copy(const Request& request, std::string_view source, std::string& out) {
    const std::string path = uri_decode(source.substr(source.starts_with('/') ? 1 : 0)).value();
    const Bucket& from = buckets_[path.substr(0, path.find('/'))];
    const auto found = from.find(path.substr(path.find('/') + 1));
    if (found == from.end()) {
      head(out, "404 Not Found", 0, "");
      return;
    }
    Object& object = buckets_[request.bucket][request.key] = found->second;
    if (header(request.head, "x-amz-metadata-directive") == "REPLACE")
      object.metadata = metadata_of(request.head);
    reply(out, "<CopyObjectResult><ETag>" + object.etag + "</ETag></CopyObjectResult>");
  }

  void remove_all(const Request& request, std::string& out) {
    constexpr std::string_view kOpen = "<Key>";
    for (std::string_view rest = request.body; rest.contains(kOpen);) {
      rest.remove_prefix(rest.find(kOpen) + kOpen.size());
      buckets_[request.bucket].erase(std::string(rest.substr(0, rest.find('<'))));
    }
    reply(out, "<DeleteResult></DeleteResult>");
  }

  void list(const Request& request, std::string& out) {
    std::string after = parameter(request.query, "continuation-token");
    if (after.empty()) after = parameter(request.query, "start-after");
    const std::string most = parameter(request.query, "max-keys");
    const std::size_t count = most.empty() ? kPage : std::strtoul(most.c_str(), nullptr, 10);
    std::string rows;
    rows.reserve(count * 260);
    const std::string last = request.bucket.starts_with("synthetic-")
                                 ? list_synthetic(request.bucket, after, count, rows)
                                 : list_stored(request, after, count, rows);
    std::string xml = "<?xml version=\"1.0\" encoding=\"UTF-8\"?><ListBucketResult>";
    if (request.query.find("encoding-type=url") != std::string_view::npos) {
      xml += "<EncodingType>url</EncodingType>";
    }
    xml.append("<IsTruncated>").append(last.empty() ? "false" : "true").append("</IsTruncated>");
    if (!last.empty()) {
      xml.append("<NextContinuationToken>").append(last).append("</NextContinuationToken>");
    }
    xml.append(rows).append("</ListBucketResult>");
    reply(out, xml);
  }

  /// Appends generated keys to `rows`, and returns the last key if more remain. Keys are "k" plus
  /// twelve digits, without slashes, because some clients list each directory separately.
  static std::string list_synthetic(const std::string& bucket, const std::string& after,
                                    std::size_t count, std::string& rows) {
    const auto total = std::strtoull(bucket.c_str() + 10, nullptr, 10);
    unsigned long long next = first_after(after, total);
    std::array<char, 40> key{};
    std::array<char, 40> etag{};
    for (; next < total && count > 0; ++next, --count) {
      std::snprintf(key.data(), key.size(), "k%012llu", next);
      std::snprintf(etag.data(), etag.size(), "%032llx", next);
      add_row(rows, key.data(), 1024, etag.data());
    }
    return next < total ? key.data() : "";
  }

  static unsigned long long first_after(const std::string& after, unsigned long long total) {
    if (after < "k") return 0;
    unsigned long long low = 0;
    for (unsigned long long high = total; low < high;) {
      const unsigned long long middle = (low + high) / 2;
      std::array<char, 40> key{};
      std::snprintf(key.data(), key.size(), "k%012llu", middle);
      (key.data() > after ? high : low) = key.data() > after ? middle : middle + 1;
    }
    return low;
  }

  std::string list_stored(const Request& request, const std::string& after, std::size_t count,
                          std::string& rows) {
    auto [at, end] = objects_below(request.bucket, parameter(request.query, "prefix"), after);
    std::string last;
    for (; at != end && count > 0; ++at, --count) {
      add_row(rows, at->first, at->second.bytes.size(), at->second.etag);
      last = at->first;
    }
    return at == end ? "" : last;
  }

  std::unordered_map<std::string, Bucket> buckets_;
  std::size_t requests_ = 0;
};

/// A client connection with its input and output buffers.
struct Peer {
  int fd = -1;
  std::string in;
  std::string out;
  std::size_t sent = 0;
};

std::size_t content_length(std::string_view head_text) {
  for (const char* name : {"Content-Length: ", "content-length: "}) {
    const std::size_t at = head_text.find(name);
    if (at != std::string_view::npos) return std::strtoul(head_text.data() + at + 16, nullptr, 10);
  }
  return 0;
}

Request parse(std::string_view head_text) {
  Request request;
  const std::size_t space = head_text.find(' ');
  request.method = head_text.substr(0, space);
  std::string_view target = head_text.substr(space + 1);
  target = target.substr(0, target.find(' '));
  const std::size_t question = target.find('?');
  if (question != std::string_view::npos) request.query = target.substr(question + 1);
  target = target.substr(1, question - 1);
  const std::size_t slash = std::min(target.find('/'), target.size());
  request.bucket = target.substr(0, slash);
  request.key =
      uri_decode(target.substr(std::min(slash + 1, target.size()))).value_or(std::string());
  return request;
}

/// Responds to every complete request in the input buffer.
void serve(Server& server, Peer& peer) {
  std::size_t done = 0;
  for (;;) {
    const std::string_view rest = std::string_view(peer.in).substr(done);
    const std::size_t end = rest.find("\r\n\r\n");
    if (end == std::string_view::npos) break;
    const std::size_t length = content_length(rest.substr(0, end + 2));
    if (rest.size() < end + 4 + length) break;
    Request request = parse(rest.substr(0, end));
    request.head = rest.substr(0, end);
    request.body = rest.substr(end + 4, length);
    server.answer(request, peer.out);
    done += end + 4 + length;
  }
  peer.in.erase(0, done);
}

/// Performs pending I/O. Returns false if the peer has disconnected.
bool pump(Server& server, Peer& peer) {
  std::array<char, 65536> buffer{};
  for (;;) {
    const ssize_t count = ::read(peer.fd, buffer.data(), buffer.size());
    if (count == 0) return false;
    if (count < 0) break;
    peer.in.append(buffer.data(), static_cast<std::size_t>(count));
    if (static_cast<std::size_t>(count) < buffer.size()) break;
  }
  serve(server, peer);
  while (peer.sent < peer.out.size()) {
    const ssize_t count =
        ::send(peer.fd, peer.out.data() + peer.sent, peer.out.size() - peer.sent, MSG_NOSIGNAL);
    if (count < 0) return errno == EAGAIN;
    peer.sent += static_cast<std::size_t>(count);
  }
  peer.out.clear();
  peer.sent = 0;
  return true;
}

int listen_on(std::uint16_t port) {
  const int listener = ::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  socklen_t size = sizeof address;
  if (::bind(listener, reinterpret_cast<sockaddr*>(&address), size) != 0) return -1;
  ::listen(listener, 1024);
  ::getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size);
  std::printf("%u\n", ntohs(address.sin_port));
  std::fflush(stdout);
  return listener;
}

void accept_all(int listener, int poll, std::unordered_map<int, Peer>& peers) {
  for (;;) {
    const int fd = ::accept4(listener, nullptr, nullptr, SOCK_NONBLOCK);
    if (fd < 0) return;
    const int on = 1;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    peers[fd].fd = fd;
    epoll_event event{};
    event.events = EPOLLIN | EPOLLOUT | EPOLLET;
    event.data.fd = fd;
    ::epoll_ctl(poll, EPOLL_CTL_ADD, fd, &event);
  }
}

void watch(int poll, int fd) {
  epoll_event event{};
  event.events = EPOLLIN;
  event.data.fd = fd;
  ::epoll_ctl(poll, EPOLL_CTL_ADD, fd, &event);
}

}  // namespace

int main(int argc, char** argv) {
  const long port = argc > 1 ? std::strtol(argv[1], nullptr, 10) : 0;
  const int listener = listen_on(static_cast<std::uint16_t>(port));
  if (listener < 0) return 1;
  const int poll = ::epoll_create1(0);
  watch(poll, listener);
  watch(poll, STDIN_FILENO);
  Server server;
  std::unordered_map<int, Peer> peers;
  std::array<epoll_event, 256> events{};
  for (;;) {
    const int count = ::epoll_wait(poll, events.data(), static_cast<int>(events.size()), -1);
    for (int i = 0; i < count; ++i) {
      const int fd = events[static_cast<std::size_t>(i)].data.fd;
      if (fd == STDIN_FILENO) return 0;
      if (fd == listener) {
        accept_all(listener, poll, peers);
      } else if (!pump(server, peers[fd])) {
        peers.erase(fd);
        ::close(fd);
      }
    }
  }
}
