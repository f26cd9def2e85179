godwit_add_library(store_table
  SOURCES table_listing.cc table_store.cc
  DEPS store)
