/*
 * The content of the disk. One sector in the first MiB, the header, determines all that follows that MiB.
 *
 * The initialization and each growth add an extent. The guest covers an extent with chunks of 1 MiB: all of it up to
 * 256 MiB, and otherwise 256 chunks that are spread from its first MiB to its last. The chunks of the first extent
 * are the ring. Consecutive records go to different chunks, so a copy that misses a write is not saved by the next.
 *
 * Data is flushed before the header names it. After a crash, only the record after the header's is in doubt, and each
 * of its sectors is either old or new. Nothing is overwritten unless it was just found to be correct.
 */
#include "guest.h"

enum { HEADER_OFFSET = MIB / 2, MOST_CHUNKS = 256, RECORD = 4096, RECORDS_PER_CHUNK = MIB / RECORD };
/* The record number of a place that no record has reached. */
enum { FILLER = 0 };

struct header header;
_Static_assert(sizeof header <= SECTOR, "Only a single sector is written atomically.");
static u8 buffer[MIB] PAGE_ALIGNED;
static union { struct header header; u8 bytes[PAGE]; } stored PAGE_ALIGNED;

static u32 start_mib(u32 extent) { return extent == 0 ? 1 : header.end_mib[extent - 1]; }
static u32 size_mib(u32 extent) { return header.end_mib[extent] - start_mib(extent); }
static u32 chunks(u32 extent) { return size_mib(extent) < MOST_CHUNKS ? size_mib(extent) : MOST_CHUNKS; }
static u32 ring_slots(void) { return chunks(0) * RECORDS_PER_CHUNK; }

static u64 chunk_offset(u32 extent, u32 chunk) {
  if (chunk == chunks(extent) - 1) return (u64)(header.end_mib[extent] - 1) * MIB;
  return (u64)(start_mib(extent) + chunk * (size_mib(extent) / chunks(extent))) * MIB;
}

static u32 sector_key(u64 offset, u32 record) {
  u32 parts[] = {header.seed, offset >> 32, offset, record};
  return checksum(parts, sizeof parts);
}

static bool write_pattern(u64 offset, u32 bytes, u32 record) {
  for (u32 at = 0; at < bytes; at += SECTOR) pattern_fill(buffer + at, SECTOR, sector_key(offset + at, record));
  return disk_write(offset, buffer, bytes);
}

/* Each sector must belong to one of the two records. */
static bool verify(const u8 *data, u64 offset, u32 record, u32 alternative) {
  for (u32 at = 0; at < RECORD; at += SECTOR)
    if (!pattern_matches(data + at, SECTOR, sector_key(offset + at, record)) &&
        !pattern_matches(data + at, SECTOR, sector_key(offset + at, alternative)))
      return fail(DISK_DAMAGE, offset + at);
  return 1;
}

/* Returns the record that a slot holds once the records 1 to `last` are written. */
static u32 record_in(u32 slot, u32 last) { return last <= slot ? FILLER : last - (last - 1 - slot) % ring_slots(); }

static bool verify_slot(const u8 *data, u64 offset, u32 slot) {
  return verify(data, offset, record_in(slot, header.record), record_in(slot, header.record + 1));
}

static u32 header_checksum(void) { return checksum(&header, sizeof header - sizeof header.checksum); }

/* If this fails, the guest reports only the fault from then on, and never the header that it could not store. */
static void commit(void) {
  header.checksum = header_checksum();
  stored.header = header;
  if (disk_flush() && disk_write(HEADER_OFFSET, &stored, sizeof stored)) disk_flush();
}

static bool verify_size(void) {
  return disk_mib() >= start_mib(header.extents) || fail(DISK_SHRANK, (u64)disk_mib() * MIB);
}

static bool verify_stored_header(void) {
  if (!disk_read(HEADER_OFFSET, buffer, PAGE)) return 0;
  return checksum(buffer, sizeof header) == checksum(&header, sizeof header) || fail(DISK_DAMAGE, HEADER_OFFSET);
}

void records_start(void) {
  if (!disk_start() || !disk_read(HEADER_OFFSET, &stored, sizeof stored)) return;
  header = stored.header;
  if (!header.seed && !header.record && !header.extents) return;
  if (header.checksum != header_checksum()) fail(DISK_DAMAGE, HEADER_OFFSET);
  /* A killed guest may have left the header in the host's cache. */
  else if (verify_size()) commit();
}

void records_append(void) {
  u32 slot = header.record % ring_slots();
  u64 offset = chunk_offset(0, slot % chunks(0)) + slot / chunks(0) * RECORD;
  if (!verify_stored_header() || !disk_read(offset, buffer, RECORD) || !verify_slot(buffer, offset, slot)) return;
  if (!write_pattern(offset, RECORD, header.record + 1)) return;
  header.record++;
  commit();
}

static bool check_chunk(u32 extent, u32 chunk) {
  u64 offset = chunk_offset(extent, chunk);
  bool good = disk_read(offset, buffer, MIB);
  for (u32 at = 0; good && at < MIB; at += RECORD)
    good = extent == 0 ? verify_slot(buffer + at, offset + at, at / RECORD * chunks(0) + chunk)
                       : verify(buffer + at, offset + at, FILLER, FILLER);
  return good;
}

void records_check(void) {
  if (!verify_size() || !verify_stored_header()) return;
  for (u32 extent = 0; extent < header.extents; extent++)
    for (u32 chunk = 0; chunk < chunks(extent); chunk++) {
      if (!check_chunk(extent, chunk)) return;
      report_progress();
    }
}

/* Adds an extent for the part of the disk that has none, if there is such a part. */
enum fault records_cover_disk(u32 seed) {
  u32 extent = header.extents;
  if (disk_mib() <= start_mib(extent)) return extent == 0 ? NO_DISK : NO_FAULT;
  if (extent == MOST_EXTENTS) return TOO_MANY_EXTENTS;
  header.seed = seed;
  header.end_mib[header.extents++] = disk_mib();
  for (u32 chunk = 0; chunk < chunks(extent); chunk++) {
    if (!write_pattern(chunk_offset(extent, chunk), MIB, FILLER)) return WRITE_ERROR;
    /* A single flush at the end could keep the guest silent for too long on slow storage. */
    if (chunk % 16 == 15 && !disk_flush()) return FLUSH_ERROR;
    report_progress();
  }
  commit();
  return NO_FAULT;
}

u32 records_covered_mib(void) {
  u32 sum = 0;
  for (u32 extent = 0; extent < header.extents; extent++) sum += chunks(extent);
  return sum;
}
