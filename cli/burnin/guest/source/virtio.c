/* The legacy PCI interface of virtio. QEMU offers it on every device that is not behind a PCI Express port. */
#include "guest.h"

enum { OFFERED = 0, ACCEPTED = 4, QUEUE_PAGE = 8, QUEUE_SIZE = 12, QUEUE_SELECT = 14, NOTIFY = 16, STATUS = 18 };
enum { RESET = 0, DRIVER_FOUND = 3, DRIVER_READY = 7 };

/* An x86 keeps stores in order and loads in order, so only the compiler must be restrained. */
static inline void barrier(void) { __asm__ volatile("" : : : "memory"); }

static void queue_start(struct queue *queue, u16 port, u16 number) {
  out16(port + QUEUE_SELECT, number);
  queue->port = port;
  queue->number = number;
  queue->size = in16(port + QUEUE_SIZE);
  queue->available = (void *)&queue->descriptors[queue->size];
  u32 end = (u32)&queue->available->ring[queue->size + 1];
  queue->used = (void *)((end + PAGE - 1) / PAGE * PAGE);
  out32(port + QUEUE_PAGE, (u32)queue->descriptors / PAGE);
}

/* Returns those of the wanted features that the device has. */
u32 virtio_start(u16 port, u32 wanted_features, struct queue *queues, u32 count) {
  out8(port + STATUS, RESET);
  out8(port + STATUS, DRIVER_FOUND);
  u32 features = in32(port + OFFERED) & wanted_features;
  out32(port + ACCEPTED, features);
  for (u32 i = 0; i < count; i++) queue_start(&queues[i], port, i);
  out8(port + STATUS, DRIVER_READY);
  return features;
}

void queue_offer(struct queue *queue, u16 descriptor) {
  barrier();
  queue->available->ring[queue->available->index % queue->size] = descriptor;
  queue->available->index++;
}

void queue_notify(struct queue *queue) { out16(queue->port + NOTIFY, queue->number); }

bool queue_take(struct queue *queue, struct completion *completion) {
  if (queue->used->index == queue->taken) return 0;
  barrier();
  *completion = queue->used->ring[queue->taken++ % queue->size];
  return 1;
}
