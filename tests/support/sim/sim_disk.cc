#include "support/sim/sim_disk.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <ranges>
#include <utility>

#include "base/text.h"
#include "support/sim/sim_errors.h"
#include "support/sim/sim_file.h"

namespace godwit {

using sim_storage::disk_full;
using sim_storage::failed;
using sim_storage::Inode;
using sim_storage::InodePtr;
using sim_storage::io_error;
using sim_storage::no_such_file;
using sim_storage::stat_of;

namespace {

constexpr std::size_t kLongestName = 255;
constexpr std::size_t kMaxSymlinkDepth = 40;

/// Inserts the components of `path` at the front of `rest`.
void prepend_components(std::string_view path, std::deque<std::string>& rest) {
  std::vector<std::string_view> names = split(path, '/');
  std::erase(names, std::string_view());
  for (const std::string_view name : std::views::reverse(names)) rest.emplace_front(name);
}

bool lies_below(const std::string& path, const std::string& top) {
  return path.starts_with(top) &&
         (top.ends_with('/') || path.size() == top.size() || path[top.size()] == '/');
}

template <class Entries>
auto find_folded(Entries& entries, const std::string& name) {
  return std::ranges::find_if(
      entries, [&](const auto& entry) { return equals_ignoring_case(entry.first, name); });
}

/// Added to the inode number if a name is looked up in another letter case, as FUSE would report.
constexpr std::uint64_t kOtherCaseInodeOffset = std::uint64_t{1} << 32U;

Bytes bytes_in(const Inode& inode) {
  Bytes sum = inode.live.bytes.size();
  for (const auto& [name, entry] : inode.entries) sum += bytes_in(*entry);
  return sum;
}

}  // namespace

class SimDisk::WithoutLinks final : public Disk {
 public:
  explicit WithoutLinks(SimDisk& disk) : disk_(disk) {}

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    return Refusing(disk_)->open(path, mode);
  }
  Result<std::unique_ptr<File>> open_unnamed(const std::string& directory) override {
    return Refusing(disk_)->open_unnamed(directory);
  }
  Result<void> link(File& file, const std::string& path) override {
    return Refusing(disk_)->link(file, path);
  }
  Result<FileStat> stat(const std::string& path) override { return Refusing(disk_)->stat(path); }
  Result<std::vector<DirectoryEntry>> list(const std::string& directory) override {
    return Refusing(disk_)->list(directory);
  }
  Result<Inspection> inspect(const std::string& directory, std::span<const std::string> names,
                             const std::string& attribute) override {
    return Refusing(disk_)->inspect(directory, names, attribute);
  }
  Result<void> make_directory(const std::string& path, Access access) override {
    return Refusing(disk_)->make_directory(path, access);
  }
  Result<void> rename(const std::string& from, const std::string& to,
                      OnExisting on_existing) override {
    return Refusing(disk_)->rename(from, to, on_existing);
  }
  Result<void> remove_file(const std::string& path) override {
    return Refusing(disk_)->remove_file(path);
  }
  Result<void> remove_directory(const std::string& path) override {
    return Refusing(disk_)->remove_directory(path);
  }
  Result<void> sync_directory(const std::string& directory) override {
    return Refusing(disk_)->sync_directory(directory);
  }
  Result<void> sync_all(const std::string& path) override {
    return Refusing(disk_)->sync_all(path);
  }
  Result<FileSystem> file_system(const std::string& path) override {
    return Refusing(disk_)->file_system(path);
  }
  bool read_cached(const std::string& path, const FileStat& known, Bytes offset,
                   MutableByteSpan into) override {
    return Refusing(disk_)->read_cached(path, known, offset, into);
  }
  Result<std::shared_ptr<void>> lock(const std::string& path) override {
    return Refusing(disk_)->lock(path);
  }

 private:
  /// Makes the disk refuse symbolic links for the duration of one call.
  class Refusing {
   public:
    explicit Refusing(SimDisk& disk) : disk_(disk) { disk_.links_ = Links::refuse; }
    Refusing(Refusing&&) = delete;
    ~Refusing() { disk_.links_ = Links::follow; }
    SimDisk* operator->() const { return &disk_; }

   private:
    SimDisk& disk_;
  };

  SimDisk& disk_;
};

