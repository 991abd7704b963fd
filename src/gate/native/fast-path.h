/*
 * The fast path of a mirrored disk that is in sync (docs/internals/mirror.md, "The fast path"). Each end of a connection
 * runs in a thread of its gate. It ends at the first thing that is unusual, and leaves all recovery to the gate.
 */
#pragma once
#include <openssl/ssl.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { KEY_BYTES = 32, BUFFER_BYTES = 256 << 10, MAX_REQUEST_BYTES = 32 << 20 };

/* The messages are NBD's requests and simple replies, whose integers are big-endian. A ping is our own command. */
enum { REQUEST_MAGIC = 0x25609513, REPLY_MAGIC = 0x67446698 };
enum { COMMAND_WRITE = 1, COMMAND_DISCONNECT = 2, COMMAND_FLUSH = 3, COMMAND_TRIM = 4, COMMAND_ZERO = 6 };
enum { COMMAND_PING = 0x8000 };
enum { FLAG_NO_HOLE = 2 };

struct __attribute__((packed)) request {
  uint32_t magic;
  uint16_t flags, type;
  uint64_t handle, offset;
  uint32_t length;
};

struct __attribute__((packed)) reply {
  uint32_t magic, error;
  uint64_t handle;
};

/* One end of a connection. */
struct end {
  /* These are set before the thread starts. The secondary has only the first descriptor, and the others are -1. */
  int link_fd, qemu_fd, flush_fd;
  /* It is also -1 for a guest that does not announce its flushes. */
  int announcement_fd;
  unsigned char key[KEY_BYTES];
  /* The file of unsynced ranges on the primary, and the replica on the secondary. */
  char path[4096];
  uint64_t size_bytes;

  /* The gate reads these at any time. A time is 0 while nothing is waiting. */
  _Atomic int64_t bytes, in_flight, unsynced, write_waits_since_us, sync_waits_since_us;
  /* On the primary, a flush was read and not answered. On the secondary, the replica has returned an error. */
  atomic_bool flush_unanswered, replica_failed;
  atomic_bool stopping;

  /* The gate reads this when the thread has ended. */
  char reason[160];

  SSL *tls;
  /* Small messages are collected into one TLS record. */
  size_t output_bytes;
  unsigned char output[16 << 10];
  /* The bytes that were sent since the TLS key was last changed. */
  uint64_t bytes_under_key;
};

void run_primary(struct end *end);
void run_secondary(struct end *end);

int64_t now_us(void);
/* Records why the connection ends, unless a reason is known already. It always returns false. */
bool fail(struct end *end, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Whether this is a write of data or of zeros that lies within the disk, and that need not be durable at once. */
bool is_cacheable_write(const struct end *end, const struct request *request);

/*
 * These return false after `fail`. They have no timeout: the agent sees how long requests have waited, and the gate
 * interrupts them by shutting the socket down.
 */
bool link_open(struct end *end, bool is_server);
bool link_read(struct end *end, void *data, size_t length);
/* The data may stay in a buffer until `link_flush`. */
bool link_write(struct end *end, const void *data, size_t length);
bool link_flush(struct end *end);
/* Whether data has been received that `poll` would not report. */
bool link_has_input(const struct end *end);
