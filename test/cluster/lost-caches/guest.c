/* A guest that sends its disk the batches of requests that it gets on its console. guest.ts describes the messages. */
#include "../../../cli/burnin/guest/source/guest.h"

enum { WRITE = 1, FLUSH = 4, DISCARD = 11, ZERO = 13, MOST_REQUESTS = 5, MOST_BLOCKS = 64 };
enum { FEATURES = 1 << 9 | 1 << 11 | 1 << 13 | 1 << 14, CACHE_SWITCH = VIRTIO_CONFIG + 32, DONE = 1, FAILED = 2 };

static struct queue queue;
static struct slot {
  struct { u32 type, reserved; u64 sector; } header;
  struct { u64 sector; u32 sectors, may_unmap; } range;
  volatile u8 status;
  u32 blocks[MOST_BLOCKS][PAGE / 4] PAGE_ALIGNED;
} slots[MOST_REQUESTS];

static void offer(u32 index, u32 request, u32 number) {
  struct slot *slot = &slots[index];
  u32 type = request >> 24, count = request >> 16 & 0xff, first = request & 0xffff, head = 3 * index;
  slot->header.type = type;
  slot->header.sector = slot->range.sector = first * (PAGE / SECTOR);
  slot->range.sectors = count * (PAGE / SECTOR);
  slot->range.may_unmap = type == ZERO && number % 2;
  slot->status = 0xff;
  for (u32 block = 0; block < count; block++) {
    slot->blocks[block][0] = slot->blocks[block][PAGE / 4 - 1] = number;
    slot->blocks[block][1] = first + block;
  }
  struct descriptor *chain = &queue.descriptors[head];
  chain[0] = (struct descriptor){(u32)&slot->header, sizeof slot->header, HAS_NEXT, head + (type == FLUSH ? 2 : 1)};
  if (type == WRITE) chain[1] = (struct descriptor){(u32)slot->blocks, count * PAGE, HAS_NEXT, head + 2};
  else chain[1] = (struct descriptor){(u32)&slot->range, sizeof slot->range, HAS_NEXT, head + 2};
  chain[2] = (struct descriptor){(u32)&slot->status, 1, DEVICE_WRITES, 0};
  queue_offer(&queue, head);
}

static bool run(const struct message *batch) {
  u32 count = 0;
  for (; count < MOST_REQUESTS && batch->values[count]; count++) offer(count, batch->values[count], batch->tag);
  queue_notify(&queue);
  bool succeeded = 1;
  for (struct completion completion; count > 0; count--) {
    while (!queue_take(&queue, &completion)) machine_sleep();
    if (slots[completion.descriptor / 3].status) succeeded = 0;
  }
  return succeeded;
}

void main(void) {
  static struct message batch, answer;
  machine_start();
  serial_start();
  virtio_start(disk_port, FEATURES, &queue, 1);
  bool has_cache = in8(disk_port + CACHE_SWITCH);
  /* The cycle counter differs from one boot to the next. */
  u32 boot = __builtin_ia32_rdtsc();
  for (;; machine_sleep()) {
    obey_power_button();
    if (!serial_receive(&batch)) continue;
    /* The target of a migration still has earlier batches in its socket. */
    if (batch.tag < answer.tag) continue;
    if (batch.tag > answer.tag) {
      /* Virtio has no FUA flag, but QEMU adds it to each write while the cache is switched off. */
      if (has_cache) out8(disk_port + CACHE_SWITCH, !batch.kind);
      u32 outcome = run(&batch) ? DONE : FAILED;
      /* The switch is read again, because a migration resets it. */
      answer = (struct message){batch.tag, outcome, {boot, !in8(disk_port + CACHE_SWITCH)}};
    }
    serial_send(&answer);
  }
}
