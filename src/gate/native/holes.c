/* Finds the end of a hole in a file, for which Node has no function. fast-path.ts describes it. */
#include "holes.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct search {
  char path[4096];
  int64_t offset;
  napi_deferred result;
  napi_async_work work;
};

/* After any error the offset is unchanged, so that nothing is taken for a hole. */
static void seek(napi_env env, void *data) {
  struct search *search = data;
  struct stat file;
  if (stat(search->path, &file) != 0 || !S_ISREG(file.st_mode)) return;
  int fd = open(search->path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return;
  off_t end = lseek(fd, search->offset, SEEK_DATA);
  if (end < 0 && errno == ENXIO) end = file.st_size;
  if (end > search->offset) search->offset = end;
  close(fd);
}

static void finish(napi_env env, napi_status status, void *data) {
  struct search *search = data;
  napi_value offset;
  if (napi_create_int64(env, search->offset, &offset) == napi_ok) napi_resolve_deferred(env, search->result, offset);
  napi_delete_async_work(env, search->work);
  free(search);
}

napi_value hole_end(napi_env env, napi_callback_info info) {
  napi_value args[2], promise, name;
  size_t count = 2;
  struct search *search = calloc(1, sizeof *search);
  if (!search || napi_get_cb_info(env, info, &count, args, NULL, NULL) != napi_ok ||
      napi_get_value_string_utf8(env, args[0], search->path, sizeof search->path, NULL) != napi_ok ||
      napi_get_value_int64(env, args[1], &search->offset) != napi_ok ||
      napi_create_promise(env, &search->result, &promise) != napi_ok ||
      napi_create_string_utf8(env, "hole-end", NAPI_AUTO_LENGTH, &name) != napi_ok ||
      napi_create_async_work(env, NULL, name, seek, finish, search, &search->work) != napi_ok ||
      napi_queue_async_work(env, search->work) != napi_ok)
    abort();
  return promise;
}
