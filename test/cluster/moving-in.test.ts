/**
 * Takes over guests from Ganeti with the exact commands that `skein import ganeti --steps` prints. One guest
 * has an image file, and the other a block device that is copied. The counters of both must continue.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { fileDir } from '../../cli/lab/layout.ts';
import { cli, cliOk, type Lab, leaderOf, othersThan, patience_ms, rowOf, suiteLab } from './support.ts';
import { addGuest, countOnConsole } from './support-guest.ts';

describe('moving in from Ganeti', { timeout: 900_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });
  let lab: Lab;
  let leader: string;
  let home: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    [home = ''] = othersThan(lab, leader);
  });

  const run = (...argv: readonly string[]) => cliOk(lab, leader, argv, { timeout_ms: 4 * patience_ms });

  test('guests come with their disks, and what is written is what works', async () => {
    await addGuest(lab, leader, 'web1', home, { template: 'file' });
    const counted = (await countOnConsole(lab, leader, 'web1', 3)).at(-1)!;
    await run('instance', 'shutdown', '--timeout', '20', 'web1');

    // Create Ganeti's disks: an image file, and another file that plays the block device.
    const disks = lab.node(home).disk_dir!;
    const [image = ''] = readdirSync(join(disks, 'web1'));
    const places = { file: join(lab.dir, 'theirs.file.disk0'), blockdev: join(lab.dir, 'theirs-device') };
    for (const path of Object.values(places)) copyFileSync(join(disks, 'web1', image), path);

    const document = JSON.parse(await run('export', 'ganeti'));
    const [web1] = Object.values(document.instances) as { uuid: string; disks: string[] }[];
    const disk = document.disks[web1!.disks[0]!];
    document.instances = {};
    document.disks = {};
    for (const [at, [dev_type, path]] of Object.entries(places).entries()) {
      const [uuid, disk_uuid] = [
        `f0f0000${at}-0000-4000-8000-000000000000`,
        `d0d0000${at}-0000-4000-8000-000000000000`,
      ];
      document.instances[uuid] = {
        ...web1,
        uuid,
        name: `theirs-${dev_type}`,
        disks: [disk_uuid],
        nics: [],
        admin_state: 'up',
      };
      document.disks[disk_uuid] = { ...disk, uuid: disk_uuid, dev_type, logical_id: ['loop', path] };
    }
    const file = join(lab.dir, 'config.data');
    writeFileSync(file, JSON.stringify(document));

    await run('import', 'ganeti', '--yes', file);
    const early = await cli(lab, leader, ['instance', 'startup', 'theirs-file'], {
      timeout_ms: 4 * patience_ms,
    });
    assert.notEqual(early.code, 0, 'without its disk it does not start');
    await run('instance', 'shutdown', 'theirs-file');

    const steps = (await run('import', 'ganeti', '--steps', '--node', home, file)).split('\n');
    for (const line of steps.filter((each) => /^(test|mv|dd) /.test(each)))
      execFileSync('sh', ['-ec', line.replaceAll(fileDir(lab.dir), disks)], { stdio: 'pipe' });
    const starts = steps.filter((each) => each.startsWith('skein instance startup '));
    assert.equal(starts.length, 2, steps.join('\n'));
    for (const line of starts) {
      const [, ...argv] = line.split(' ');
      await run(...argv);
      const name = argv.at(-1)!;
      const [first = 0] = await countOnConsole(lab, leader, name, 2);
      assert.ok(first > counted, `${name} goes on from ${counted}, not at ${first}`);
      assert.equal((await rowOf(lab, leader, 'instance', name)).pnode, home);
    }
    assert.deepEqual(
      readFileSync(places.blockdev).length,
      64 * 1024 * 1024,
      'what was copied is still there',
    );
    assert.equal(await run('import', 'ganeti', '--steps', file), '', 'nobody is left to take over');
    const verified = await cli(lab, leader, ['cluster', 'verify']);
    assert.equal(verified.code, 0, verified.stdout + verified.stderr);
  });
});
