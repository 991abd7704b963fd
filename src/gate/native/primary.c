/*
 * The primary's end. It keeps four rules:
 *
 * - A write is sent only after its range was recorded, and is answered only when the secondary has it in its cache.
 * - A range is forgotten only when a sync that was sent after its write has succeeded.
 * - A flush is answered only when the ranges of all writes that were answered before it are forgotten. If it was
 *   announced, the writes that were answered after the announcement do not count.
 * - While QEMU has answers to flushes that it has not sent yet, only synced writes are answered.
 *
 * QEMU is never sent an error.
 */
#include "batching.h"
#include "fast-path.h"
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
  /* These limit how long a flush takes, and how much is sent again after a reconnection. */
  MAX_UNSYNCED_WRITES = 2048,
  MAX_UNSYNCED_BYTES = 64 << 20,
  /* QEMU has at most 16 requests in flight on each connection. */
  MAX_FLUSHES = 32,
  /* If a guest flushes after at most this many writes, it is expected to do the same again. */
  MAX_PREDICTED_WRITES = 8,
  /* The writes have paused after this long. Short timeouts cost CPU time, so they are used only if syncs are slow. */
  SHORT_PAUSE_MS = 1,
  LONG_PAUSE_MS = 100,
  /* A guest that announces its flushes needs no early sync, and its next flush would have to wait for one. */
  MAX_AGE_MS = 2000,
  SLOW_SYNC_US = 3000,
  MAX_EARLY_ANSWERS = 128,
  /* Early answers that this many further writes have not used up are withdrawn, by ending the connection. */
  MAX_WRITES_AFTER_BATCHING = 256,
  BATCHING_IDLE_MS = 5,
  BATCH_PAUSE_US = 150,
  /* After the last flush, a batch that is not full waits for this long, and for the duration of this many syncs. */
  BATCH_WAIT_US = 2000,
  BATCH_WAIT_SYNCS = 3,
  MAX_BATCH_WAIT_US = 200000,
  PING_INTERVAL_MS = 200,
  /* A spinning disk is assumed to need this long for each write, and to write at least this fast. */
  SEEK_US = 10000,
  SLOW_BYTES_PER_US = 20,
};

/* Towards the secondary, the handle of a write is its number, which never reaches these. */
static const uint64_t sync_handle = UINT64_MAX, ping_handle = UINT64_MAX - 1;

/* One slot of the file that unsynced-ranges.ts reads. Its integers are little-endian, and a free slot has length 0. */
struct range {
  _Atomic uint64_t offset, length;
};

struct flush {
  int fd;
  uint64_t handle;
  /* It is answered when this many writes are synced. */
  uint64_t writes;
  bool was_announced;
};

/* The answers that were sent before their requests. QEMU uses the same handle for all flushes of a connection. */
struct early_answers {
  uint64_t handle;
  int unused;
};

struct primary {
  struct end *end;
  /* Both are rings, indexed by the number of a write. */
  struct range *ranges;
  uint64_t qemu_handles[MAX_UNSYNCED_WRITES];
  /* How many writes have reached each stage. A sync is running while `syncing` is above `synced`. */
  uint64_t sent, cached, answered, syncing, synced;
  uint64_t unsynced_bytes;

  struct flush flushes[MAX_FLUSHES];
  int flush_count;
  uint64_t writes_since_flush, writes_before_flush;
  /* The last two flushes came after the same number of writes. */
  bool is_regular;
  /* The announcements and flushes so far need this many writes to be synced. */
  uint64_t wanted;
  /* The next flush on `flush_fd` was announced. */
  bool is_announced;

  struct batching batching;
  struct early_answers early_flushes, early_announcements;
  uint64_t writes_after_batching;
  /* Writes arrived while their batch was synced. QEMU's NBD client completes none of it before they are answered. */
  bool has_stragglers;
  /* When the oldest write arrived for which no sync has begun. */
  int64_t batch_began_us;
  int64_t last_flush_us;

  int64_t sync_began_us, last_sync_us, ping_sent_us;
  /* The amount of data explains why the running sync takes this long. */
  int64_t sync_allowed_us;
  bool is_pinging;

