/**
 * Takes a real guest through many operations: it is moved with its disk, renamed, given another disk that is
 * removed again, reinstalled, and restored from a backup. The guest keeps a counter on its disk, which must
 * continue until the reinstall.
 */

import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import {
  cli,
  cliOk,
  commandLine,
  type Lab,
  leaderOf,
  othersThan,
  patience_ms,
  rowOf,
  suiteLab,
} from './support.ts';
import { addGuest, countOnConsole, guestProcesses } from './support-guest.ts';
import { storedIn } from './support-pools.ts';

describe('what instances are made into', { timeout: 600_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });
  let lab: Lab;
  let leader: string;
  let home: string;
  let other: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    [home = '', other = ''] = othersThan(lab, leader);
    await addGuest(lab, leader, 'web1', home, { template: 'file' });
  });

  const run = (...argv: readonly string[]) => cliOk(lab, leader, argv, { timeout_ms: 4 * patience_ms });
  const stop = (name: string) => run('instance', 'shutdown', '--timeout', '20', name);
  const directoriesOn = (node: string) => storedIn(lab.node(node).disk_dir!);
  /** Returns the number of disks on the command line of the guest's process. */
  const disksOf = (name: string) =>
    new Set(
      guestProcesses(lab, name).flatMap(
        ({ pid }) =>
          commandLine(pid)
            .join(' ')
            .match(/\/(?:web1|shop)\/[0-9a-f]{8}-[\w-]+/g) ?? [],
      ),
    ).size;

  test('moved, renamed, another disk, a backup, installed anew, restored', async () => {
    const [first = 0] = await countOnConsole(lab, leader, 'web1', 1);
    await run('instance', 'move', '-f', '--compress', 'gzip', '-n', other, 'web1');
    const [moved = 0] = await countOnConsole(lab, leader, 'web1', 1);
    assert.ok(moved > first, `it goes on from ${first}, not at ${moved}`);
    assert.deepEqual([directoriesOn(home), directoriesOn(other)], [[], ['web1']]);

    await stop('web1');
    await run('instance', 'rename', 'web1', 'shop');
    await run('instance', 'modify', '--disk', 'add:size=64m,name=data', '--net', '0:remove', 'shop');
    await run('instance', 'startup', 'shop');
    const [renamed = 0] = await countOnConsole(lab, leader, 'shop', 1);
    assert.ok(renamed > moved, `it goes on from ${moved}, not at ${renamed}`);
    assert.equal(disksOf('shop'), 2);

    await run('backup', 'export', '-f', '-n', home, 'shop');
    const [after_backup = 0] = await countOnConsole(lab, leader, 'shop', 1);
    assert.ok(after_backup > renamed, `it goes on from ${renamed} after its backup, not at ${after_backup}`);

    await stop('shop');
    await run('instance', 'modify', '--disk', 'data:remove', 'shop');
    await run('instance', 'reinstall', '-f', 'shop');
    await run('instance', 'startup', 'shop');
    const [anew = 0] = await countOnConsole(lab, leader, 'shop', 1);
    assert.ok(anew < renamed, `it begins anew, and not at ${anew} after ${renamed}`);
    assert.equal(disksOf('shop'), 1);
    assert.deepEqual((await rowOf(lab, leader, 'instance', 'shop'))['disk.sizes'], [64]);

    await run('backup', 'import', '--src-node', home, '--src-dir', 'shop', '-n', other, 'copy');
    await run('instance', 'startup', 'copy');
    const [restored = 0] = await countOnConsole(lab, leader, 'copy', 1);
    assert.ok(restored > renamed, `the copy goes on from ${renamed}, not at ${restored}`);
    assert.match(await run('backup', 'list', '--no-headers'), new RegExp(`^${home} +shop`));
    await run('backup', 'remove', 'shop');
    const verified = await cli(lab, leader, ['cluster', 'verify']);
    assert.equal(verified.code, 0, verified.stdout + verified.stderr);
  });
});
