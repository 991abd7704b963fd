/** A burn-in finds faults, outlasts disturbances, and removes only what it has created. */
import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../../cli/lab/faults.ts';
import { namespaceFile } from '../../../cli/lab/layout.ts';
import { runTool } from '../../../cli/lab/run-tool.ts';
import { withHookedLab } from '../../cluster/jobs-support.ts';
import { allMembers, cliOk, type Lab, leaderOf, rowOf, rows, waitUntil } from '../../cluster/support.ts';
import { timing } from '../../walk/sites/files.ts';
import { blockPort } from '../mistakes/support/mistake.ts';
import { assertFailed, assertPassed, burnin, startBurnin } from './support/command.ts';
import { withMigrationHook } from './support/held-migration.ts';
import { awaitContents, contentsOf } from './support/leftovers.ts';

const skip = process.getuid?.() !== 0 && 'needs root';
const few_steps = '--no-nics --no-failover --no-move --no-snapshot --no-backup --disk-growth 0';
/** The guest of n1 migrates first, and the guest of n2 starts after that one has been removed. */
const two_migrations = `-t sharedfile -n n1,n2 ${few_steps}`;
const bystander = 'burnin-0123abcd-file-1';

const firstSteps = (template: string, ...nodes: readonly string[]): readonly string[] =>
  nodes.flatMap((node) => ['start', 'write', 'read'].map((step) => `${template} ${step} ${node}`));

async function makeLeader(lab: Lab, node: string): Promise<void> {
  if ((await leaderOf(lab)) !== node) await cliOk(lab, 'n1', ['raft', 'transfer', node]);
  await leaderOf(lab, { among: [node] });
}

async function loseHost(lab: Lab, node: string): Promise<void> {
  await labPowerOff(lab, node);
  const isLost = async () => /^lost/.test(String((await rowOf(lab, 'n1', 'node', node)).condition));
  await waitUntil(isLost, `${node} to be lost`, undefined, 500);
}

async function flipBit(path: string, offset: number): Promise<void> {
  await using file = await open(path, 'r+');
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, offset);
  await file.write(Buffer.of(buffer[0]! ^ 1), 0, 1, offset);
  await file.sync();
}

test('a burn-in in a troubled cluster', { skip }, async (t) => {
  const { dir, beforeMigration } = withMigrationHook(t);
  const lab = await withHookedLab(t, { hypervisor: 'kvm' }, { SKEIN_HOOKS_DIR: dir });
  const { socket } = lab.node('n1');
  const skein = (line: string) => cliOk(lab, 'n1', line.split(' '));
  await skein(`cluster modify --ha ${timing},drain_after_losses=0`);
  await allMembers(lab, 'n1');
  await skein(`instance add -t file -s 1m -B memory=16m -n n1 --no-install --no-start ${bystander}`);
  await skein(`instance start ${bystander}`);
  const describeBystander = () => skein(`instance list -o uuid,serial_no,status,pnode ${bystander}`);
  const [before, bystander_before] = [await contentsOf(lab), await describeBystander()];
  const assertClean = async () => assert.deepEqual(await contentsOf(lab), before);

  await t.test('it names the migration to a host whose ports are blocked', async (t) => {
    const enter = ['nsenter', `--net=${namespaceFile(lab.node('n2').namespace!)}`];
    const { make, repair } = blockPort('8102-8229');
    await runTool([...enter, 'sh', '-c', String(make)]);
    t.after(() => runTool([...enter, 'sh', '-c', String(repair)]));
    assertFailed(await burnin(socket, two_migrations), { 'sharedfile migration n1 n2': /\bport\b/ });
    await assertClean();
  });

  await t.test('it names the step in which one bit of a disk has changed', async () => {
    const offset = 5 * 2 ** 20 + 512;
    const { report } = startBurnin(socket, two_migrations);
    await beforeMigration(() => flipBit(globSync(join(lab.dir, 'shared/burnin-*/*'))[0]!, offset + 100));
    assertFailed(await report, {
      'sharedfile migration n1 n2': new RegExp(`disk is damaged: the sector at offset ${offset} `),
    });
    await assertClean();
  });

  await t.test('it cleans up after Ctrl-C', async () => {
    const { report, interrupt } = startBurnin(socket, two_migrations);
    await beforeMigration(interrupt);
    assertFailed(await report, { 'cluster interrupted': /the command was interrupted/ });
    await assertClean();
  });

  await t.test('it passes although the leader changes during a job', async () => {
    await makeLeader(lab, 'n1');
    const { report } = startBurnin(socket, two_migrations);
    await beforeMigration(() => makeLeader(lab, 'n2'));
    assertPassed(await report, [
      ...firstSteps('sharedfile', 'n1', 'n2'),
      'sharedfile migration n1 n2',
      'sharedfile migration n2 n1',
    ]);
    await assertClean();
  });

  await t.test('-K keeps the guests until --clean-up', async () => {
    const report = await burnin(socket, `-K -t file -n n1 ${few_steps}`);
    assertPassed(report, firstSteps('file', 'n1'));
    assert.deepEqual(
      Object.fromEntries((await rows(lab, 'n1', 'instance')).map(({ name, status }) => [name, status])),
      { [bystander]: 'running', [`burnin-${report.run.slice(0, 8)}-file-1`]: 'running' },
    );
    JSON.parse(await skein('--json cluster burnin --clean-up --force'));
    await assertClean();
  });

  await t.test('it passes an automatic failover', async () => {
    await makeLeader(lab, 'n1');
    const options = `-t sharedfile,mirror -n n2,n3 --parallel --no-migrate ${few_steps}`;
    assertPassed(await burnin(socket, `${options} --automatic-failover n3 --force`), [
      ...['sharedfile', 'mirror'].flatMap((template) => [
        ...firstSteps(template, 'n2', 'n3'),
        `${template} start n3`,
        `${template} host failure n3`,
      ]),
      'mirror replicas n2',
      'mirror replicas n3',
      'cluster rejoin n3',
    ]);
    await assertClean();
  });

  await t.test('it fails if a host dies, and finishes the clean-up when that returns', async () => {
    const { report } = startBurnin(socket, two_migrations);
    await beforeMigration(() => loseHost(lab, 'n3'));
    assertFailed(await report, {
      'cluster hosts': /node n3 is unreachable/,
      'cluster clean-up': /job \d+ finishes the clean-up/,
    });
    assert.equal((await rows(lab, 'n1', 'instance')).length, 1, 'only the bystander remains');
    await labPowerOn(lab, 'n3');
    await allMembers(lab, 'n1');
    await awaitContents(lab, before);
  });

  await t.test('it does not begin while a host is unreachable, even one that -n leaves out', async () => {
    await loseHost(lab, 'n3');
    assertFailed(await burnin(socket, two_migrations), {
      'cluster prepare': /needs every host, but node n3/,
    });
    await assertClean();
  });

  await t.test('no run has changed an instance with the name of a test guest', async () => {
    assert.equal(await describeBystander(), bystander_before);
  });
});
