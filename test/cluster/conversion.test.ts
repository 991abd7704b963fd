/**
 * Converts a real guest's disk from one template to the next and back. The disk's contents must stay the
 * same, and the guest's counter must continue.
 */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { cli, cliOk, type Lab, leaderOf, othersThan, patience_ms, rowOf, suiteLab } from './support.ts';
import { addGuest, countOnConsole } from './support-guest.ts';
import { imagesOf, inSync, instance } from './support-mirror.ts';
import { storedIn } from './support-pools.ts';

const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');

describe('conversion of disks', { timeout: 900_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });
  let lab: Lab;
  let leader: string;
  let home: string;
  let second: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    [home = '', second = ''] = othersThan(lab, leader);
    await addGuest(lab, leader, instance, home, { template: 'file' });
  });

  const run = (...argv: readonly string[]) => cliOk(lab, leader, argv, { timeout_ms: 4 * patience_ms });
  const convert = (...argv: readonly string[]) => run('instance', 'modify', ...argv, instance);
  const hashesOn = (node: string): readonly string[] => imagesOf(lab, node).map(sha256);

  /**
   * Checks that the guest's counter continues above `after`, and shuts the guest down. Returns its last count
   * and the hash of its disk.
   */
  async function countAndStop(after: number): Promise<{ readonly count: number; readonly hash: string }> {
    const counts = await countOnConsole(lab, leader, instance, 3);
    assert.ok(counts[0]! > after, `it goes on from ${after}, not at ${counts[0]}`);
    await run('instance', 'shutdown', '--timeout', '20', instance);
    const [hash, ...others] = hashesOn(home);
    assert.deepEqual(others, [], 'one disk');
    return { count: counts.at(-1)!, hash: hash! };
  }

  test('file, mirror, detached and back, file, sharedfile: the same bytes each time', async () => {
    const as_file = await countAndStop(0);
    await convert('-t', 'mirror', '-n', second);
    await convert('--disk', '0:name=root', '--disk', 'add:size=16');
    await convert('--disk', 'root:detach');
    assert.deepEqual([hashesOn(home).length, hashesOn(second).length], [2, 1], 'detached, it has one copy');
    await convert('--disk', 'attach:name=root', '--disk', '0:remove');
    assert.deepEqual(hashesOn(home), [as_file.hash]);
    await run('instance', 'startup', instance);
    await inSync(lab, leader);
    const refused = await cli(lab, leader, ['instance', 'modify', '-t', 'file', instance]);
    assert.match(refused.stderr, /web1 is running and must be stopped before its disks are converted/);
    const mirrored = await countAndStop(as_file.count);
    assert.notEqual(mirrored.hash, as_file.hash, 'it has written since');
    assert.deepEqual(hashesOn(second), [mirrored.hash], 'both copies');

    await convert('-t', 'file');
    assert.deepEqual(hashesOn(home), [mirrored.hash]);
    assert.deepEqual(storedIn(lab.node(second).disk_dir!), [], 'the second copy is gone');
    await run('instance', 'startup', instance);
    const again = await countAndStop(mirrored.count);

    await convert('-t', 'sharedfile');
    assert.deepEqual(storedIn(lab.node(home).disk_dir!), [], 'the former disk is gone');
    const dir = join(lab.dir, 'shared', instance);
    assert.deepEqual(
      readdirSync(dir).map((name) => sha256(readFileSync(join(dir, name)))),
      [again.hash],
    );
    assert.equal((await rowOf(lab, leader, 'instance', instance)).disk_template, 'sharedfile');
    const verified = await cli(lab, leader, ['cluster', 'verify']);
    assert.equal(verified.code, 0, verified.stdout + verified.stderr);
  });
});
