import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hugePageKib } from './exclusive-memory.ts';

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