  size_t input_at, input_bytes;
  unsigned char input[BUFFER_BYTES];
};

static bool qemu_closed(struct primary *p) { return fail(p->end, "QEMU closed the connection"); }

/* Takes the next bytes from QEMU's mirror job. It copies them to `into`, or to the secondary if that is NULL. */
static bool take_input(struct primary *p, void *into, size_t length) {
  for (size_t done = 0; done < length;) {
    if (p->input_bytes == 0) {
      ssize_t count = read(p->end->qemu_fd, p->input, sizeof p->input);
      if (count <= 0) return qemu_closed(p);
      p->input_at = 0;
      p->input_bytes = count;
    }
    size_t count = length - done < p->input_bytes ? length - done : p->input_bytes;
    if (into) memcpy((char *)into + done, p->input + p->input_at, count);
    else if (!link_write(p->end, p->input + p->input_at, count)) return false;
    p->input_at += count;
    p->input_bytes -= count;
    done += count;
  }
  return true;
}

static bool answer(struct primary *p, int fd, uint64_t handle) {
  struct reply reply = {.magic = htobe32(REPLY_MAGIC), .handle = handle};
  return send(fd, &reply, sizeof reply, MSG_NOSIGNAL) == sizeof reply || qemu_closed(p);
}

static bool answer_flushes(struct primary *p) {
  while (p->flush_count > 0 && p->flushes[0].writes <= p->synced) {
    if (!answer(p, p->flushes[0].fd, p->flushes[0].handle)) return false;
    if (p->flushes[0].was_announced) batching_count_flush(&p->batching, p->sent > p->flushes[0].writes);
    memmove(p->flushes, p->flushes + 1, --p->flush_count * sizeof *p->flushes);
  }
  if (p->flush_count == 0) p->end->flush_unanswered = false;
  return true;
}

static bool answer_early(struct primary *p, int fd, struct early_answers *early, int count) {
  struct reply replies[MAX_EARLY_ANSWERS];
  for (int at = 0; at < count; at++) replies[at] = (struct reply){htobe32(REPLY_MAGIC), 0, early->handle};
  early->unused += count;
  ssize_t bytes = count * sizeof *replies;
  return send(fd, replies, bytes, MSG_NOSIGNAL) == bytes || qemu_closed(p);
}

static bool needs_synced_writes(const struct primary *p) { return p->batching.is_on || p->early_flushes.unused > 0; }

/* Answers the flushes that are expected to follow a batch of synced writes. No unsynced write has been answered. */
static bool prepare_batch(struct primary *p, int writes) {
  if (p->early_flushes.unused + writes > MAX_EARLY_ANSWERS) batching_stop(&p->batching, true);
  p->writes_after_batching = p->batching.is_on ? 0 : p->writes_after_batching + writes;
  if (p->writes_after_batching > MAX_WRITES_AFTER_BATCHING)
    return fail(p->end, "the guest no longer flushes each write");
  return !p->batching.is_on || (answer_early(p, p->end->announcement_fd, &p->early_announcements, writes) &&
                                answer_early(p, p->end->flush_fd, &p->early_flushes, writes));
}

static bool answer_writes(struct primary *p) {
  uint64_t last = needs_synced_writes(p) ? p->synced : p->cached;
  if (p->answered < last && needs_synced_writes(p) && !prepare_batch(p, last - p->answered)) return false;
  while (p->answered < last) {
    p->end->in_flight -= 1;
    if (!answer(p, p->end->qemu_fd, p->qemu_handles[p->answered++ % MAX_UNSYNCED_WRITES])) return false;
  }
  return true;
}

static bool is_flush(const struct request *request) {
  return be32toh(request->magic) == REQUEST_MAGIC && be16toh(request->type) == COMMAND_FLUSH;
}

/* Reads the requests that have their answers already. */
static bool use_early_answers(struct primary *p, int fd, struct early_answers *early) {
  struct request requests[MAX_FLUSHES];
  ssize_t bytes = read(fd, requests, (early->unused < MAX_FLUSHES ? early->unused : MAX_FLUSHES) * sizeof *requests);
  if (bytes <= 0 || bytes % sizeof *requests != 0) return qemu_closed(p);
  for (size_t at = 0; at < bytes / sizeof *requests; at++, early->unused--)
    if (!is_flush(&requests[at]) || requests[at].handle != early->handle) return qemu_closed(p);
  p->is_announced = false;
  return true;
}

