import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { createImageDriver } from '../../../drivers/image/image-driver.ts';
import { runCommand } from '../../../drivers/process/run-command.ts';
import { createImageStore } from '../../../drivers/storage/file/image-file.ts';
import { needsPrograms } from '../../../drivers/testing/needs.ts';
import { waitFor } from '../../../drivers/testing/wait-for.ts';
import { realAfter } from '../../../runtime/real-after.ts';
import { copyDiskHere } from '../disks/disk-copy.ts';
import { imageFileOn, serveImageFiles } from './image-files.ts';

const mib = 1 << 20;
const skip = await needsPrograms('qemu-img', 'qemu-nbd');
/** It has a hole, and ends in the middle of a MiB. */
const content = randomBytes(3.5 * mib).fill(0, mib, 2 * mib);

/** Node n1 has the image, and an open step of node n2, which is member 2, names it. */
async function twoNodes(t, format) {
  const dir = await mkdtemp(join(tmpdir(), 'image-files-'));
  const [raw, image] = [join(dir, 'raw'), join(dir, 'image')];
  await writeFile(raw, content);
  await runCommand(['qemu-img', 'convert', '-O', format, raw, image], { timeout_ms: 60_000 });
  await chmod(image, 0o644);
  const path = join(dir, 'disks', 'web', 'disk0');
  const spec = { uuid: 'd', instance_name: 'web', index: 0, size: 6, mode: 'rw', logical_id: ['loop', path] };
  const steps = [
    { verb: 'os.image', status: 'open', node: 'n2', args: { image, from: 'n1', disk: { spec } } },
  ];
  const images = createImageDriver(join(dir, 'images'), '');
  let open_files = 0;
  function open(...args) {
    open_files += 1;
    return images.open(...args).finally(() => open_files--);
  }
  const handlers = new Map();
  const env = { after: realAfter, now_ms: Date.now };
  serveImageFiles({
    env,
    state: { list: () => steps, get: () => ({ member: 2 }) },
    drivers: { images: { open } },
    node_uuid: 'n1',
    mesh: { handle: (method, handler) => handlers.set(method, handler) },
    catchUp: async () => undefined,
  });
  t.after(async () => {
    steps.length = 0;
    await waitFor('the image to be closed', 10_000, () => open_files === 0);
    await rm(dir, { recursive: true });
  });
  const askedBy = (member, disk = 'd') =>
    imageFileOn({ ask: (_node, method, params) => handlers.get(method)(member, params) }, 'n1', disk);
  return { dir, env, spec, path, steps, askedBy, openFiles: () => open_files };
}

for (const format of ['raw', 'qcow2'])
  test(`a ${format} image on another node fills a larger disk, and is closed with its step`, {
    skip,
  }, async (t) => {
    const { dir, env, spec, path, askedBy, openFiles } = await twoNodes(t, format);
    const storage = createImageStore(dir);
    await storage.create(spec);
    await writeFile(path, Buffer.alloc(6 * mib, 1));
    await copyDiskHere(env, askedBy(2), { storage, disk: spec }, { progress: () => undefined });
    assert.ok((await readFile(path)).equals(Buffer.concat([content], 6 * mib)));
    assert.equal(openFiles(), 1);
  });

test('an image is served only to the node whose open step names it', { skip }, async (t) => {
  const { steps, askedBy, openFiles } = await twoNodes(t, 'raw');
  const range = { disk: 'd', offset: 0, length: mib, hash: '' };
  await assert.rejects(askedBy(3).ask(range), /not being imported/);
  await assert.rejects(askedBy(2).ask({ ...range, disk: 'other' }), /not being imported/);
  steps[0].status = 'done';
  await assert.rejects(askedBy(2).ask(range), /not being imported/);
  assert.equal(openFiles(), 0);
});
