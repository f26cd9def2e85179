#pragma once

#include "group/group.h"
#include "store/objects.h"
#include "world.h"

namespace godwit::precompiled {

inline void use_group() {
  use_tasks<PutResult, GetResult, ObjectInfo, PartInfo, std::vector<ListEntry>, Receipt, Head,
            catalog::FeedPage, group::ReadResult>();
  use_values(ListEntry{}, ObjectInfo{}, catalog::FeedEntry{}, Receipt{}, Head{}, ObjectVersion{},
             StoreConfig{});
}

}  // namespace godwit::precompiled