static void begin_flush(struct primary *p) {
  p->wanted = p->answered;
  if (p->writes_since_flush == 0) return;
  p->is_regular = p->writes_since_flush == p->writes_before_flush;
  p->writes_before_flush = p->writes_since_flush;
  p->writes_since_flush = 0;
}

/* QEMU is about to sync its own replica, and sends the flush afterwards. It handles one flush at a time. */
static bool read_announcement(struct primary *p) {
  int fd = p->end->announcement_fd;
  if (p->early_announcements.unused > 0) return use_early_answers(p, fd, &p->early_announcements);
  struct request request;
  if (read(fd, &request, sizeof request) != sizeof request || !is_flush(&request) || !answer(p, fd, request.handle)) {
    /* QEMU must not wait for an answer on this connection. */
    shutdown(fd, SHUT_RDWR);
    return qemu_closed(p);
  }
  begin_flush(p);
  p->is_announced = true;
  p->early_announcements.handle = request.handle;
  return true;
}

static bool add_flush(struct primary *p, int fd, const struct request *request) {
  if (be16toh(request->type) == COMMAND_DISCONNECT) return qemu_closed(p);
  if (!is_flush(request) || p->flush_count == MAX_FLUSHES)
    return fail(p->end, "the fast path cannot serve a request of type %d", be16toh(request->type));
  bool was_announced = fd == p->end->flush_fd && p->is_announced;
  if (was_announced) p->is_announced = false;
  else begin_flush(p);
  p->flushes[p->flush_count++] = (struct flush){fd, request->handle, p->wanted, was_announced};
  return answer_flushes(p);
}

/* This socket does not block, because the gate takes it back afterwards, and so cannot shut it down. */
static bool read_flush(struct primary *p) {
  p->last_flush_us = now_us();
  if (p->early_flushes.unused > 0) return use_early_answers(p, p->end->flush_fd, &p->early_flushes);
  struct request request;
  ssize_t count = read(p->end->flush_fd, &request, sizeof request);
  if (count > 0) p->end->flush_unanswered = true;
  if (count != sizeof request) return qemu_closed(p);
  p->early_flushes.handle = request.handle;
  return add_flush(p, p->end->flush_fd, &request);
}

static bool read_request(struct primary *p) {
  struct end *end = p->end;
  struct request request;
  if (!take_input(p, &request, sizeof request)) return false;
  /* The discarded range of the primary replica is a hole now, so that of the secondary must read as zeros too. */
  if (be16toh(request.type) == COMMAND_TRIM) request.type = htobe16(COMMAND_ZERO);
  if (be32toh(request.magic) != REQUEST_MAGIC || !is_cacheable_write(end, &request))
    return add_flush(p, end->qemu_fd, &request);

  uint32_t length = be32toh(request.length);
  size_t slot = p->sent % MAX_UNSYNCED_WRITES;
  p->ranges[slot].offset = htole64(be64toh(request.offset));
  p->ranges[slot].length = htole64(length);
  p->qemu_handles[slot] = request.handle;
  request.handle = p->sent++;
  p->unsynced_bytes += length;
  p->writes_since_flush += 1;
  end->unsynced += 1;
  if (p->sent == p->syncing + 1) p->batch_began_us = now_us();
  batching_count_write(&p->batching);
  end->in_flight += 1;
  if (p->sent == p->cached + 1) end->write_waits_since_us = now_us();

  size_t data_bytes = be16toh(request.type) == COMMAND_WRITE ? length : 0;
  end->bytes += sizeof request + data_bytes;
  return link_write(end, &request, sizeof request) && take_input(p, NULL, data_bytes);
}