SimDisk::SimDisk(Random random, std::function<WallTime()> now)
    : without_links_(std::make_unique<WithoutLinks>(*this)),
      random_(std::move(random)),
      now_(std::move(now)),
      root_(make_inode(FileType::directory)) {}

Disk& SimDisk::without_links() { return *without_links_; }

SimDisk::~SimDisk() = default;

InodePtr SimDisk::make_inode(FileType type) {
  auto inode = std::make_shared<Inode>();
  inode->type = type;
  inode->number = ++last_inode_;
  inode->permissions.mode = type == FileType::directory ? 0700 : 0600;
  inode->live.modified = inode->durable.modified = inode->changed = now_();
  return inode;
}

DiskFaults& SimDisk::faults(const std::string& path) { return faults_[path]; }

Duration SimDisk::longest_delay() const {
  Duration longest{};
  for (const auto& [path, faults] : faults_) longest = std::max(longest, faults.longest_delay);
  return longest;
}

void SimDisk::crash(Crash kind, sim_storage::Losses losses) {
  ++generation_;
  down_ = true;
  locks_.clear();
  if (kind == Crash::process) return;
  // Pick at random the fraction of unsynced data that the kernel wrote back before the crash.
  const double survival = 0.1 * static_cast<double>(random_() % 11);
  names_.lose_power(random_, survival);
  root_->lose_power(random_, losses, survival);
  root_->count_links();
}

Result<void> SimDisk::plant_link(const std::string& path, const std::string& leads_to) {
  GODWIT_TRY(const Entry node, find(path, LastLink::keep));
  InodePtr inode = make_inode(FileType::symlink);
  inode->link = leads_to;
  names_.apply({{{node.directory, node.name, std::move(inode)}}, nullptr});
  return {};
}

// Fault injection.

Result<void> SimDisk::begin(const std::string& path) {
  if (undisturbed_ == 0 && on_call_) {
    const Undisturbed others(*this);
    on_call_();
  }
  if (undisturbed_ > 0 || !down_) return {};
  return fail(Error(Code::unavailable, path + ": the process has ended").with(Retry::never));
}

Result<void> SimDisk::begin(const std::string& path, double DiskFaults::* fault,
                            std::string_view what) {
  GODWIT_CHECK(begin(path));
  if (!injects_fault(path, fault)) return {};
  if (fault != &DiskFaults::no_descriptors) return io_error(what, path);
  return fail(Error(Code::unavailable, fmt::format("{} {}: Too many open files", what, path))
                  .with_hint("raise the limit of open files (ulimit -n)"));
}

const DiskFaults& SimDisk::faults_of(const std::string& path) const {
  static const DiskFaults none;
  const DiskFaults* nearest = &none;
  std::size_t longest = 0;
  for (const auto& [top, faults] : faults_) {
    if (top.size() < longest || !lies_below(path, top)) continue;
    longest = top.size();
    nearest = &faults;
  }
  return *nearest;
}

bool SimDisk::injects_fault(const std::string& path, double DiskFaults::* fault) {
  const double share = faults_of(path).*fault;
  return undisturbed_ == 0 && share > 0 && sim_storage::strikes(random_, share);
}

bool SimDisk::has_space(const std::string& path, Bytes more) const {
  for (const auto& [top, faults] : faults_) {
    if (undisturbed_ > 0 || !lies_below(path, top)) continue;
    if (faults.capacity == std::numeric_limits<Bytes>::max()) continue;
    const Result<Entry> node = find(top, LastLink::follow);
    if (node && node->inode && bytes_in(*node->inode) + more > faults.capacity) return false;
  }
  return true;
}

// Path resolution.

