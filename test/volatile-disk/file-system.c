/*
 * The FUSE server of volatile-disk.ts. Usage: file-system MOUNTPOINT SYNC_DELAY_MS, in the directory of the stable data.
 * It answers each command on its standard input with a number, and unmounts when that input ends.
 */
#define FUSE_USE_VERSION 312
#include "cache.h"
#include <dirent.h>
#include <err.h>
#include <errno.h>
#include <fuse3/fuse.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <unistd.h>

struct descriptor {
  struct file *file;
  int power_cuts;
  int reported_failures;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static double sync_delay_ms;
static _Atomic long stalled_until_ms;
static int power_cuts;
static int failed_syncs;
static bool fail_next_sync;

static void unlock(int *unused) { pthread_mutex_unlock(&mutex); }
/* Holds the mutex until the end of the block. */
#define LOCK __attribute__((cleanup(unlock))) int locked = pthread_mutex_lock(&mutex)

static const char *stable(const char *path) { return path[1] ? path + 1 : "."; }
static off_t result(off_t value) { return value < 0 ? -errno : value; }
static struct descriptor *descriptor_of(struct fuse_file_info *info) { return (struct descriptor *)info->fh; }
static struct file *file_of(struct fuse_file_info *info) { return descriptor_of(info)->file; }
static bool lost_power(struct fuse_file_info *info) { return descriptor_of(info)->power_cuts != power_cuts; }

static long now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config) {
  /* The kernel keeps its clean pages after a failed sync, and syncs in the thread that wrote. */
  connection->want &= ~(FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_ASYNC_DIO | FUSE_CAP_ATOMIC_O_TRUNC);
  config->use_ino = config->hard_remove = 1;
  return NULL;
}

static int on_getattr(const char *path, struct stat *status, struct fuse_file_info *info) {
  return result(path ? lstat(stable(path), status) : fstat(file_of(info)->stable_fd, status));
}

static int on_readdir(const char *path, void *buffer, fuse_fill_dir_t fill, off_t offset, struct fuse_file_info *info,
                      enum fuse_readdir_flags flags) {
  DIR *directory = path ? opendir(stable(path)) : NULL;
  if (!directory) return -ENOENT;
  for (struct dirent *entry; (entry = readdir(directory));)
    fill(buffer, entry->d_name, &(struct stat){.st_ino = entry->d_ino, .st_mode = DTTOIF(entry->d_type)}, 0, 0);
  return result(closedir(directory));
}

static int on_mknod(const char *path, mode_t mode, dev_t device) { return result(mknod(stable(path), mode, device)); }
static int on_mkdir(const char *path, mode_t mode) { return result(mkdir(stable(path), mode)); }
static int on_rmdir(const char *path) { return result(rmdir(stable(path))); }
static int on_link(const char *from, const char *to) { return result(link(stable(from), stable(to))); }
static int on_unlink(const char *path) { return result(unlink(stable(path))); }
static int on_statfs(const char *path, struct statvfs *status) { return result(statvfs(".", status)); }

static int on_rename(const char *from, const char *to, unsigned flags) {
  return result(renameat2(AT_FDCWD, stable(from), AT_FDCWD, stable(to), flags));
}

static int on_chmod(const char *path, mode_t mode, struct fuse_file_info *info) {
  return path ? result(chmod(stable(path), mode)) : -ENOENT;
}

static int on_chown(const char *path, uid_t user, gid_t group, struct fuse_file_info *info) {
  return path ? result(chown(stable(path), user, group)) : -ENOENT;
}

static int on_utimens(const char *path, const struct timespec times[2], struct fuse_file_info *info) {
  return path ? result(utimensat(AT_FDCWD, stable(path), times, 0)) : -ENOENT;
}

static int on_open(const char *path, struct fuse_file_info *info) {
  LOCK;
  int fd = open(stable(path), O_RDWR);
  if (fd < 0) return -errno;
  struct file *file = cache_open(fd);
  struct descriptor *descriptor = malloc(sizeof *descriptor);
  if (!descriptor) return -ENOMEM;
  *descriptor = (struct descriptor){file, power_cuts, file->failed_syncs};
  info->fh = (uintptr_t)descriptor;
  info->keep_cache = file->kernel_cache_valid;
  file->kernel_cache_valid = true;
  file->descriptors++;
  return 0;
}

static int on_release(const char *path, struct fuse_file_info *info) {
  LOCK;
  file_of(info)->descriptors--;
  free(descriptor_of(info));
  cache_forget_deleted();
  return 0;
}

static int on_truncate(const char *path, off_t size, struct fuse_file_info *info) {
  LOCK;
  if (info && lost_power(info)) return -EIO;
  int fd = info ? dup(file_of(info)->stable_fd) : open(stable(path), O_RDWR);
  if (fd < 0) return -errno;
  cache_resize(cache_open(fd), size);
  return 0;
}

