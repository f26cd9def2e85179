godwit_add_library(store_file
  SOURCES file_batches.cc file_beside.cc file_copy.cc file_key.cc file_listing.cc file_metadata.cc file_multipart.cc file_parts.cc
          file_durable_dirs.cc file_own_names.cc file_record_copies.cc file_records.cc file_store.cc file_tree.cc file_unflushed.cc
          file_link.cc file_name.cc file_reader.cc file_receive.cc file_uploads.cc
  DEPS store store_escaping
  LINK nlohmann_json::nlohmann_json
  TESTS file_collisions_test.cc file_record_copies_test.cc file_test.cc file_unflushed_test.cc
        file_durable_dirs_test.cc file_work_once_test.cc)