Result<SimDisk::Entry> SimDisk::find(const std::string& path, LastLink last) const {
  std::deque<std::string> rest;
  prepend_components(path, rest);
  std::vector<InodePtr> above = {root_};
  std::size_t links = 0;
  Entry node{root_, "", root_};
  while (!rest.empty()) {
    if (node.inode == nullptr || node.inode->type != FileType::directory) return no_such_file(path);
    const std::string name = std::move(rest.front());
    rest.pop_front();
    if (name.size() > kLongestName) {
      return failed(Code::invalid_argument, "find", path, "File name too long");
    }
    if (name == ".") continue;
    if (name == "..") {
      if (above.size() > 1) above.pop_back();
      node = {above.back(), "", above.back()};
      continue;
    }
    const auto entry =
        folds_case_ ? find_folded(above.back()->entries, name) : above.back()->entries.find(name);
    const bool exists = entry != above.back()->entries.end();
    node = {above.back(), exists ? entry->first : name, exists ? entry->second : nullptr};
    if (!exists) continue;
    const bool keep = rest.empty() && last == LastLink::keep;
    if (node.inode->type == FileType::symlink && !keep) {
      if (links_ == Links::refuse || ++links > kMaxSymlinkDepth) {
        return failed(Code::not_found, "find", path, "Too many levels of symbolic links");
      }
      if (node.inode->link.starts_with('/')) above = {root_};
      prepend_components(node.inode->link, rest);
      node = {above.back(), "", above.back()};
      continue;
    }
    if (node.inode->type == FileType::directory) above.push_back(node.inode);
  }
  return node;
}

Result<InodePtr> SimDisk::existing(const std::string& path, LastLink last) const {
  GODWIT_TRY(const Entry node, find(path, last));
  if (!node.inode) return no_such_file(path);
  return node.inode;
}

Result<InodePtr> SimDisk::directory_at(const std::string& path) const {
  GODWIT_TRY(InodePtr inode, existing(path, LastLink::follow));
  if (inode->type != FileType::directory) return no_such_file(path);
  return inode;
}

// The file system operations of the `Disk` interface.

Result<std::unique_ptr<File>> SimDisk::open(const std::string& path, OpenMode mode) {
  GODWIT_CHECK(begin(path, &DiskFaults::no_descriptors, "open"));
  // O_EXCL does not follow a link.
  const bool makes = mode == OpenMode::write_new || mode == OpenMode::write_private;
  GODWIT_TRY(Entry node, find(path, makes ? LastLink::keep : LastLink::follow));
  if (makes && node.inode) return failed(Code::precondition_failed, "open", path, "File exists");
  if (makes) {
    if (injects_fault(path, &DiskFaults::no_space)) return disk_full(path);
    node.inode = make_inode(FileType::regular);
    names_.apply({{{node.directory, node.name, node.inode}}, nullptr});
  }
  if (!node.inode) return no_such_file(path);
  if (mode == OpenMode::write_existing && node.inode->type == FileType::directory) {
    return failed(Code::precondition_failed, "open", path, "Is a directory");
  }
  return std::make_unique<SimFile>(*this, node.inode, path, mode);
}

Result<std::unique_ptr<File>> SimDisk::open_unnamed(const std::string& directory) {
  GODWIT_CHECK(begin(directory, &DiskFaults::no_descriptors, "open a file in"));
  GODWIT_CHECK(directory_at(directory));
  if (faults_of(directory).no_unnamed) {
    return failed(Code::unsupported, "open a file in", directory, "Operation not supported");
  }
  if (injects_fault(directory, &DiskFaults::no_space)) return disk_full(directory);
  InodePtr inode = make_inode(FileType::regular);
  std::erase_if(unnamed_, [](const auto& each) { return each.expired(); });
  unnamed_.push_back(inode);
  return std::make_unique<SimFile>(*this, std::move(inode), directory + "/(unnamed)",
                                   OpenMode::write_new);
}

Result<void> SimDisk::link(File& file, const std::string& path) {
  GODWIT_CHECK(begin(path));
  GODWIT_TRY(const Entry node, find(path, LastLink::keep));
  if (node.inode) return failed(Code::precondition_failed, "link", path, "File exists");
  if (injects_fault(path, &DiskFaults::no_space)) return disk_full(path);
  const InodePtr inode = dynamic_cast<SimFile&>(file).inode();
  std::erase_if(unnamed_, [&inode](const auto& each) { return each.lock() == inode; });
  inode->changed = now_();
  names_.apply({{{node.directory, node.name, inode}}, nullptr});
  return {};
}

Result<FileStat> SimDisk::stat(const std::string& path) {
  GODWIT_CHECK(begin(path));
  const LastLink last = links_ == Links::follow ? LastLink::follow : LastLink::keep;
  GODWIT_TRY(const Entry node, find(path, last));
  if (!node.inode) return no_such_file(path);
  FileStat found = stat_of(*node.inode);
  // Imitate a case-insensitive FUSE mount, where each spelling of a name has its own inode number.
  const std::string requested = path.substr(0, path.find_last_not_of('/') + 1);
  if (folds_case_ && !requested.ends_with(node.name)) found.inode += kOtherCaseInodeOffset;
  return found;
}

