/* Data that follows from a key. It is never all zeros and does not compress, so storage cannot skip it. */
#include "guest.h"

/* protocol.ts has the same function. It is inlined, because calls are slow in an emulator. */
static inline __attribute__((always_inline)) u32 mix(u32 a, u32 b) {
  u32 value = (a ^ b) * 0x9e3779b1 + 1;
  return value ^ (value >> 15);
}

u32 checksum(const void *data, u32 bytes) {
  const u32 *words = data;
  u32 sum = 0;
  for (u32 i = 0; i < bytes / 4; i++) sum = mix(sum, words[i]);
  return sum;
}

void pattern_fill(void *data, u32 bytes, u32 key) {
  u32 *words = data;
  for (u32 i = 0; i < bytes / 4; i++) words[i] = key = mix(key, i);
}

bool pattern_matches(const void *data, u32 bytes, u32 key) {
  const u32 *words = data;
  u32 difference = 0;
  for (u32 i = 0; i < bytes / 4; i++) {
    key = mix(key, i);
    difference |= words[i] ^ key;
  }
  return difference == 0;
}
