/* The memory load rewrites 32 MiB in a circle at 5 MiB/s. Each write differs, so a stale page is noticed. */
#include "guest.h"

enum { START = 8 * MIB, PAGES = 32 * MIB / PAGE, PAGES_PER_TICK = 5 * MIB / PAGE / TICKS_PER_SECOND };

static u32 writes;

static void *page_of(u32 write) { return (void *)(START + write % PAGES * PAGE); }

static bool verify(u32 write) {
  return pattern_matches(page_of(write), PAGE, write) || fail(MEMORY_DAMAGE, (u32)page_of(write));
}

void memory_rewrite(void) {
  for (u32 i = 0; i < PAGES_PER_TICK; i++, writes++) {
    if (writes >= PAGES && !verify(writes - PAGES)) return;
    pattern_fill(page_of(writes), PAGE, writes);
  }
}

void memory_check(void) {
  for (u32 write = writes < PAGES ? 0 : writes - PAGES; write < writes; write++)
    if (!verify(write)) return;
}
