/**
 * Tests running commands on all hosts and copying files to them without SSH: each host's output and status, a
 * host that refuses commands, and restricted commands.
 */
import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { withHookedLab } from './jobs-support.ts';
import { cli, cliOk } from './support.ts';

test('commands, files and restricted commands reach every host', { timeout: 300_000 }, async (t) => {
  const scratch = mkdtempSync(join(tmpdir(), 'skein-remote-'));
  t.after(() => rmSync(scratch, { recursive: true, force: true }));
  const restricted = join(scratch, 'restricted');
  mkdirSync(restricted, { mode: 0o755 });
  writeFileSync(
    join(restricted, 'address'),
    '#!/bin/sh\nip -4 -o address show scope global | grep -o "10\\.77\\.0\\.[0-9]*/"\n',
  );
  chmodSync(join(restricted, 'address'), 0o755);
  const lab = await withHookedLab(t, {}, { SKEIN_RESTRICTED_DIR: restricted });

  const ruler = '-'.repeat(48);
  const words = [
    'cluster',
    'command',
    'ip -4 -o address show | grep -o "10\\.77\\.0\\.[0-9]*/" | sort | head -1; exit 3',
  ];
  const said = await cliOk(lab, 'n2', words);
  const part = (n: number) => `${ruler}\nnode: n${n}\n10.77.0.${n}/\nreturn code = 3\n`;
  assert.equal(said, [1, 3, 2].map(part).join(''), 'this host comes last');
  const some = await cliOk(lab, 'n2', ['cluster', 'command', '-n', 'n3', '-M', 'echo', '-e', 'one']);
  assert.match(some, /^-+\nn3: .*one\nreturn code = 0\n$/);
  assert.equal(await cliOk(lab, 'n1', ['cluster', 'command', '--failure-only', 'true']), '');
  const slow = await cli(lab, 'n1', ['cluster', 'command', '-n', 'n2', '--timeout', '1', 'sleep 600']);
  assert.equal(slow.code, 1);
  assert.match(slow.stdout, /did not finish within 1 s and was killed.*\nreturn code = 255/);

  // The lab's hosts share one file system, so a successful copy shows only as a new inode at the same path.
  const file = join(scratch, 'motd');
  writeFileSync(file, 'honk\n');
  const before = statSync(file).ino;
  await cliOk(lab, 'n1', ['cluster', 'copyfile', '-n', 'n2', file]);
  assert.notEqual(statSync(file).ino, before);
  assert.equal(readFileSync(file, 'utf8'), 'honk\n');
  const none = await cli(lab, 'n1', ['cluster', 'copyfile', '-n', 'n2', join(scratch, 'none')]);
  assert.equal(none.code, 1);
  assert.match(none.stderr, /Copy of file .*none to node n2 failed: file .* does not exist/);

  const addresses = await cliOk(lab, 'n1', ['node', 'restricted-command', '-M', 'address', 'n2', 'n3']);
  assert.match(addresses, /^n2: 10\.77\.0\.2\/$/m);
  assert.match(addresses, /^n3: 10\.77\.0\.3\/$/m);
});