static bool finish_sync(struct primary *p) {
  if (p->cached < p->syncing) return fail(p->end, "replica: a sync was answered before its writes");
  for (; p->synced < p->syncing; p->synced++)
    p->unsynced_bytes -= le64toh(atomic_exchange(&p->ranges[p->synced % MAX_UNSYNCED_WRITES].length, 0));
  p->last_sync_us = now_us() - p->sync_began_us;
  p->end->unsynced = p->sent - p->synced;
  p->end->sync_waits_since_us = 0;
  p->has_stragglers = !p->has_stragglers && p->sent > p->synced;
  return answer_flushes(p) && answer_writes(p);
}

static bool read_reply(struct primary *p) {
  struct end *end = p->end;
  struct reply reply;
  if (!link_read(end, &reply, sizeof reply)) return false;
  if (be32toh(reply.magic) != REPLY_MAGIC) return fail(end, "replica: a reply is malformed");
  /* The agent finds the error number by this wording. */
  if (reply.error != 0) return fail(end, "replica: the export answered error %u", be32toh(reply.error));

  bool is_syncing = p->syncing > p->synced;
  /* The secondary begins the sync only after the writes that were sent before it. */
  if (p->cached < p->syncing) p->sync_began_us = now_us();
  /* A slow sync is no stall while the secondary is alive, and the amount of data explains the delay. */
  if (is_syncing && now_us() - p->sync_began_us < p->sync_allowed_us) end->sync_waits_since_us = now_us();
  if (reply.handle == sync_handle && is_syncing) return finish_sync(p);
  if (reply.handle == ping_handle && p->is_pinging) {
    p->is_pinging = false;
    return true;
  }
  if (reply.handle != p->cached || p->cached == p->sent) return fail(end, "replica: a reply matches no request");
  end->write_waits_since_us = ++p->cached < p->sent ? now_us() : 0;
  return answer_writes(p);
}

static bool ask(struct primary *p, uint16_t type, uint64_t handle) {
  struct request request = {.magic = htobe32(REQUEST_MAGIC), .type = htobe16(type), .handle = handle};
  return link_write(p->end, &request, sizeof request);
}

/*
 * A sync that follows the last write at once saves a round trip. After a wrong guess, however, the flush waits for two
 * syncs. That is not worth risking on a slow disk if the flush will be announced.
 */
static bool is_flush_expected(const struct primary *p) {
  if (p->end->announcement_fd >= 0 && (!p->is_regular || p->last_sync_us >= SLOW_SYNC_US)) return false;
  return p->writes_since_flush == p->writes_before_flush && p->writes_since_flush <= MAX_PREDICTED_WRITES;
}

static bool is_batch_due(const struct primary *p, bool has_paused) {
  if (p->has_stragglers) return true;
  bool is_full = p->sent - p->synced >= (has_paused ? MIN_BATCH : MAX_BATCH);
  /* QEMU's queue of flushes must run empty. Otherwise new writes keep completing during each of its syncs. */
  if (is_full && p->early_flushes.unused == 0 && !p->is_announced) return true;
  int64_t since_us = p->last_flush_us > p->batch_began_us ? p->last_flush_us : p->batch_began_us;
  return now_us() - since_us > BATCH_WAIT_US + BATCH_WAIT_SYNCS * p->last_sync_us ||
         now_us() - p->batch_began_us > MAX_BATCH_WAIT_US;
}

static bool sync_if_due(struct primary *p, bool has_paused) {
  uint64_t writes = p->sent - p->synced;
  if (writes == 0 || p->syncing > p->synced) return true;
  bool is_half_full = 2 * writes >= MAX_UNSYNCED_WRITES || 2 * p->unsynced_bytes >= MAX_UNSYNCED_BYTES;
  bool is_due =
      p->batching.is_on ? is_batch_due(p, has_paused) : needs_synced_writes(p) || is_flush_expected(p) || has_paused;
  bool is_old = now_us() - p->batch_began_us > 1000 * MAX_AGE_MS;
  if (!is_due && !is_half_full && !is_old && p->wanted <= p->synced) return true;
  if (!p->has_stragglers) batching_count_sync(&p->batching, writes);
  p->syncing = p->sent;
  p->end->sync_waits_since_us = p->sync_began_us = p->ping_sent_us = now_us();
  p->sync_allowed_us = writes * SEEK_US + p->unsynced_bytes / SLOW_BYTES_PER_US;
  return ask(p, COMMAND_FLUSH, sync_handle);
}