Result<std::vector<DirectoryEntry>> SimDisk::list(const std::string& directory) {
  GODWIT_CHECK(begin(directory, &DiskFaults::no_descriptors, "list"));
  if (injects_fault(directory, &DiskFaults::list_error)) return io_error("list", directory);
  GODWIT_TRY(const InodePtr inode, directory_at(directory));
  std::vector<DirectoryEntry> entries;
  for (const auto& [name, entry] : inode->entries) entries.push_back({name, entry->type});
  for (std::size_t left = entries.size(); left > 1; --left) {
    std::swap(entries[left - 1], entries[random_() % left]);
  }
  return entries;
}

Result<Inspection> SimDisk::inspect(const std::string& directory,
                                    std::span<const std::string> names,
                                    const std::string& attribute) {
  GODWIT_CHECK(begin(directory, &DiskFaults::no_descriptors, "inspect"));
  GODWIT_TRY(const InodePtr inode, directory_at(directory));
  Inspection found{.directory = stat_of(*inode), .entries = {}};
  const auto facts_of = [&](const std::string& name) -> Result<FileFacts> {
    const std::string path = directory + "/" + name;
    GODWIT_TRY(const FileStat seen, stat(path));
    FileFacts facts{.stat = seen, .attribute = {}};
    if (seen.type != FileType::regular) return facts;
    if (injects_fault(path, &DiskFaults::attribute_error))
      return io_error("read attribute of", path);
    GODWIT_TRY(const InodePtr file, existing(path, LastLink::follow));
    if (!faults_of(path).attributes) return facts;
    const auto kept = file->live.attributes.find(attribute);
    if (kept != file->live.attributes.end()) facts.attribute = kept->second;
    return facts;
  };
  for (const std::string& name : names) found.entries.push_back(facts_of(name));
  return found;
}

Result<void> SimDisk::make_directory(const std::string& path, Access access) {
  GODWIT_CHECK(begin(path));
  Result<Entry> found = find(path, LastLink::follow);
  const std::size_t slash = path.find_last_of('/');
  if (!found && found.error().code() == Code::not_found && slash != 0) {
    GODWIT_CHECK(make_directory(path.substr(0, slash), Access::shared));
    found = find(path, LastLink::follow);
  }
  if (!found && found.error().code() == Code::not_found) {
    return failed(Code::precondition_failed, "make directory", path, "File exists");
  }
  GODWIT_TRY(const Entry node, std::move(found));
  if (node.inode && node.inode->type == FileType::directory) return {};
  if (node.inode) {
    return failed(Code::precondition_failed, "make directory", path, "File exists");
  }
  if (injects_fault(path, &DiskFaults::no_space)) return disk_full(path);
  InodePtr made = make_inode(FileType::directory);
  made->permissions.mode = access == Access::shared ? 0755 : 0700;
  names_.apply({{{node.directory, node.name, std::move(made)}}, nullptr});
  return {};
}

Result<void> SimDisk::check_rename(const Entry& from, const Entry& to, OnExisting on_existing,
                                   const std::string& name) const {
  if (!from.inode || from.name.empty() || to.name.empty()) return no_such_file(name);
  if (!to.inode) return {};
  const auto refused = [&](Code code, std::string_view why) {
    return failed(code, "rename to", name, why);
  };
  if (on_existing == OnExisting::fail) return refused(Code::precondition_failed, "File exists");
  const bool to_directory = to.inode->type == FileType::directory;
  if (from.inode->type != FileType::directory) {
    if (to_directory) return refused(Code::precondition_failed, "Is a directory");
    return {};
  }
  if (!to_directory) return refused(Code::not_found, "Not a directory");
  if (!to.inode->entries.empty()) {
    return refused(Code::precondition_failed, "Directory not empty");
  }
  return {};
}

