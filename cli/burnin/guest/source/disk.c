/* The virtio disk, with one request at a time. The BIOS would not do, because it cannot flush. */
#include "guest.h"

enum { READ = 0, WRITE = 1, FLUSH = 4, FEATURE_FLUSH = 1 << 9 };

static struct queue queue;
static bool has_cache;

bool disk_start(void) {
  if (!disk_port) return fail(NO_DISK, 0);
  has_cache = virtio_start(disk_port, FEATURE_FLUSH, &queue, 1);
  return 1;
}

u32 disk_mib(void) {
  u64 sectors = (u64)in32(disk_port + VIRTIO_CONFIG + 4) << 32 | in32(disk_port + VIRTIO_CONFIG);
  return sectors / (MIB / SECTOR);
}

static bool transfer(u32 type, u64 offset, void *data, u32 bytes) {
  static struct request { u32 type, reserved; u64 sector; } request;
  static volatile u8 status;
  request = (struct request){type, 0, offset / SECTOR};
  status = 0xff;
  queue.descriptors[0] = (struct descriptor){(u32)&request, sizeof request, HAS_NEXT, bytes ? 1 : 2};
  queue.descriptors[1] = (struct descriptor){(u32)data, bytes, HAS_NEXT | (type == READ ? DEVICE_WRITES : 0), 2};
  queue.descriptors[2] = (struct descriptor){(u32)&status, 1, DEVICE_WRITES, 0};
  queue_offer(&queue, 0);
  queue_notify(&queue);
  /* A disk that hangs makes the guest silent, and the client has a timeout for that. */
  struct completion completion;
  while (!queue_take(&queue, &completion)) idle();
  return status == 0;
}

bool disk_read(u64 offset, void *data, u32 bytes) {
  return transfer(READ, offset, data, bytes) || fail(READ_ERROR, offset);
}

bool disk_write(u64 offset, void *data, u32 bytes) {
  return transfer(WRITE, offset, data, bytes) || fail(WRITE_ERROR, offset);
}

bool disk_flush(void) { return !has_cache || transfer(FLUSH, 0, 0, 0) || fail(FLUSH_ERROR, 0); }
