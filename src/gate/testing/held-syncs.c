/* Replaces `fdatasync` in tests. Each call connects to the test, which sends it an errno or 0 when it may return. */
#include <errno.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

int __wrap_fdatasync(int file) {
  struct sockaddr_un address = {AF_UNIX, TEST_SOCKET};
  unsigned char error;
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (connect(fd, (struct sockaddr *)&address, sizeof address) != 0 || read(fd, &error, 1) != 1) error = EIO;
  close(fd);
  errno = error;
  return error == 0 ? 0 : -1;
}
