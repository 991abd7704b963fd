/*
 * The secondary's end. One thread executes the writes in their order, through the page cache. Another one syncs, so
 * that writes continue meanwhile. Linux reports a failed writeback only once and then drops the data, so the first
 * error ends the connection.
 */
#include "fast-path.h"
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* While further requests are waiting, replies are collected for at most this long. */
enum { MAX_REPLY_DELAY_US = 200 };

struct secondary {
  struct end *end;
  int replica_fd;
  /* It guards the link and the next two fields, and is not held during a wait for the disk. */
  pthread_mutex_t lock;
  bool is_syncing;
  uint64_t sync_handle;
  /* It is posted for each sync, and once more when the connection has ended. */
  sem_t wake;
  int64_t flushed_us;
  unsigned char data[BUFFER_BYTES];
};

/* `error` is an errno or 0. NBD has fewer error numbers, which equal those of Linux. */
static bool answer(struct end *end, uint64_t handle, int error) {
  int number = error == 0                                             ? 0
               : error == EPERM || error == EROFS                     ? EPERM
               : error == ENOSPC || error == EDQUOT || error == EFBIG ? ENOSPC
                                                                      : EIO;
  struct reply reply = {htobe32(REPLY_MAGIC), htobe32(number), handle};
  if (end->replica_failed) return false;
  if (error == 0) return link_write(end, &reply, sizeof reply);
  end->replica_failed = true;
  errno = error;
  fail(end, "the replica cannot be written: %m");
  if (link_write(end, &reply, sizeof reply)) link_flush(end);
  return false;
}

static void *sync_on_request(void *argument) {
  struct secondary *s = argument;
  for (bool goes_on = true; goes_on;) {
    while (sem_wait(&s->wake) != 0) continue;
    if (s->end->stopping) break;
    int error = fdatasync(s->replica_fd) == 0 ? 0 : errno;
    pthread_mutex_lock(&s->lock);
    s->is_syncing = false;
    goes_on = answer(s->end, s->sync_handle, error) && link_flush(s->end);
    pthread_mutex_unlock(&s->lock);
  }
  shutdown(s->end->link_fd, SHUT_RDWR);
  return NULL;
}

/* Returns an errno or 0. */
static int store(struct secondary *s, uint64_t offset, size_t length) {
  int error = 0;
  pthread_mutex_unlock(&s->lock);
  for (size_t done = 0; done < length && error == 0;) {
    ssize_t count = pwrite(s->replica_fd, s->data + done, length - done, offset + done);
    if (count > 0) done += count;
    else error = count < 0 ? errno : ENOSPC;
  }
  pthread_mutex_lock(&s->lock);
  return error;
}

static bool execute_write(struct secondary *s, const struct request *request) {
  uint64_t offset = be64toh(request->offset);
  size_t length = be32toh(request->length);
  bool has_data = be16toh(request->type) == COMMAND_WRITE;
  s->end->bytes += sizeof *request + (has_data ? length : 0);
  if (!has_data) {
    int mode = be16toh(request->flags) & FLAG_NO_HOLE ? FALLOC_FL_ZERO_RANGE : FALLOC_FL_PUNCH_HOLE;
    pthread_mutex_unlock(&s->lock);
    /* If the storage cannot do this, the zeros are written. */
    if (fallocate(s->replica_fd, mode | FALLOC_FL_KEEP_SIZE, offset, length) == 0) length = 0;
    else memset(s->data, 0, sizeof s->data);
    pthread_mutex_lock(&s->lock);
  }
  int error = 0;
  for (size_t done = 0; done < length && error == 0; done += sizeof s->data) {
    size_t count = length - done < sizeof s->data ? length - done : sizeof s->data;
    if ((has_data && !link_read(s->end, s->data, count)) || s->end->stopping) return false;
    error = store(s, offset + done, count);
  }
  return answer(s->end, request->handle, error);
}

static bool await_request(struct secondary *s) {
  bool has_input = link_has_input(s->end);
  if (!has_input || now_us() - s->flushed_us > MAX_REPLY_DELAY_US) {
    if (!link_flush(s->end)) return false;
    s->flushed_us = now_us();
  }
  /* The lock may stay held while no sync can end. */
  if (has_input || !s->is_syncing) return true;
  pthread_mutex_unlock(&s->lock);
  while (poll(&(struct pollfd){s->end->link_fd, POLLIN}, 1, -1) < 0 && errno == EINTR) continue;
  pthread_mutex_lock(&s->lock);
  return true;
}

static bool step(struct secondary *s) {
  struct end *end = s->end;
  struct request request;
  if (!await_request(s) || !link_read(end, &request, sizeof request) || end->stopping) return false;
  if (be32toh(request.magic) != REQUEST_MAGIC) return fail(end, "primary: a request is malformed");
  if (is_cacheable_write(end, &request)) return execute_write(s, &request);
  uint16_t type = be16toh(request.type);
  if (type == COMMAND_PING) return answer(end, request.handle, 0);
  if (type != COMMAND_FLUSH || s->is_syncing) return fail(end, "primary: a request of type %d is not allowed", type);
  s->is_syncing = true;
  s->sync_handle = request.handle;
  return link_flush(end) && sem_post(&s->wake) == 0;
}

static void serve(struct secondary *s) {
  struct end *end = s->end;
  pthread_t syncer;
  if ((errno = pthread_create(&syncer, NULL, sync_on_request, s)) != 0) {
    fail(end, "a thread cannot be started: %m");
    return;
  }
  pthread_mutex_lock(&s->lock);
  while (step(s)) continue;
  pthread_mutex_unlock(&s->lock);
  end->stopping = true;
  sem_post(&s->wake);
  pthread_join(syncer, NULL);
  /* Whoever uses the replica next may then rely on what it reads. Linux would keep the pages that it failed to write. */
  if (fdatasync(s->replica_fd) != 0) end->replica_failed = true;
  if (end->replica_failed) posix_fadvise(s->replica_fd, 0, 0, POSIX_FADV_DONTNEED);
}

void run_secondary(struct end *end) {
  struct secondary *s = calloc(1, sizeof *s);
  if (s && (s->replica_fd = open(end->path, O_WRONLY | O_CLOEXEC)) >= 0) {
    s->end = end;
    pthread_mutex_init(&s->lock, NULL);
    sem_init(&s->wake, 0, 0);
    if (link_open(end, false)) serve(s);
    close(s->replica_fd);
  } else {
    fail(end, "the replica cannot be opened: %m");
    end->replica_failed = true;
  }
  free(s);
}
