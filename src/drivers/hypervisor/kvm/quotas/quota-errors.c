/*
 * A library that is preloaded into QEMU, so that an exceeded quota looks like a full disk. QEMU pauses a
 * guest either for ENOSPC alone or for every error, and cannot change that while it runs. With EDQUOT turned
 * into ENOSPC, it pauses for a quota and still reports a bad sector to the guest, both without the agent.
 *
 * These are the calls with which QEMU's thread pool writes to an image file (block/file-posix.c).
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <sys/uio.h>
#include <unistd.h>

/*
 * After a failed sync of cached writes, their data is lost, and QEMU fails every later flush. A pause could
 * never end, so the guest must get that error.
 */
static bool can_repeat_sync(int fd) {
  int flags = fcntl(fd, F_GETFL);
  return flags >= 0 && (flags & O_DIRECT) != 0;
}

/* The real function is looked up at the first call, which may come before any constructor has run. */
#define TRANSLATE(type, name, parameters, arguments, can_repeat)      \
  __attribute__((visibility("default"))) type name parameters {       \
    static void *_Atomic real;                                        \
    if (real == NULL) real = dlsym(RTLD_NEXT, #name);                 \
    type result = ((type(*) parameters)real)arguments;                \
    if (result < 0 && errno == EDQUOT && can_repeat) errno = ENOSPC;  \
    return result;                                                    \
  }

TRANSLATE(ssize_t, pwrite64, (int fd, const void *data, size_t bytes, off64_t at), (fd, data, bytes, at), true)
TRANSLATE(ssize_t, pwritev64, (int fd, const struct iovec *parts, int count, off64_t at),
          (fd, parts, count, at), true)
TRANSLATE(ssize_t, pwritev64v2, (int fd, const struct iovec *parts, int count, off64_t at, int flags),
          (fd, parts, count, at, flags), true)
TRANSLATE(int, fallocate64, (int fd, int mode, off64_t at, off64_t bytes), (fd, mode, at, bytes), true)
TRANSLATE(int, fdatasync, (int fd), (fd), can_repeat_sync(fd))
