/** Backs up a guest that writes numbered records, and checks the restored disks. */

import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CreatedBackup } from '../../../src/ops/verbs/backup-verbs.ts';
import { cliOk, type Lab, submitAndWait, waitUntil } from '../../cluster/support.ts';
import { consoleLog, runsOnce } from '../../cluster/support-guest.ts';
import { imagesOf } from '../../long/add-record-guest.ts';
import { record, recordOffset, sector_bytes } from '../../long/record-guest.ts';

/** The guest's records stay below this offset. */
export const static_offset = 16 << 20;

export const skein = (lab: Lab, line: string, via = 'n1'): Promise<string> =>
  cliOk(lab, via, line.split(' '), { timeout_ms: 180_000 });

/** Waits until the guest has written some more records. Returns the number of the last one. */
export async function moreRecords(lab: Lab, name: string, via = 'n1'): Promise<number> {
  const { node } = await runsOnce(lab, via, name);
  await waitUntil(() => existsSync(join(lab.node(node).run_dir, 'kvm', name, 'console.log')), 'its console');
  const last = (): number =>
    Number.parseInt([...consoleLog(lab, node, name).matchAll(/A ([0-9a-f]{8})\n/g)].at(-1)?.[1] ?? '0', 16);
  const first = last();
  await waitUntil(() => last() > first + 2, `records of ${name}`);
  return last();
}

export interface RecordBackup extends CreatedBackup {
  /** The guest had reported this record before the backup began. */
  readonly acknowledged: number;
}

export async function backUp(lab: Lab, name: string, target: string, via = 'n1'): Promise<RecordBackup> {
  const acknowledged = await moreRecords(lab, name, via);
  const job = await submitAndWait(lab, via, { OP_ID: 'OP_BACKUP_CREATE', instance_name: name, target });
  assert.equal(job.status, 'success', JSON.stringify(job.ops[0]!.result));
  return { ...(job.ops[0]!.result as CreatedBackup), acknowledged };
}

/**
 * Asserts that the disk has every record up to its last one and none after that, and that the data which the
 * guest never changes is intact.
 */
export function assertUnbroken(disk: Buffer, acknowledged: number, original: Buffer): void {
  const last = disk.readUInt32LE(sector_bytes);
  assert.ok(last >= acknowledged, `it ends at record ${last}, but ${acknowledged} was acknowledged`);
  for (let n = 1; n <= last; n++)
    assert.ok(
      disk.subarray(recordOffset(n), recordOffset(n + 1)).equals(record(n)),
      `record ${n} of ${last}`,
    );
  // Record last + 1 may be there, because the guest writes a record before it counts it.
  const beyond = disk.subarray(recordOffset(last + 2), static_offset);
  assert.ok(beyond.equals(Buffer.alloc(beyond.length)), 'it has records from after its instant');
  assert.ok(disk.subarray(static_offset).equals(original.subarray(static_offset)), 'the other data differs');
}

export async function diskOf(lab: Lab, name: string, via = 'n1'): Promise<Buffer> {
  return readFileSync((await imagesOf(lab, via, name))[0]!);
}

export async function assertRestores(
  lab: Lab,
  name: string,
  backup: Pick<RecordBackup, 'id' | 'acknowledged'>,
  via = 'n1',
): Promise<void> {
  await skein(lab, `backup restore ${name} ${backup.id} --as restored -t sharedfile -n ${via}`, via);
  assertUnbroken(await diskOf(lab, 'restored', via), backup.acknowledged, await diskOf(lab, name, via));
  await skein(lab, 'instance remove -f restored', via);
}
