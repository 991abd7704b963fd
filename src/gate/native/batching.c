#include "batching.h"

enum { SAMPLE_FLUSHES = 32, MAX_MISSES = 4, SAMPLES_AFTER_FAILURE = 64 };

void batching_count_write(struct batching *b) {
  if (b->writes < 2 * SAMPLE_FLUSHES) b->writes += 1;
}

void batching_count_flush(struct batching *b, bool is_concurrent) {
  if (b->is_on) return;
  b->concurrent_flushes += is_concurrent;
  if (++b->flushes < SAMPLE_FLUSHES) return;
  bool flushes_each_write = 4 * b->writes >= 3 * SAMPLE_FLUSHES && 4 * b->writes <= 5 * SAMPLE_FLUSHES;
  bool is_deep = 3 * b->concurrent_flushes > SAMPLE_FLUSHES;
  if (b->samples_to_skip > 0) *b = (struct batching){.samples_to_skip = b->samples_to_skip - 1};
  else *b = (struct batching){.is_on = flushes_each_write && is_deep};
}

void batching_count_sync(struct batching *b, unsigned writes) {
  if (!b->is_on) return;
  if (writes >= MIN_BATCH) b->misses -= b->misses > 0;
  else if (++b->misses > MAX_MISSES) batching_stop(b, true);
}

void batching_stop(struct batching *b, bool has_failed) {
  if (b->is_on) *b = (struct batching){.samples_to_skip = has_failed ? SAMPLES_AFTER_FAILURE : 0};
}
