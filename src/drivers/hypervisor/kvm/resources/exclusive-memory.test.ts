import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allocationMs, hugePageKib } from './exclusive-memory.ts';

test('the page size is that of the hugetlbfs mount that contains mem_path', () => {
  const mounts = `/dev/sda1 / ext4 rw 0 0
hugetlbfs /dev/hugepages hugetlbfs rw,relatime,pagesize=2M 0 0
none /dev/hugepages1G hugetlbfs rw,pagesize=1024M 0 0
tmpfs /dev/shm tmpfs rw 0 0
`;
  const paths = ['/dev/hugepages', '/dev/hugepages/skein', '/dev/hugepages1G', '/dev/shm', '/srv', ''];
  const sizes = paths.map((mem_path) => hugePageKib({ mem_path }, mounts));
  assert.deepEqual(sizes, [2048, 2048, 1 << 20, 0, 0, 0]);
});

test('a start that allocates all memory gets a second for each GiB', () => {
  const guest = { memory_mib: 512 * 1024, hvparams: {} };
  assert.equal(allocationMs(guest), 0);
  assert.ok(allocationMs({ ...guest, exclusive_memory: true }) >= 512_000);
  assert.ok(allocationMs({ ...guest, hvparams: { mem_path: '/dev/hugepages' } }) >= 512_000);
});
