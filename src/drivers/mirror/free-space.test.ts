import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { withInfo } from '../../errors/error-info.ts';
import { releasedInfo } from '../../errors/released-messages.ts';
import { followProblem } from '../../node/local/mirror/write-problem.ts';
import { runCommand } from '../process/run-command.ts';
import { needsRoot } from '../testing/needs.ts';

const skip = needsRoot();

/** This program runs in its own mount namespace, so no mount remains, however it ends. */
const program = `
  import { execFileSync } from 'node:child_process';
  import { truncateSync, writeFileSync } from 'node:fs';
  const { checkFreeSpace } = await import(process.argv[1]);
  const dir = process.argv[2];
  const mount = (...args) => execFileSync('mount', args);
  const said = [];
  const errors = [];
  const noted = (error) => (errors.push({ reason: error.reason, fields: error.fields }), error.message);
  const ask = async (when) => {
    for (const file of ['sparse', 'whole'])
      said.push(when + ', ' + file + ': ' + (await checkFreeSpace(dir + '/' + file).then(() => 'yes', noted)));
  };
  mount('-t', 'tmpfs', '-o', 'size=64k', 'none', dir);
  writeFileSync(dir + '/sparse', '');
  truncateSync(dir + '/sparse', 16384);
  writeFileSync(dir + '/whole', Buffer.alloc(16384));
  await ask('room');
  writeFileSync(dir + '/rest', Buffer.alloc(49152));
  await ask('full');
  mount('-o', 'remount,ro', dir);
  await ask('read-only');
  const { settleCopy } = await import(new URL('settle.ts', process.argv[1]));
  said.push(await settleCopy(dir + '/whole').catch(noted));
  console.log(JSON.stringify({ said, errors }));
`;

test('a resync may be retried only if the storage is writable and has space for the replica’s holes', {
  skip,
}, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'room-'));
  t.after(() => rm(dir, { recursive: true }));
  const node = [
    process.execPath,
    '--input-type=module',
    '--eval',
    program,
    new URL('free-space.ts', import.meta.url).href,
  ];
  const { stdout } = await runCommand(['unshare', '--mount', ...node, dir], { timeout_ms: 60_000 });
  const read_only = (file: string) =>
    `read-only, ${file}: "${dir}/${file}" cannot be written: EROFS: read-only file system, access '${dir}/${file}'`;
  const { said, errors } = JSON.parse(stdout) as { said: string[]; errors: Error[] };
  // The guest's host understands them by their reasons, and by their messages if a release has sent them.
  const problems = ['no space left on device', ...Array(3).fill('its file system is read-only')];
  const released = [said[2]!, ...said.slice(4)].map((text) => withInfo(new Error(text), releasedInfo(text)));
  for (const each of [errors, released]) assert.deepEqual(each.map(followProblem), problems);
  assert.deepEqual(said.slice(0, -1), [
    'room, sparse: yes',
    'room, whole: yes',
    `full, sparse: no room for "${dir}/sparse": 0 MiB are free`,
    'full, whole: yes',
    read_only('sparse'),
    read_only('whole'),
  ]);
});
