import assert from 'node:assert/strict';
import { test } from 'node:test';
import { quotaOf } from './directory-quota.ts';
import { mayExceedQuota } from './mount-info.ts';

const mountinfo = `1 0 8:1 / / rw - ext4 /dev/sda1 rw,errors=remount-ro
2 1 8:2 / /xfs rw - xfs /dev/sda2 rw,prjquota
3 1 8:2 /a /bound rw - xfs /dev/sda2 rw,prjquota
4 1 0:41 / /z/team rw - zfs tank/team rw
5 4 0:42 / /z/team/x rw - zfs tank/team/x rw
6 4 0:43 / /z/team/y rw - zfs tank/team/y rw
7 1 0:44 / /z/free rw - zfs tank/free rw
8 1 8:3 / /ext rw - ext4 /dev/sda3 rw,prjquota
9 1 8:4 / /users rw - xfs /dev/sda4 rw,usrquota
10 1 8:5 / /plain rw - xfs /dev/sda5 rw,noquota
`;
const free: Readonly<Record<string, number>> = {
  '/xfs': 9000,
  '/xfs/open': 8995,
  '/xfs/a': 100,
  '/xfs/a/inner': 100,
  '/xfs/b': 100,
  '/bound': 100,
  '/z/team': 50,
  '/z/team/x': 50,
  '/z/team/y': 50,
  '/z/free': 7000,
};
const quota = (path: string) =>
  quotaOf(mountinfo, path, async (directory) => free[directory] ?? Promise.reject(new Error('denied')));

test('a directory with as much space as its file system has no quota', async () => {
  for (const path of ['/xfs', '/xfs/open', '/z/free']) assert.equal(await quota(path), undefined, path);
});

test('projects with equal limits have different quotas, and the directories of one project the same', async () => {
  const a = await quota('/xfs/a');
  assert.equal(a?.file_system_free_mib, 9000);
  assert.deepEqual(await quota('/xfs/a/inner'), a);
  assert.deepEqual(await quota('/bound'), a);
  assert.notEqual((await quota('/xfs/b'))?.id, a?.id);
});

test('ZFS datasets share the quota of their parent', async () => {
  const x = await quota('/z/team/x');
  assert.equal(x?.file_system_free_mib, 7000);
  assert.deepEqual(await quota('/z/team/y'), x);
});

test('only some file systems are known to return no EDQUOT', () => {
  const paths = ['/srv', '/xfs/a', '/plain', '/ext', '/users', '/z/free'];
  assert.deepEqual(
    paths.filter((path) => mayExceedQuota(mountinfo, path)),
    ['/ext', '/users', '/z/free'],
  );
});
