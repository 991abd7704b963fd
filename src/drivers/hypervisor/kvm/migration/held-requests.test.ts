import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { guestFiles, writeGuestRecord } from '../guest-directory.ts';
import type { QmpClient } from '../qmp.ts';
import { refuseHeldRequests } from './held-requests.ts';

test('a full disk prevents a migration only with a controller that would lose the request', async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'held-'));
  t.after(() => rm(dir, { recursive: true }));
  const files = guestFiles(dir, 'a');
  await mkdir(files.directory);
  const check = async (
    scsi_controller_type: string,
    status: string,
    state = 'io-error',
    failed_before?: number,
  ) => {
    const guest = guestSpec({ hvparams: { disk_type: 'scsi', scsi_controller_type } });
    await writeGuestRecord(files, { version: 1, guest, paused: false, accel: 'tcg' });
    const answers: Record<string, unknown> = {
      'query-block': [{}, { 'io-status': status }],
      'query-blockstats': [{ stats: { failed_wr_operations: 2, wr_operations: 9 } }],
      'query-status': { status: state },
    };
    const client = { execute: async (command: string) => answers[command] } as unknown as QmpClient;
    return refuseHeldRequests(client, files, failed_before);
  };
  await check('lsi', 'nospace', 'finish-migrate', await check('lsi', 'nospace', 'running'));
  await assert.rejects(check('lsi', 'nospace', 'finish-migrate', 1), /full disk/);
  await check('pvscsi', 'ok');
  await check('virtio-scsi-pci', 'nospace');
  await check('mptsas1068', 'nospace');
  for (const controller of ['pvscsi', 'lsi', 'megasas'])
    await assert.rejects(check(controller, 'nospace'), /cannot migrate while it waits for a full disk/);
});
