/*
 * Usage: writer DISK ADDRESS PORT. Writes the records of ../record-guest.ts from a Linux guest, because a
 * PV or PVH guest cannot run a boot sector. It reports in UDP datagrams, which unlike TCP do not hide that
 * two copies of a guest say the same. Each names the record after which this boot began:
 * - `A n first`: record n is on stable storage.
 * - `E n first`: after record n a request failed, or the disk had been changed by another writer.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { sector_bytes = 512, head_sector = 1, first_sector = 2, record_sectors = 1 << 18, pause_us = 100000 };

static _Alignas(4096) uint32_t sector[sector_bytes / 4];

static int readHead(int disk) {
  return pread(disk, sector, sector_bytes, head_sector * sector_bytes) == sector_bytes;
}

static int writeSector(int disk, off_t index) {
  return pwrite(disk, sector, sector_bytes, index * sector_bytes) == sector_bytes;
}

static int writeRecord(int disk, uint32_t n) {
  sector[0] = n;
  for (int at = 1; at < sector_bytes / 4; at += 1) sector[at] = sector[at - 1] * 1664525 + 1013904223;
  return writeSector(disk, first_sector + n % record_sectors) && writeSector(disk, head_sector);
}

int main(int argc, char **argv) {
  if (argc != 4) return 2;
  const int disk = open(argv[1], O_RDWR | O_DIRECT | O_SYNC);
  const int out = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
  const struct sockaddr_in to = {
      .sin_family = AF_INET, .sin_addr.s_addr = inet_addr(argv[2]), .sin_port = htons(atoi(argv[3]))};
  if (out < 0 || !readHead(disk)) {
    perror("writer");
    return 1;
  }
  const uint32_t first = sector[0];
  // An error is repeated for ever, so that a lost datagram cannot hide it.
  for (uint32_t n = first, ok = 1;; usleep(pause_us)) {
    ok = ok && readHead(disk) && sector[0] == n && writeRecord(disk, n + 1);
    if (ok) n += 1;
    char line[32];
    const int length = snprintf(line, sizeof line, "%c %u %u\n", ok ? 'A' : 'E', n, first);
    sendto(out, line, length, 0, (const struct sockaddr *)&to, sizeof to);
  }
}