static int on_read(const char *path, char *data, size_t length, off_t offset, struct fuse_file_info *info) {
  LOCK;
  return lost_power(info) ? -EIO : cache_read(file_of(info), data, length, offset);
}

static int on_write(const char *path, const char *data, size_t length, off_t offset, struct fuse_file_info *info) {
  LOCK;
  if (lost_power(info)) return -EIO;
  if (offset + length > cache_size(file_of(info))) cache_resize(file_of(info), offset + length);
  cache_write(file_of(info), data, length, offset, info->flags & O_DSYNC ? fuse_get_context()->pid : 0);
  return length;
}

static int on_fallocate(const char *path, int mode, off_t offset, off_t length, struct fuse_file_info *info) {
  LOCK;
  if (lost_power(info)) return -EIO;
  struct file *file = file_of(info);
  if (!(mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)))
    return result(fallocate(file->stable_fd, mode, offset, length));
  if (!(mode & FALLOC_FL_KEEP_SIZE)) cache_resize(file, MAX(cache_size(file), offset + length));
  cache_write(file, NULL, MIN(length, cache_size(file) - offset), offset, 0);
  return 0;
}

/* A file system may report a hole as data. This one does so while the file has dirty pages. */
static off_t on_lseek(const char *path, off_t offset, int whence, struct fuse_file_info *info) {
  LOCK;
  struct file *file = file_of(info);
  if (!file->dirty || offset >= cache_size(file)) return result(lseek(file->stable_fd, offset, whence));
  return whence == SEEK_DATA ? offset : cache_size(file);
}

static int on_fsync(const char *path, int only_data, struct fuse_file_info *info) {
  if (sync_delay_ms > 0) usleep(sync_delay_ms * 1000);
  while (now_ms() < stalled_until_ms) usleep(10000);
  LOCK;
  if (lost_power(info)) return -EIO;
  struct file *file = file_of(info);
  /* Small files are spared, because an agent writes them to probe its storage. */
  bool fail = fail_next_sync && file->dirty && cache_size(file) >= 1 << 20;
  if (fail) {
    fail_next_sync = false;
    failed_syncs++;
  }
  cache_sync(file, fuse_get_context()->pid, fail);
  if (descriptor_of(info)->reported_failures == file->failed_syncs) return 0;
  descriptor_of(info)->reported_failures = file->failed_syncs;
  return -EIO;
}

static const struct fuse_operations operations = {
  .init = on_init, .getattr = on_getattr, .readdir = on_readdir, .mknod = on_mknod, .mkdir = on_mkdir,
  .rmdir = on_rmdir, .link = on_link, .unlink = on_unlink, .statfs = on_statfs, .rename = on_rename,
  .chmod = on_chmod, .chown = on_chown, .utimens = on_utimens, .open = on_open, .release = on_release,
  .truncate = on_truncate, .read = on_read, .write = on_write, .fallocate = on_fallocate, .lseek = on_lseek,
  .fsync = on_fsync,
};

static long obey(const char *command) {
  LOCK;
  long seed, stall_ms;
  if (sscanf(command, "cut-power %ld", &seed) == 1) {
    power_cuts++;
    stalled_until_ms = 0;
    fail_next_sync = false;
    return cache_cut_power(seed);
  }
  if (strcmp(command, "fail-next-sync\n") == 0) fail_next_sync = true;
  else if (sscanf(command, "stall-syncs %ld", &stall_ms) == 1) stalled_until_ms = now_ms() + stall_ms;
  else if (strcmp(command, "failed-syncs\n") != 0) errx(2, "unknown command: %s", command);
  return failed_syncs;
}

static void *serve(void *fuse) {
  struct fuse_loop_config *config = fuse_loop_cfg_create();
  fuse_loop_cfg_set_max_threads(config, 128);
  exit(fuse_loop_mt(fuse, config) != 0);
}

int main(int count, char **words) {
  if (count != 3) errx(2, "expected a mount point and the delay of a sync in milliseconds");
  sync_delay_ms = atof(words[2]);
  umask(0);
  signal(SIGPIPE, SIG_IGN);
  char *options[] = {"volatile-disk", "-o", "allow_other"};
  struct fuse *fuse = fuse_new(&(struct fuse_args)FUSE_ARGS_INIT(3, options), &operations, sizeof operations, NULL);
  if (!fuse || fuse_mount(fuse, words[1]) != 0) errx(1, "cannot mount %s", words[1]);
  pthread_t server;
  if (pthread_create(&server, NULL, serve, fuse) == 0)
    for (char line[64]; fgets(line, sizeof line, stdin);) dprintf(STDOUT_FILENO, "%ld\n", obey(line));
  _exit(umount2(words[1], MNT_DETACH) != 0);
}
