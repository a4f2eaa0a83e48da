#define rocksdb_options_set_plain_table_factory changed_in_8
#define rocksdb_slicetransform_create changed_in_11
#include <rocksdb/c.h>
#undef rocksdb_options_set_plain_table_factory
#undef rocksdb_slicetransform_create

/* The crate `rocksdb` names these, and later releases have changed or removed them.
   Nothing calls them, so they are never linked. */
void rocksdb_options_set_plain_table_factory(rocksdb_options_t*, uint32_t, int, double, size_t);
void rocksdb_block_based_options_set_block_cache_compressed(rocksdb_block_based_table_options_t*, rocksdb_cache_t*);
void rocksdb_options_set_access_hint_on_compaction_start(rocksdb_options_t*, int);
void rocksdb_options_set_skip_checking_sst_file_sizes_on_db_open(rocksdb_options_t*, unsigned char);
rocksdb_slicetransform_t* rocksdb_slicetransform_create(
    void*, void (*)(void*), char* (*)(void*, const char*, size_t, size_t*), unsigned char (*)(void*, const char*, size_t),
    unsigned char (*)(void*, const char*, size_t), const char* (*)(void*));
