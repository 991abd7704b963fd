/** Tests that `image add` uploads a file from the workstation. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { labPowerOff } from '../../../cli/lab/faults.ts';
import type { RunResult } from '../../../cli/testing/fake-agent.ts';
import { waitForJob, withLab } from '../../cluster/support.ts';
import { onHost, onWorkstation, type Run, succeed } from './support.ts';

/** Calls `disturb` as soon as the upload shows its progress. */
async function disturbed(
  run: Run,
  line: string,
  disturb: (interrupt: () => void) => unknown,
): Promise<RunResult> {
  let [interrupt, shown, is_over] = [(): void => undefined, (): string => '', false];
  const result = run(line, {
    tty: true,
    onStart(press, { err }) {
      [interrupt, shown] = [press, err];
    },
  }).finally(() => {
    is_over = true;
  });
  while (!is_over && !shown().includes('Uploading: 0.0 of 32.0 MiB')) await setImmediate();
  await disturb(interrupt);
  return result;
}

test('uploads from a workstation', async (t) => {
  const lab = await withLab(t, { hypervisor: 'fake', lease: 'default', namespaces: false });
  const run = await onWorkstation(lab, 'prod', 'admin', 'n3');
  const data = randomBytes(32 << 20).fill(0xf4, 0, 512);
  for (const name of ['large.img', 'growing.img']) writeFileSync(join(lab.dir, name), data);
  writeFileSync(join(lab.dir, 'small.img'), data.subarray(0, 4096));
  writeFileSync(join(lab.dir, 'empty.img'), '');
  const checksum = `--checksum sha256:${hash('sha256', data)}`;

  await t.test('mistakes, interruptions and dry runs leave nothing on the node', async () => {
    for (const [rest, expected] of [
      ['missing.img', /cannot read .*missing.img on this machine/],
      ['empty.img', /is empty/],
      ['.', /not a regular file/],
      ['small.img --node n1', /absolute path on node n1/],
      [`small.img ${checksum}`, /checksum/],
    ] as const) {
      const { status, err } = await run(`image add one ${rest}`);
      assert.match(err, expected);
      assert.notEqual(status, 0);
    }
    assert.match((await disturbed(run, 'image add one large.img', (press) => press())).err, /interrupted/);
    const grow = (): void => appendFileSync(join(lab.dir, 'growing.img'), 'more');
    assert.match((await disturbed(run, 'image add one growing.img', grow)).err, /changed during the upload/);
    await succeed(run, 'image add --dry-run one large.img');
    assert.deepEqual(await lab.node('n3').call('upload.list', {}), []);
    assert.equal(await succeed(run, 'image list --no-headers'), '');
  });

  await t.test('with --submit, the data stays for the job', async () => {
    const job = Number(await succeed(run, 'image add --submit small small.img'));
    assert.equal((await waitForJob(lab, 'n1', job)).status, 'success');
    assert.equal((await run('image add small small.img')).status, 1);
  });

  await t.test('a member cannot name a file of a host', async () => {
    await succeed(run, 'cluster modify --require-authentication yes');
    await succeed(run, 'project add shop');
    const member = await onWorkstation(lab, 'member', '--project shop --role admin');
    assert.match(
      (await member(`image add one ${lab.dir}/small.img --node n1`)).err,
      /upload the file instead/,
    );
  });

  await t.test('it starts again on another node if its node loses power', async () => {
    const { status, err } = await disturbed(run, `image add large large.img ${checksum}`, () =>
      labPowerOff(lab, 'n3'),
    );
    assert.match(err, /starting the upload again/);
    assert.equal(status, 0, err);
    assert.equal(await succeed(onHost(lab), 'image list --no-headers -o name large'), 'large');
  });
});
