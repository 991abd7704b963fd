import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { whyNoLoopDevices } from '../storage/testing/loop-devices.ts';
import { guestSpec } from '../testing/guest-spec.ts';
import { needsRoot } from '../testing/needs.ts';
import { waitFor } from '../testing/wait-for.ts';
import { createOsDriver } from './os-driver.ts';
import type { DumpSink, OsRun } from './types.ts';

const no_loops = needsRoot() || whyNoLoopDevices();
const loopsOn = (file: string): string => execFileSync('losetup', ['-j', file], { encoding: 'utf8' });

/** Every script of the definition has this body. */
function setUp(t: TestContext, body: string) {
  const top = mkdtempSync(join(tmpdir(), 'dumps-'));
  t.after(() => rmSync(top, { recursive: true }));
  mkdirSync(join(top, 'demo'));
  writeFileSync(join(top, 'demo', 'ganeti_api_version'), '5\n10\n');
  for (const name of ['create', 'export', 'import', 'rename'])
    writeFileSync(join(top, 'demo', name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  const paths = ['a', 'b'].map((name) => join(top, `${name}.img`));
  for (const path of paths) writeFileSync(path, Buffer.alloc(4_096));
  const run: OsRun = {
    guest: guestSpec({ disks: paths.map((path) => ({ path, mode: 'rw', uuid: 'u' })) }),
    os: 'demo',
    osparams: {},
    hypervisor: 'kvm',
    disk_sizes_mib: [1, 1],
    beparams: {},
    disk_names: [],
    primary_node: 'n1',
    secondary_nodes: [],
    ctime: 1,
    mtime: 1,
    reinstall: false,
    log_file: '',
    timeout_ms: 30_000,
  };
  const driver = createOsDriver({ paths: [top], log_dir: top });
  const sizes: number[] = [];
  const exportTo = (take: DumpSink['take']) =>
    driver.exportDisk(run, 1, { expect: (size) => void sizes.push(size), take }, t.signal);
  const importFrom = (dump: AsyncIterable<Uint8Array>) => driver.importDisk(run, 1, dump, t.signal);
  return { top, disk: paths[1]!, driver, run, sizes, exportTo, importFrom };
}

test('export gets its disk and a pipe, and a slow reader loses none of its output', async (t) => {
  // The size serves the progress report, so nothing waits for it once the script has ended. This script
  // therefore runs until the size has arrived.
  const { top, sizes, exportTo } = setUp(
    t,
    `set -e; [ "$EXPORT_INDEX $EXPORT_DEVICE $EXPORT_DISK_PATH" = "1 $DISK_1_PATH $DISK_1_PATH" ]
     echo 12345 >&$EXP_SIZE_FD; until [ -e "$0.go" ]; do sleep 0.02; done
     head -c 150000 /dev/zero | dd of=/dev/stdout`,
  );
  let size = 0;
  await exportTo(async (dump) => {
    await waitFor('the expected size', 10_000, () => sizes.length > 0);
    writeFileSync(join(top, 'demo', 'export.go'), '');
    for await (const bytes of dump) size += await sleep(150, bytes.length);
  });
  assert.deepEqual([size, sizes], [150_000, [12_345]]);
});

test('an export fails with the reason of its script, or with that of its reader', {
  skip: no_loops,
}, async (t) => {
  const failing = setUp(t, 'echo data; echo no such partition >&2; exit 1');
  await assert.rejects(
    failing.exportTo(async (dump) => void (await buffer(dump))),
    /failed: no such partition/,
  );
  const endless = setUp(t, 'echo dumping >&2; cat /dev/zero');
  await assert.rejects(
    endless.exportTo(() => Promise.reject(new Error('the target is full'))),
    /the target is full/,
  );
});

test('import writes its disk, and never sees the end of a dump that cannot be read', async (t) => {
  const { top, disk, importFrom } = setUp(
    t,
    'dd if=/dev/stdin of="$IMPORT_DEVICE" conv=notrunc && touch "ended-$IMPORT_INDEX"',
  );
  async function* broken() {
    yield Buffer.from('half');
    throw new Error('the source is gone');
  }
  await assert.rejects(importFrom(broken()), /the source is gone/);
  assert.ok(!existsSync(join(top, 'demo', 'ended-1')));
  await importFrom(Readable.from([Buffer.from('whole')]));
  assert.ok(existsSync(join(top, 'demo', 'ended-1')));
  assert.equal(readFileSync(disk, 'latin1').slice(0, 6), 'whole\0');
});

test('scripts get loop devices for files, which are read-only for export', { skip: no_loops }, async (t) => {
  const { disk, driver, run, exportTo } = setUp(
    t,
    '[ -b "$DISK_1_PATH" ] && [ $DISK_1_BACKEND_TYPE = block ] && basename "$0" | dd of="$DISK_1_PATH" conv=fsync',
  );
  await driver.create(run, () => undefined, t.signal);
  await assert.rejects(
    exportTo(async (dump) => void (await buffer(dump))),
    /not permitted|Read-only/,
  );
  assert.equal(readFileSync(disk, 'latin1').slice(0, 7), 'create\n');
  await waitFor('the loop device to be released', 20_000, () => loopsOn(disk) === '');
});

test('a loop device is released when its owner is killed', { skip: no_loops }, async (t) => {
  const { disk } = setUp(t, '');
  const code = `import { withLoopDevices } from ${JSON.stringify(import.meta.resolve('./loop-devices.ts'))};
    await withLoopDevices([process.argv[1]], { prefix: [] }, () => new Promise(() => console.log('attached')));`;
  const owner = spawn(process.execPath, ['--input-type=module', '-e', code, disk], { signal: t.signal });
  owner.on('error', () => undefined);
  await once(owner.stdout, 'data');
  assert.notEqual(loopsOn(disk), '');
  owner.kill('SIGKILL');
  await waitFor('the loop device to be released', 20_000, () => loopsOn(disk) === '');
});
