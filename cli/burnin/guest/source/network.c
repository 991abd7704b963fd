/* An echo over unicast Ethernet frames. The guest ignores every other frame. */
#include "guest.h"

enum { RECEIVE, SEND, BUFFERS = 256, FEATURE_MAC = 1 << 5, FEATURE_ANY_LAYOUT = 1 << 27 };
enum { VIRTIO_HEADER = 10, FRAME_HEADER = 22 };
/* In memory, these read as 88 b5, "SKB?" and "SKB!". Other experiments may use the same EtherType. */
enum { ETHER_TYPE = 0xb588, ECHO_REQUEST = 0x3f424b53, ECHO_REPLY = 0x21424b53 };
enum { ATTEMPTS = 10, TICKS_PER_ATTEMPT = TICKS_PER_SECOND / 5 };

struct mac { u8 bytes[6]; };
struct packet {
  u8 virtio_header[VIRTIO_HEADER];
  struct mac to, from;
  u16 ether_type;
  u32 kind, key;
  u8 payload[1504];
};

static struct nic {
  struct queue queues[2];
  struct packet received[BUFFERS], sent[BUFFERS];
  struct mac mac;
} nics[MOST_NICS];

static struct ping { struct nic *nic; struct mac peer; u32 bytes, key; bool answered; } ping;

static bool equal(const void *a, const void *b, u32 bytes) {
  for (u32 i = 0; i < bytes; i++)
    if (((const u8 *)a)[i] != ((const u8 *)b)[i]) return 0;
  return 1;
}

/* Drops the frame if the queue is full. */
static void send(struct nic *nic, struct mac to, u32 kind, u32 key, u32 bytes) {
  struct queue *queue = &nic->queues[SEND];
  if ((u16)(queue->available->index - queue->used->index) >= BUFFERS) return;
  u32 index = queue->available->index % BUFFERS;
  struct packet *packet = &nic->sent[index];
  packet->to = to;
  packet->from = nic->mac;
  packet->ether_type = ETHER_TYPE;
  packet->kind = kind;
  packet->key = key;
  pattern_fill(packet->payload, sizeof packet->payload, key);
  queue->descriptors[index] = (struct descriptor){(u32)packet, VIRTIO_HEADER + bytes, 0, 0};
  queue_offer(queue, index);
  queue_notify(queue);
}

static bool is_intact_echo(const struct nic *nic, const struct packet *packet, u32 bytes) {
  bool from_group = packet->from.bytes[0] & 1;
  if (bytes < LEAST_FRAME || bytes > MOST_FRAME || packet->ether_type != ETHER_TYPE) return 0;
  if (from_group || !equal(&packet->to, &nic->mac, sizeof nic->mac)) return 0;
  u8 expected[sizeof packet->payload];
  pattern_fill(expected, sizeof expected, packet->key);
  return equal(packet->payload, expected, bytes - FRAME_HEADER);
}

static void receive(struct nic *nic, const struct packet *packet, u32 bytes) {
  if (!is_intact_echo(nic, packet, bytes)) return;
  if (packet->kind == ECHO_REQUEST) send(nic, packet->from, ECHO_REPLY, packet->key, bytes);
  if (packet->kind == ECHO_REPLY && nic == ping.nic && packet->key == ping.key && bytes == ping.bytes)
    ping.answered |= equal(&packet->from, &ping.peer, sizeof ping.peer);
}

/* The number of frames is bounded, so that a flood cannot starve the disk and the console. */
static void serve(struct nic *nic) {
  struct queue *queue = &nic->queues[RECEIVE];
  struct completion frame;
  u32 count = 0;
  for (; count < BUFFERS && queue_take(queue, &frame); count++) {
    receive(nic, &nic->received[frame.descriptor], frame.bytes - VIRTIO_HEADER);
    queue_offer(queue, frame.descriptor);
  }
  if (count > 0) queue_notify(queue);
}

static void start(struct nic *nic, u16 port) {
  struct queue *queue = &nic->queues[RECEIVE];
  virtio_start(port, FEATURE_MAC | FEATURE_ANY_LAYOUT, nic->queues, 2);
  for (u32 i = 0; i < sizeof nic->mac; i++) nic->mac.bytes[i] = in8(port + VIRTIO_CONFIG + i);
  for (u32 i = 0; i < BUFFERS; i++) {
    queue->descriptors[i] = (struct descriptor){(u32)&nic->received[i], sizeof(struct packet), DEVICE_WRITES, 0};
    queue_offer(queue, i);
  }
  queue_notify(queue);
}

void network_start(void) {
  for (u32 i = 0; i < MOST_NICS && nic_ports[i]; i++) start(&nics[i], nic_ports[i]);
}

void network_serve(void) {
  for (u32 i = 0; i < MOST_NICS && nic_ports[i]; i++) serve(&nics[i]);
}

bool network_ping(u32 nic, const void *peer_mac, u32 bytes, u32 key) {
  ping = (struct ping){&nics[nic], *(const struct mac *)peer_mac, bytes, key, 0};
  for (u32 attempt = 0; attempt < ATTEMPTS && !ping.answered; attempt++) {
    send(ping.nic, ping.peer, ECHO_REQUEST, key, bytes);
    for (u32 since = ticks; ticks - since < TICKS_PER_ATTEMPT && !ping.answered;) idle();
    report_progress();
  }
  return ping.answered;
}
