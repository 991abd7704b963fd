/*
 * Recognizes a guest that has many durable writes in flight, so that the primary's end can sync them in batches
 * (docs/internals/mirror.md, "Batches of durable writes"). A wrong decision costs only time.
 */
#pragma once
#include <stdbool.h>

/* Smaller batches gain nothing, and QEMU sends no more writes at a time. */
enum { MIN_BATCH = 6, MAX_BATCH = 16 };

struct batching {
  bool is_on;
  /* These count the current sample. */
  int writes, flushes, concurrent_flushes;
  int samples_to_skip;
  /* It rises with each batch that was too small, and falls with each other one. */
  int misses;
};

void batching_count_write(struct batching *b);
/* A flush is concurrent if another write was in flight meanwhile. */
void batching_count_flush(struct batching *b, bool is_concurrent);
void batching_count_sync(struct batching *b, unsigned writes);
/* If the load did not suit batching, the next attempt is delayed. */
void batching_stop(struct batching *b, bool has_failed);
