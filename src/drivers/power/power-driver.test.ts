/**
 * Tests how an out-of-band program is asked for a host's power state, and which of its answers are accepted.
 */
import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { createPowerDriver } from './power-driver.ts';

const dir = mkdtempSync(join(tmpdir(), 'skein-power-'));
after(() => rmSync(dir, { recursive: true, force: true }));

function program(name: string, body: string): string {
  const path = join(dir, name);
  writeFileSync(path, `#!/bin/sh\n${body}\n`);
  chmodSync(path, 0o700);
  return path;
}

const driver = (timeout_ms = 5_000) => createPowerDriver({ reboot_program: '/none', timeout_ms });

test('it is asked as Ganeti asks it, and answers as Ganeti wants it answered', async () => {
  const on = program('on', '[ "$1 $2" = "power-status n2" ] && echo \'{"powered": true}\'');
  const off = program('off', '[ "$1 $2" = "power-status n2" ] && echo \'{"powered": false}\'');
  assert.equal(await driver().isPowered(on, 'n2'), true);
  assert.equal(await driver().isPowered(off, 'n2'), false);
});

test('anything else is no answer', async () => {
  for (const [name, body, message] of [
    ['words', 'echo off', /power-status printed "off\\n": expected \{"powered"/],
    ['other', 'echo \'{"powered": "no"}\'', /expected \{"powered"/],
    ['nothing', 'true', /power-status printed "": expected/],
    ['null', 'echo null', /expected \{"powered"/],
    ['fails', 'echo \'{"powered": false}\'; echo no route >&2; exit 3', /failed with status 3.*no route/s],
  ] as const)
    await assert.rejects(driver().isPowered(program(name, body), 'n2'), { message }, name);
  await assert.rejects(driver().isPowered('/no/such/program', 'n2'), { code: 'missing-program' });
  await assert.rejects(driver().isPowered('relative', 'n2'), { code: 'invalid' });
});

test('one that hangs is ended', async () => {
  await assert.rejects(driver(200).isPowered(program('hangs', 'exec sleep 600'), 'n2'), { code: 'timeout' });
});

test('commands that switch a host have nothing to say; health is a list of items', async () => {
  const boards = program(
    'boards',
    'case $1 in health) echo \'[["fan", "OK"], ["psu", "CRITICAL"]]\';; *) echo Done;; esac',
  );
  for (const command of ['power-on', 'power-off', 'power-cycle'] as const)
    assert.equal(await driver().outOfBand(boards, command, 'n2', 5_000), null);
  assert.deepEqual(await driver().outOfBand(boards, 'health', 'n2', 5_000), [
    ['fan', 'OK'],
    ['psu', 'CRITICAL'],
  ]);
  for (const said of ['{}', '[["fan", "FINE"]]', '[["fan"]]', '[[1, "OK"]]', '[["fan", "OK", 1]]'])
    await assert.rejects(
      driver().outOfBand(program('ill', `echo '${said}'`), 'health', 'n2', 5_000),
      /health printed .*expected \[\["item", "STATUS"\].*OK, WARNING, CRITICAL, UNKNOWN/,
      said,
    );
  await assert.rejects(
    driver().outOfBand(program('no', 'echo no route >&2; exit 3'), 'power-off', 'n2', 5_000),
    {
      message: /failed with status 3.*no route/s,
    },
  );
});

test('the poweroff program gets the name of the node, and nothing stands in for one that is missing', async () => {
  const powerOff = (poweroff_program) =>
    createPowerDriver({ reboot_program: '/none', poweroff_program, timeout_ms: 5_000 }).powerOff('n2');
  await assert.rejects(powerOff(program('poweroff', 'echo "got $1" >&2; exit 3')), /got n2/);
  await assert.rejects(powerOff('/no/such/program'), { code: 'missing-program' });
});