static bool ping_if_due(struct primary *p) {
  if (p->syncing == p->synced || p->is_pinging || now_us() - p->ping_sent_us < PING_INTERVAL_MS * 1000) return true;
  p->is_pinging = true;
  p->ping_sent_us = now_us();
  return ask(p, COMMAND_PING, ping_handle);
}

static int timeout_us(const struct primary *p) {
  if (p->syncing > p->synced) return 1000 * PING_INTERVAL_MS;
  if (p->batching.is_on && p->sent > p->synced) return BATCH_PAUSE_US;
  if (p->batching.is_on && p->early_flushes.unused == 0 && !p->is_announced) return 1000 * BATCHING_IDLE_MS;
  if (p->sent == p->synced || p->answered < p->sent) return -1;
  if (p->end->announcement_fd >= 0) return 1000 * MAX_AGE_MS;
  return 1000 * (p->last_sync_us < SLOW_SYNC_US ? LONG_PAUSE_MS : SHORT_PAUSE_MS);
}

/* Handles at most one message from each socket. */
static bool step(struct primary *p) {
  struct end *end = p->end;
  bool has_room = p->sent - p->synced < MAX_UNSYNCED_WRITES && p->unsynced_bytes < MAX_UNSYNCED_BYTES;
  bool has_request = has_room && p->input_bytes > 0, has_reply = link_has_input(end);
  if (!has_request && !link_flush(end)) return false;

  struct pollfd fds[] = {{end->link_fd, POLLIN}, {end->flush_fd, POLLIN}, {has_room ? end->qemu_fd : -1, POLLIN},
                         {end->announcement_fd, POLLIN}};
  int wait_us = has_request || has_reply ? 0 : timeout_us(p);
  struct timespec wait = {wait_us / 1000000, wait_us % 1000000 * 1000};
  int ready = ppoll(fds, 4, wait_us < 0 ? NULL : &wait, NULL);
  if (ready < 0) return errno == EINTR || fail(end, "poll: %m");
  if (fds[1].revents && !read_flush(p)) return false;
  if (fds[3].revents && !read_announcement(p)) return false;
  if ((has_reply || fds[0].revents) && !read_reply(p)) return false;
  if ((has_request || fds[2].revents) && !read_request(p)) return false;
  bool has_paused = ready == 0 && !has_request && !has_reply;
  if (has_paused && p->sent == p->synced && !p->is_announced) batching_stop(&p->batching, false);
  return answer_writes(p) && sync_if_due(p, has_paused) && ping_if_due(p);
}

/* The gate has sent all earlier ranges again, so no slot is in use. The file outlives this process. */
static struct range *map_ranges(const char *path, size_t bytes) {
  int fd = open(path, O_RDWR | O_CLOEXEC);
  if (fd < 0) return MAP_FAILED;
  /* Without reserved space, a full file system would kill the process at a later store. */
  errno = posix_fallocate(fd, 0, bytes);
  void *ranges = errno == 0 ? mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0) : MAP_FAILED;
  close(fd);
  return ranges;
}

void run_primary(struct end *end) {
  const size_t bytes = MAX_UNSYNCED_WRITES * sizeof(struct range);
  struct primary *p = calloc(1, sizeof *p);
  if (p && (p->ranges = map_ranges(end->path, bytes)) != MAP_FAILED) {
    p->end = end;
    /* QEMU's requests are not read during the handshake, so it counts as a wait. */
    end->write_waits_since_us = now_us();
    bool is_open = link_open(end, true);
    end->write_waits_since_us = 0;
    while (is_open && !end->stopping) is_open = step(p);
    /* QEMU then fails to send its next request, and reconnects without reading the early answer. */
    if (p->early_flushes.unused > 0) shutdown(end->flush_fd, SHUT_RDWR);
    if (p->early_announcements.unused > 0) shutdown(end->announcement_fd, SHUT_RDWR);
    munmap(p->ranges, bytes);
  } else {
    fail(end, "the unsynced ranges cannot be recorded: %m");
  }
  free(p);
}
