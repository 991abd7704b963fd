/* Declarations that the parts of the guest share. Every address is physical. */
typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;
typedef unsigned long long u64;
typedef _Bool bool;

enum { SECTOR = 512, PAGE = 4096, MIB = 1 << 20, TICKS_PER_SECOND = 20, MOST_NICS = 2 };
#define PAGE_ALIGNED __attribute__((aligned(PAGE)))

/* This defines in8, out8 and their wider forms, which access I/O ports. */
#define PORT_ACCESS(bits)                                                \
  static inline u##bits in##bits(u16 port) {                             \
    u##bits value;                                                       \
    __asm__ volatile("in %1, %0" : "=a"(value) : "d"(port) : "memory");  \
    return value;                                                        \
  }                                                                      \
  static inline void out##bits(u16 port, u##bits value) {                \
    __asm__ volatile("out %0, %1" : : "a"(value), "d"(port) : "memory"); \
  }
PORT_ACCESS(8)
PORT_ACCESS(16)
PORT_ACCESS(32)

/* main.c; protocol.ts has a message for each fault. */
enum fault {
  NO_FAULT, NO_DISK, READ_ERROR, WRITE_ERROR, FLUSH_ERROR, DISK_DAMAGE, DISK_SHRANK, MEMORY_DAMAGE,
  NOT_INITIALIZED, OTHER_SEED, TOO_MANY_EXTENTS, NO_NIC, BAD_REQUEST,
};
/* Remembers the first fault until the next boot, and returns false. */
bool fail(enum fault fault, u64 offset);
void report_progress(void);
/* Sleeps until the next interrupt, and then answers the network. */
void idle(void);

/* machine.c */
extern u32 ticks;
extern u16 disk_port, nic_ports[MOST_NICS];
void machine_start(void);
void machine_sleep(void);
void obey_power_button(void);
/* Returns the vendor and model of a passed PCI function, or 0 after the last one. */
u32 passed_id(u32 index);
u32 passed_usb_devices(void);

/* serial.c */
struct message { u32 tag, kind, values[5]; };
void serial_start(void);
bool serial_receive(struct message *message);
void serial_send(const struct message *message);

/* pattern.c */
u32 checksum(const void *data, u32 bytes);
void pattern_fill(void *data, u32 bytes, u32 key);
bool pattern_matches(const void *data, u32 bytes, u32 key);

/* virtio.c */
enum { VIRTIO_INTERRUPT_STATUS = 19, VIRTIO_CONFIG = 20, HAS_NEXT = 1, DEVICE_WRITES = 2 };
struct descriptor { u64 address; u32 bytes; u16 flags, next; };
struct completion { u32 descriptor, bytes; };
struct queue {
  /* This also has space for the two rings of QEMU's largest queue, which has 1024 entries. */
  struct descriptor descriptors[2048] PAGE_ALIGNED;
  volatile struct { u16 flags, index, ring[]; } *available;
  volatile struct { u16 flags, index; struct completion ring[]; } *used;
  u16 port, number, size, taken;
};
u32 virtio_start(u16 port, u32 wanted_features, struct queue *queues, u32 count);
void queue_offer(struct queue *queue, u16 descriptor);
void queue_notify(struct queue *queue);
bool queue_take(struct queue *queue, struct completion *completion);

/* disk.c */
bool disk_start(void);
u32 disk_mib(void);
bool disk_read(u64 offset, void *data, u32 bytes);
bool disk_write(u64 offset, void *data, u32 bytes);
bool disk_flush(void);

/* records.c */
enum { MOST_EXTENTS = 64 };
extern struct header { u32 seed, record, extents, end_mib[MOST_EXTENTS], checksum; } header;
void records_start(void);
void records_append(void);
void records_check(void);
enum fault records_cover_disk(u32 seed);
u32 records_covered_mib(void);

/* memory.c */
void memory_rewrite(void);
void memory_check(void);

/* network.c */
enum { LEAST_FRAME = 60, MOST_FRAME = 1514 };
void network_start(void);
void network_serve(void);
bool network_ping(u32 nic, const void *peer_mac, u32 bytes, u32 key);
