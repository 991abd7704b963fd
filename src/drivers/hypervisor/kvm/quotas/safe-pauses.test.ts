import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isUncached } from '../hardware/guest-devices.ts';
import { withSafePauses } from './quota-errors.ts';

const mountinfo = `1 0 8:1 / / rw - ext4 /dev/sda1 rw
2 1 0:50 / /nfs rw - nfs4 filer:/guests rw,vers=4.2
`;

test('an image on NFS bypasses the cache, which would lose the writes that a full share refuses', () => {
  const hvparams = { disk_cache: 'writeback' };
  const uncached = (path) => isUncached(hvparams, withSafePauses(hvparams, { path }, mountinfo, path));
  assert.deepEqual(['/nfs/web/disk', '/srv/web/disk'].map(uncached), [true, false]);
});
