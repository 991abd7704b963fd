/*
 * The guest of `skein cluster burnin` runs the client's commands, and writes records between them. After a fault it
 * writes nothing more, which preserves the damage, and it answers every command with that fault.
 */
#include "guest.h"

/* protocol.ts has the same numbers. */
enum { STATUS, SET_MARK, INITIALIZE, CHECK, USE_GROWTH, SET_MEMORY_LOAD, CHECK_MEMORY, PING, PASSED_ID, COUNT_USB };
enum { WORKING, DONE, FAILED };
enum { TICKS_PER_RECORD = TICKS_PER_SECOND / 10 };

static enum fault first_fault;
static u64 fault_offset;
static u32 boot_record, mark;
static bool memory_load;
static struct message request, answer;

bool fail(enum fault fault, u64 offset) {
  if (first_fault) return 0;
  first_fault = fault;
  fault_offset = offset;
  return 0;
}

/* The serial port is slow, so frequent reports would lower the measured disk rates. */
void report_progress(void) {
  static u32 reported;
  if (ticks - reported < TICKS_PER_SECOND / 10) return;
  reported = ticks;
  serial_send(&(struct message){request.tag, WORKING, {0}});
}

void idle(void) {
  machine_sleep();
  network_serve();
}

static enum fault ping(u32 nic, u32 bytes, const void *peer_mac) {
  if (nic >= MOST_NICS || !nic_ports[nic]) return NO_NIC;
  if (bytes < LEAST_FRAME || bytes > MOST_FRAME) return BAD_REQUEST;
  answer.values[0] = network_ping(nic, peer_mac, bytes, request.tag);
  return NO_FAULT;
}

/* Returns the reason if it refuses the request. Unlike a fault, a refusal is not remembered. */
static enum fault execute(void) {
  enum fault refusal = NO_FAULT;
  u32 argument = request.values[0];
  if (!header.seed && (request.kind == CHECK || request.kind == USE_GROWTH)) return NOT_INITIALIZED;
  switch (request.kind) {
  case STATUS:
    answer = (struct message){request.tag, DONE, {header.seed, header.record, boot_record, mark, disk_mib()}};
    break;
  case INITIALIZE:
    if (!header.seed) refusal = records_cover_disk(argument);
    else if (header.seed != argument) refusal = OTHER_SEED;
    answer.values[0] = records_covered_mib();
    break;
  case CHECK:
    records_check();
    answer.values[0] = records_covered_mib();
    break;
  case SET_MARK: mark = argument; break;
  case SET_MEMORY_LOAD: memory_load = argument; break;
  case CHECK_MEMORY: memory_check(); break;
  case PASSED_ID: answer.values[0] = passed_id(argument); break;
  case COUNT_USB: answer.values[0] = passed_usb_devices(); break;
  case USE_GROWTH: return records_cover_disk(header.seed);
  case PING: return ping(argument, request.values[1], &request.values[2]);
  default: return BAD_REQUEST;
  }
  return refusal;
}

/* A request that was sent again only gets its answer again. */
static void serve_request(void) {
  if (request.tag != answer.tag) {
    answer = (struct message){request.tag, DONE, {0}};
    enum fault fault = first_fault ? NO_FAULT : execute();
    if (first_fault) fault = first_fault;
    if (fault) answer = (struct message){request.tag, FAILED, {fault, fault_offset, fault_offset >> 32}};
  }
  serial_send(&answer);
}

static void do_paced_work(void) {
  static u32 record_tick, memory_tick;
  /* The memory load makes up for at most a second that was spent waiting for the disk. */
  if (ticks - memory_tick > TICKS_PER_SECOND) memory_tick = ticks - TICKS_PER_SECOND;
  for (; memory_tick != ticks; memory_tick++)
    if (memory_load && !first_fault) memory_rewrite();
  if (first_fault || !header.seed || ticks - record_tick < TICKS_PER_RECORD) return;
  records_append();
  /* The pause counts from the end of the write, so that a slow disk leaves time for the console. */
  record_tick = ticks;
}

void main(void) {
  machine_start();
  serial_start();
  network_start();
  records_start();
  boot_record = header.record;
  for (;;) {
    obey_power_button();
    do_paced_work();
    if (serial_receive(&request)) serve_request();
    /* Ticks are counted only during sleep, so even a busy console must not skip it. */
    idle();
  }
}
