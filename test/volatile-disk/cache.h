/* The unsynced pages of files whose stable data is in ordinary files. The caller serializes all calls. */
#include <stdbool.h>
#include <sys/types.h>

struct file {
  struct file *next;
  ino_t inode;
  int stable_fd;
  int descriptors;
  int failed_syncs;
  /* False if the kernel may have cached pages from before a power cut. */
  bool kernel_cache_valid;
  struct page *dirty;
  /* The same pages by their numbers. */
  struct page **index;
  off_t index_length;
};

/* Takes over the descriptor of the stable file. */
struct file *cache_open(int stable_fd);
void cache_forget_deleted(void);
off_t cache_size(struct file *file);
void cache_resize(struct file *file, off_t size);
off_t cache_read(struct file *file, char *data, off_t length, off_t offset);
/* Punches a hole if `data` is NULL. `dsync_thread` is the writing thread if it used O_DSYNC, and otherwise 0. */
void cache_write(struct file *file, const char *data, off_t length, off_t offset, pid_t dsync_thread);
/* Stores the dirty pages, or drops them if `fail` is set. */
void cache_sync(struct file *file, pid_t thread, bool fail);
/* Returns the number of pages whose last write was lost. */
long cache_cut_power(long seed);
