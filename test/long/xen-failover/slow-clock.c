/*
 * A library for LD_PRELOAD that makes the clocks of Node and QEMU run FACTOR times slower. The wall clock is
 * right at the Unix time ORIGIN_S. Both are given to the compiler.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define FIND_REAL(name)       \
  static typeof(name) *real; \
  if (!real) real = dlsym(RTLD_NEXT, #name)

static const int64_t second_ns = 1000000000;

/* Only a time of the wall clock can be as large as ORIGIN_S. Other clocks and durations count from 0. */
static struct timespec scale(struct timespec time, int times, int by) {
  const int64_t origin_s = time.tv_sec >= ORIGIN_S ? ORIGIN_S : 0;
  const int64_t ns = ((time.tv_sec - origin_s) * second_ns + time.tv_nsec) * times / by;
  return (struct timespec){origin_s + ns / second_ns, ns % second_ns};
}

int clock_gettime(clockid_t clock, struct timespec *time) {
  FIND_REAL(clock_gettime);
  if (real(clock, time) != 0) return -1;
  *time = scale(*time, 1, FACTOR);
  return 0;
}

int gettimeofday(struct timeval *time, void *zone) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  TIMESPEC_TO_TIMEVAL(time, &now);
  return 0;
}

int ppoll(struct pollfd *fds, nfds_t count, const struct timespec *timeout, const sigset_t *mask) {
  FIND_REAL(ppoll);
  if (!timeout) return real(fds, count, NULL, mask);
  const struct timespec longer = scale(*timeout, FACTOR, 1);
  return real(fds, count, &longer, mask);
}

int epoll_pwait(int fd, struct epoll_event *events, int count, int timeout_ms, const sigset_t *mask) {
  FIND_REAL(epoll_pwait);
  if (timeout_ms > 0 && timeout_ms < INT32_MAX / FACTOR) timeout_ms *= FACTOR;
  return real(fd, events, count, timeout_ms, mask);
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until) {
  FIND_REAL(pthread_cond_timedwait);
  const struct timespec later = scale(*until, FACTOR, 1);
  return real(condition, mutex, &later);
}

/* Leases are measured with /proc/uptime. */
ssize_t pread64(int fd, void *buffer, size_t size, off64_t offset) {
  FIND_REAL(pread64);
  char link[32], path[16] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (offset != 0 || size < 32 || readlink(link, path, sizeof path - 1) < 0 || strcmp(path, "/proc/uptime"))
    return real(fd, buffer, size, offset);
  struct timespec now;
  clock_gettime(CLOCK_BOOTTIME, &now);
  return snprintf(buffer, size, "%ld.%02ld 0.00\n", now.tv_sec, now.tv_nsec / 10000000);
}
