/* See cache.h. An error of the underlying file system ends the program, so that it cannot look like a lost write. */
#include "cache.h"
#include <err.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define PAGE 4096
#define MUST(condition) ((condition) ? (void)0 : err(1, "%s", #condition))

struct page {
  struct page *next;
  off_t number;
  pid_t dsync_thread;
  /* NULL is a hole. */
  char *data;
  /* The unsynced contents that `data` replaced, if any. A power cut may leave these too. */
  char *earlier;
};

static struct file *files;

static struct stat status_of(int fd) {
  struct stat status;
  MUST(fstat(fd, &status) == 0);
  return status;
}

static struct page *find_page(struct file *file, off_t number) {
  return number < file->index_length ? file->index[number] : NULL;
}

static struct page *dirty_page(struct file *file, off_t number) {
  struct page *page = find_page(file, number);
  if (page) return page;
  if (number >= file->index_length) {
    MUST(file->index = reallocarray(file->index, 2 * number + 1, sizeof page));
    while (file->index_length <= 2 * number) file->index[file->index_length++] = NULL;
  }
  MUST(page = malloc(sizeof *page));
  *page = (struct page){.next = file->dirty, .number = number};
  return file->index[number] = file->dirty = page;
}

static void drop_page(struct file *file, struct page **link) {
  struct page *page = *link;
  *link = page->next;
  file->index[page->number] = NULL;
  free(page->data);
  free(page->earlier);
  free(page);
}

static void store_page(struct file *file, off_t number, const char *data) {
  off_t length = MIN(PAGE, cache_size(file) - number * PAGE);
  if (length <= 0) return;
  if (data) MUST(pwrite(file->stable_fd, data, length, number * PAGE) == length);
  else MUST(fallocate(file->stable_fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, number * PAGE, PAGE) == 0);
}

struct file *cache_open(int stable_fd) {
  ino_t inode = status_of(stable_fd).st_ino;
  struct file *file = files;
  while (file && file->inode != inode) file = file->next;
  if (file) {
    close(stable_fd);
    return file;
  }
  MUST(file = malloc(sizeof *file));
  *file = (struct file){.next = files, .inode = inode, .stable_fd = stable_fd};
  return files = file;
}

void cache_forget_deleted(void) {
  for (struct file **link = &files, *file; (file = *link);) {
    if (file->descriptors > 0 || status_of(file->stable_fd).st_nlink > 0) {
      link = &file->next;
      continue;
    }
    *link = file->next;
    while (file->dirty) drop_page(file, &file->dirty);
    close(file->stable_fd);
    free(file->index);
    free(file);
  }
}

off_t cache_size(struct file *file) { return status_of(file->stable_fd).st_size; }

void cache_resize(struct file *file, off_t size) {
  if (size < cache_size(file))
    for (struct page *page = file->dirty; page; page = page->next) {
      off_t kept = MIN(PAGE, MAX(0, size - page->number * PAGE));
      if (page->data) memset(page->data + kept, 0, PAGE - kept);
      if (page->earlier) memset(page->earlier + kept, 0, PAGE - kept);
    }
  MUST(ftruncate(file->stable_fd, size) == 0);
}

off_t cache_read(struct file *file, char *data, off_t length, off_t offset) {
  MUST((length = pread(file->stable_fd, data, length, offset)) >= 0);
  for (off_t at = offset, part; at < offset + length; at += part) {
    part = MIN(PAGE - at % PAGE, offset + length - at);
    struct page *page = find_page(file, at / PAGE);
    if (page && page->data) memcpy(data + (at - offset), page->data + at % PAGE, part);
    else if (page) memset(data + (at - offset), 0, part);
  }
  return length;
}

void cache_write(struct file *file, const char *data, off_t length, off_t offset, pid_t dsync_thread) {
  for (off_t at = offset, part; at < offset + length; at += part) {
    part = MIN(PAGE - at % PAGE, offset + length - at);
    char *contents = NULL;
    if (data || part < PAGE) {
      MUST(contents = calloc(1, PAGE));
      if (part < PAGE) cache_read(file, contents, PAGE, at - at % PAGE);
      if (data) memcpy(contents + at % PAGE, data + (at - offset), part);
      else memset(contents + at % PAGE, 0, part);
    }
    struct page *page = dirty_page(file, at / PAGE);
    free(page->earlier);
    page->earlier = page->data;
    page->data = contents;
    /* Once two threads wait for the page, the sync of either must store it. */
    if (dsync_thread) page->dsync_thread = page->dsync_thread && page->dsync_thread != dsync_thread ? -1 : dsync_thread;
  }
}

void cache_sync(struct file *file, pid_t thread, bool fail) {
  /* FUSE follows a write with O_DSYNC by a sync without a range. A real file system stores only that write. */
  bool ranged = false;
  for (struct page *page = file->dirty; page; page = page->next) ranged |= thread && page->dsync_thread == thread;
  for (struct page **link = &file->dirty, *page; (page = *link);) {
    if (ranged && page->dsync_thread != thread && page->dsync_thread != -1) {
      link = &page->next;
      continue;
    }
    if (!fail) store_page(file, page->number, page->data);
    drop_page(file, link);
  }
  if (fail) file->failed_syncs++;
}

long cache_cut_power(long seed) {
  long lost = 0;
  srand48(seed);
  for (struct file *file = files; file; file = file->next) {
    file->kernel_cache_valid = false;
    for (struct page *page; (page = file->dirty); drop_page(file, &file->dirty)) {
      long fate = lrand48() % 3;
      if (fate == 0) store_page(file, page->number, page->data);
      else lost++;
      if (fate == 1 && page->earlier) store_page(file, page->number, page->earlier);
    }
  }
  return lost;
}
