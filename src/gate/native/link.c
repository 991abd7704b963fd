/*
 * The connection between the two ends. Node cannot hand over a TLS session, so this begins another one on the same
 * socket. Both gates derive its pre-shared key from their own session, in which they have authenticated each other.
 */
#include "fast-path.h"
#include <endian.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

int64_t now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000LL + now.tv_nsec / 1000;
}

bool fail(struct end *end, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  if (end->reason[0] == '\0') vsnprintf(end->reason, sizeof end->reason, format, arguments);
  va_end(arguments);
  return false;
}

bool is_cacheable_write(const struct end *end, const struct request *request) {
  uint16_t type = be16toh(request->type), flags = be16toh(request->flags);
  uint64_t offset = be64toh(request->offset), length = be32toh(request->length);
  bool is_plain = (type == COMMAND_WRITE && flags == 0) || (type == COMMAND_ZERO && (flags & ~FLAG_NO_HOLE) == 0);
  return is_plain && length > 0 && length <= MAX_REQUEST_BYTES && offset <= end->size_bytes &&
         length <= end->size_bytes - offset;
}

static unsigned server_key(SSL *tls, const char *identity, unsigned char *key, unsigned room) {
  const struct end *end = SSL_get_app_data(tls);
  if (room < KEY_BYTES) return 0;
  memcpy(key, end->key, KEY_BYTES);
  return KEY_BYTES;
}

static unsigned client_key(SSL *tls, const char *hint, char *identity, unsigned identity_room, unsigned char *key,
                           unsigned room) {
  snprintf(identity, identity_room, "skein");
  return server_key(tls, identity, key, room);
}

bool link_open(struct end *end, bool is_server) {
  SSL_CTX *context = SSL_CTX_new(TLS_method());
  SSL *tls = end->tls = context ? SSL_new(context) : NULL;
  SSL_CTX_free(context);
  if (!tls || !SSL_set_fd(tls, end->link_fd) || !SSL_set_min_proto_version(tls, TLS1_3_VERSION) ||
      !SSL_set_ciphersuites(tls, "TLS_AES_128_GCM_SHA256") || !SSL_set_num_tickets(tls, 0))
    return fail(end, "TLS cannot be set up");
  SSL_set_app_data(tls, end);
  SSL_set_psk_server_callback(tls, server_key);
  SSL_set_psk_client_callback(tls, client_key);
  SSL_set_read_ahead(tls, 1);
  SSL_set_default_read_buffer_len(tls, 64 << 10);
  /* OpenSSL reports a session as reused if the peer has proven that it has the key. */
  if ((is_server ? SSL_accept(tls) : SSL_connect(tls)) != 1 || !SSL_session_reused(tls))
    return fail(end, "the TLS handshake of the fast path failed");

  /* Without this buffer, each record of 16 KiB would take a system call. */
  BIO *buffer = BIO_new(BIO_f_buffer()), *socket = BIO_new_socket(end->link_fd, BIO_NOCLOSE);
  if (!buffer || !socket || BIO_set_write_buffer_size(buffer, BUFFER_BYTES) != 1) {
    BIO_free(buffer);
    BIO_free(socket);
    return fail(end, "out of memory");
  }
  SSL_set0_wbio(tls, BIO_push(buffer, socket));
  return true;
}

static bool closed(struct end *end) { return fail(end, "the peer closed the connection"); }

bool link_read(struct end *end, void *data, size_t length) {
  for (size_t done = 0, count; done < length; done += count)
    if (!SSL_read_ex(end->tls, (char *)data + done, length - done, &count)) return closed(end);
  return true;
}

static bool encrypt_data(struct end *end, const void *data, size_t length) {
  /* RFC 8446 allows about 360 GiB under one AES-GCM key, and OpenSSL does not change the key by itself. */
  end->bytes_under_key += length;
  if (end->bytes_under_key > 1 << 30 && SSL_key_update(end->tls, SSL_KEY_UPDATE_NOT_REQUESTED))
    end->bytes_under_key = 0;
  return SSL_write(end->tls, data, length) > 0 || closed(end);
}

static bool encrypt_output(struct end *end) {
  size_t length = end->output_bytes;
  end->output_bytes = 0;
  return length == 0 || encrypt_data(end, end->output, length);
}

bool link_write(struct end *end, const void *data, size_t length) {
  if (length > sizeof end->output - end->output_bytes) return encrypt_output(end) && encrypt_data(end, data, length);
  memcpy(end->output + end->output_bytes, data, length);
  end->output_bytes += length;
  return true;
}

bool link_flush(struct end *end) {
  return encrypt_output(end) && (BIO_flush(SSL_get_wbio(end->tls)) > 0 || closed(end));
}

bool link_has_input(const struct end *end) { return SSL_has_pending(end->tls); }
