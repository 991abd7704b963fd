import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cdrom_images } from '../../../../config/hypervisors/kvm-values.ts';
import { hasRemoteCdrom } from './cdrom-drives.ts';

test('a URL in any drive is a remote CD-ROM, and a path is not', () => {
  for (const name of cdrom_images) {
    assert.equal(hasRemoteCdrom({ [name]: 'https://example.org/a.iso' }), true);
    assert.equal(hasRemoteCdrom({ [name]: '/srv/a.iso' }), false);
  }
});