Result<void> SimDisk::rename(const std::string& from, const std::string& to,
                             OnExisting on_existing) {
  GODWIT_CHECK(begin(to));
  if (lies_below(to, from) && to != from) {
    return failed(Code::invalid_argument, "rename to", to, "the target is inside the source");
  }
  GODWIT_TRY(const Entry source, find(from, LastLink::keep));
  GODWIT_TRY(const Entry target, find(to, LastLink::keep));
  GODWIT_CHECK(check_rename(source, target, on_existing, to));
  if (source.inode == target.inode) return {};
  if (injects_fault(to, &DiskFaults::no_space)) return disk_full(to);
  source.inode->changed = now_();
  const bool replaces_directory = target.inode && target.inode->type == FileType::directory;
  names_.apply(
      {{{source.directory, source.name, nullptr}, {target.directory, target.name, source.inode}},
       replaces_directory ? target.inode : nullptr});
  return {};
}

Result<void> SimDisk::remove_file(const std::string& path) {
  GODWIT_CHECK(begin(path));
  GODWIT_TRY(const Entry node, find(path, LastLink::keep));
  if (!node.inode) return no_such_file(path);
  if (node.inode->type == FileType::directory) {
    return failed(Code::precondition_failed, "remove", path, "Is a directory");
  }
  names_.apply({{{node.directory, node.name, nullptr}}, nullptr});
  return {};
}

Result<void> SimDisk::remove_directory(const std::string& path) {
  GODWIT_CHECK(begin(path));
  GODWIT_TRY(const Entry node, find(path, LastLink::keep));
  if (!node.inode || node.inode->type != FileType::directory || node.name.empty()) {
    return no_such_file(path);
  }
  if (!node.inode->entries.empty()) {
    return failed(Code::precondition_failed, "remove", path, "Directory not empty");
  }
  names_.apply({{{node.directory, node.name, nullptr}}, node.inode});
  return {};
}

Result<void> SimDisk::sync_directory(const std::string& directory) {
  GODWIT_CHECK(begin(directory, &DiskFaults::sync_error, "sync"));
  GODWIT_TRY(const InodePtr inode, directory_at(directory));
  names_.sync(inode);
  return {};
}

Result<void> SimDisk::sync_all(const std::string& path) {
  GODWIT_CHECK(begin(path));
  GODWIT_TRY(const InodePtr top, existing(path, LastLink::follow));
  const bool error = injects_fault(path, &DiskFaults::sync_error);
  const auto sync_below = [error](const auto& self, const InodePtr& inode) -> void {
    error ? inode->drop_unsynced() : inode->sync();
    for (const auto& [name, entry] : inode->entries) self(self, entry);
  };
  sync_below(sync_below, error ? top : root_);
  for (const auto& each : unnamed_) {
    if (const InodePtr inode = each.lock(); inode && !error) inode->sync();
  }
  if (error) return io_error("sync", path);
  names_.sync_all();
  return {};
}

Result<FileSystem> SimDisk::file_system(const std::string& path) {
  GODWIT_CHECK(begin(path));
  GODWIT_CHECK(existing(path, LastLink::follow));
  return FileSystem{.has_links_and_holes = true, .has_cached_reads = true, .has_sync_all = true};
}

bool SimDisk::read_cached(const std::string& path, const FileStat& known, Bytes offset,
                          MutableByteSpan into) {
  if (!begin(path, &DiskFaults::cache_miss, "read")) return false;
  if (injects_fault(path, &DiskFaults::read_error)) return false;
  const Result<InodePtr> file = existing(path, LastLink::follow);
  if (!file || stat_of(**file) != known || offset + into.size() > known.size) return false;
  std::ranges::copy(as_bytes((*file)->live.bytes).subspan(offset, into.size()), into.begin());
  return true;
}

Result<std::shared_ptr<void>> SimDisk::lock(const std::string& path) {
  GODWIT_CHECK(begin(path, &DiskFaults::no_descriptors, "open"));
  GODWIT_TRY(Entry node, find(path, LastLink::follow));
  if (!node.inode) {
    node.inode = make_inode(FileType::regular);
    names_.apply({{{node.directory, node.name, node.inode}}, nullptr});
  }
  std::weak_ptr<void>& held = locks_[node.inode.get()];
  if (!held.expired()) {
    return fail(Code::precondition_failed, path + " is locked by another process");
  }
  std::shared_ptr<void> lock = std::make_shared<InodePtr>(node.inode);
  held = lock;
  return lock;
}

}  // namespace godwit
