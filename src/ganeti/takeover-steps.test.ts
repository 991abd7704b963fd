/** Runs the printed steps for taking over an instance from Ganeti in a real shell. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { takeDisks } from './disks.ts';
import { parseDocument } from './document.ts';
import { takeoverSteps } from './takeover-steps.ts';
import { ganetiDocument } from './testing/document.ts';

function scratch(t: TestContext, parent = tmpdir()): string {
  const dir = mkdtempSync(join(parent, 'skein-steps-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/**
 * Runs all steps, also those after a failure, as a person who pastes them does. Returns whether the disk has
 * arrived.
 */
function bring(dev_type: string, theirs: string, ours: string): boolean {
  const from = join(theirs, 'disk0');
  writeFileSync(from, 'data');
  const given = ganetiDocument(1, 4);
  for (const uuid of Object.keys(given.disks))
    Object.assign(given.disks[uuid], { dev_type, logical_id: ['loop', from], children: [] });
  const document = parseDocument(JSON.stringify(given));
  const instance = Object.values(document.instances)[0]!;
  const taken = takeDisks(document, instance, { file_storage_dir: ours, shared_file_storage_dir: ours }, 4);
  if (typeof taken === 'string') assert.fail(taken);
  const steps = takeoverSteps([{ ...taken, name: instance.name, node: 'n1', admin_state: 'offline' }]);
  const { status } = spawnSync('sh', ['-c', steps.join('\n')], { timeout: 30_000 });
  const has_arrived = existsSync(taken.bring[0]!.to);
  assert.equal(status === 0, has_arrived);
  assert.ok(has_arrived || existsSync(from));
  return has_arrived;
}

test('no step creates a storage directory, because its file system may only be unmounted', (t) => {
  for (const dev_type of ['sharedfile', 'file', 'blockdev']) {
    const dir = scratch(t);
    const ours = join(dir, 'our disks');
    assert.equal(bring(dev_type, dir, ours), false, dev_type);
    assert.ok(!existsSync(ours), dev_type);
    mkdirSync(ours);
    assert.equal(bring(dev_type, dir, ours), true, dev_type);
  }
});

const skip = statSync('/dev/shm').dev === statSync(tmpdir()).dev && 'needs two file systems';

test('a shared disk does not leave its share for an empty mount point', { skip }, (t) => {
  const [theirs, ours] = [scratch(t, '/dev/shm'), scratch(t)];
  assert.equal(bring('sharedfile', theirs, ours), false);
  assert.deepEqual(readdirSync(ours), []);
  assert.equal(bring('file', theirs, ours), true);
});
