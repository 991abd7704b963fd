/* Lets the gate start, watch and stop the threads of the fast path. fast-path.ts describes the functions. */
#include "fast-path.h"
#include "holes.h"
#include <errno.h>
#include <fcntl.h>
#include <node_api.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct thread {
  struct end end;
  pthread_t id;
  bool is_running;
  napi_threadsafe_function on_end;
  /* The memory is freed when both JavaScript's handle and `on_end` are gone. */
  int owners;
};

static void *run(void *argument) {
  struct thread *thread = argument;
  /* A signal handler would interrupt the blocking calls. */
  sigset_t signals;
  sigfillset(&signals);
  pthread_sigmask(SIG_BLOCK, &signals, NULL);
  pthread_setname_np(pthread_self(), "fast-path");
  if (thread->end.qemu_fd >= 0) run_primary(&thread->end);
  else run_secondary(&thread->end);
  napi_call_threadsafe_function(thread->on_end, NULL, napi_tsfn_nonblocking);
  napi_release_threadsafe_function(thread->on_end, napi_tsfn_release);
  return NULL;
}

static void interrupt(struct end *end) {
  end->stopping = true;
  if (end->link_fd >= 0) shutdown(end->link_fd, SHUT_RDWR);
  if (end->qemu_fd >= 0) shutdown(end->qemu_fd, SHUT_RDWR);
}

static void join(struct thread *thread) {
  struct end *end = &thread->end;
  interrupt(end);
  if (thread->is_running) pthread_join(thread->id, NULL);
  thread->is_running = false;
  SSL_free(end->tls);
  end->tls = NULL;
  int *fds[] = {&end->link_fd, &end->qemu_fd, &end->flush_fd, &end->announcement_fd};
  for (int at = 0; at < 4; at++) {
    if (*fds[at] >= 0) close(*fds[at]);
    *fds[at] = -1;
  }
}

static void release(napi_env env, void *data, void *hint) {
  struct thread *thread = data;
  if (--thread->owners > 0) return;
  join(thread);
  free(thread);
}

/* The thread gets descriptors of its own, so that Node may close its sockets at any time. */
static bool copy_descriptor(napi_env env, napi_value value, bool blocks, int *copy) {
  int fd;
  if (napi_get_value_int32(env, value, &fd) != napi_ok || (*copy = fcntl(fd, F_DUPFD_CLOEXEC, 0)) < 0) return false;
  return fcntl(*copy, F_SETFL, blocks ? 0 : O_NONBLOCK) == 0;
}

static napi_value start(napi_env env, napi_callback_info info) {
  napi_value args[8], handle, name;
  size_t count = 8, key_bytes;
  void *key;
  struct thread *thread = calloc(1, sizeof *thread);
  if (!thread || napi_create_external(env, thread, release, NULL, &handle) != napi_ok) abort();
  thread->owners = 1;
  struct end *end = &thread->end;
  end->link_fd = end->qemu_fd = end->flush_fd = end->announcement_fd = -1;
  errno = EINVAL;
  if (napi_get_cb_info(env, info, &count, args, NULL, NULL) == napi_ok &&
      napi_get_buffer_info(env, args[1], &key, &key_bytes) == napi_ok && key_bytes == KEY_BYTES &&
      napi_get_value_string_utf8(env, args[2], end->path, sizeof end->path, NULL) == napi_ok &&
      napi_get_value_int64(env, args[3], (int64_t *)&end->size_bytes) == napi_ok &&
      copy_descriptor(env, args[4], true, &end->link_fd) &&
      (count == 5 ||
       (copy_descriptor(env, args[5], true, &end->qemu_fd) && copy_descriptor(env, args[6], false, &end->flush_fd))) &&
      (count < 8 || copy_descriptor(env, args[7], false, &end->announcement_fd)) &&
      napi_create_string_utf8(env, "fast-path", NAPI_AUTO_LENGTH, &name) == napi_ok &&
      napi_create_threadsafe_function(env, args[0], NULL, name, 0, 1, thread, release, NULL, NULL, &thread->on_end) ==
          napi_ok) {
    thread->owners += 1;
    memcpy(end->key, key, KEY_BYTES);
    thread->is_running = (errno = pthread_create(&thread->id, NULL, run, thread)) == 0;
    if (thread->is_running) return handle;
    napi_release_threadsafe_function(thread->on_end, napi_tsfn_release);
  }
  fail(end, "the fast path cannot be started: %m");
  join(thread);
  napi_throw_error(env, NULL, end->reason);
  return NULL;
}

static struct thread *thread_of(napi_env env, napi_callback_info info, bool *flag) {
  napi_value args[2];
  size_t count = 2;
  void *thread;
  if (napi_get_cb_info(env, info, &count, args, NULL, NULL) != napi_ok ||
      napi_get_value_external(env, args[0], &thread) != napi_ok ||
      (flag && napi_get_value_bool(env, args[1], flag) != napi_ok))
    abort();
  return thread;
}

static napi_value stop(napi_env env, napi_callback_info info) {
  bool waits;
  struct thread *thread = thread_of(env, info, &waits);
  if (waits) join(thread);
  else interrupt(&thread->end);
  return NULL;
}

static void set_number(napi_env env, napi_value object, const char *name, double number) {
  napi_value value;
  if (napi_create_double(env, number, &value) == napi_ok) napi_set_named_property(env, object, name, value);
}

static napi_value status(napi_env env, napi_callback_info info) {
  struct thread *thread = thread_of(env, info, NULL);
  struct end *end = &thread->end;
  napi_value object, reason;
  if (napi_create_object(env, &object) != napi_ok ||
      napi_create_string_utf8(env, thread->is_running ? "" : end->reason, NAPI_AUTO_LENGTH, &reason) != napi_ok)
    return NULL;
  napi_set_named_property(env, object, "reason", reason);
  int64_t since_us = end->write_waits_since_us, sync_us = end->sync_waits_since_us;
  if (since_us == 0 || (sync_us != 0 && sync_us < since_us)) since_us = sync_us;
  if (since_us != 0) set_number(env, object, "waiting_ms", (now_us() - since_us) / 1000.0);
  set_number(env, object, "bytes", end->bytes);
  set_number(env, object, "in_flight", end->in_flight);
  set_number(env, object, "unsynced", end->unsynced);
  set_number(env, object, "flush_unanswered", end->flush_unanswered);
  set_number(env, object, "replica_failed", end->replica_failed);
  return object;
}

NAPI_MODULE_INIT() {
  /* The module uses Node's own OpenSSL, so it exports nothing to a Node that has another major version of it. */
  if (OPENSSL_version_major() != OPENSSL_VERSION_MAJOR) return exports;
  napi_property_descriptor functions[] = {
      {.utf8name = "start", .method = start},
      {.utf8name = "stop", .method = stop},
      {.utf8name = "status", .method = status},
      {.utf8name = "holeEnd", .method = hole_end},
  };
  napi_define_properties(env, exports, sizeof functions / sizeof *functions, functions);
  return exports;
}
