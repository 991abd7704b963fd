/** The file systems under the agents fill up completely, and another program takes whatever becomes free. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import { installed } from './installation.ts';
import {
  agentPid,
  assertCommits,
  cli,
  cliOk,
  holdsMasterIp,
  killAgent,
  type Lab,
  leaderOf,
  othersThan,
  rowOf,
  sameState,
  statusOf,
  submit,
  waitForJob,
  waitUntil,
  withLab,
} from './support.ts';

interface SmallLab {
  readonly lab: Lab;
  readonly daemon: readonly string[];
  /** The file system with a host's data directory, its log directory and its standard error. */
  diskOf(name: string): string;
}

async function smallLab(t: TestContext, names: readonly string[]): Promise<SmallLab> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-full-'));
  const diskOf = (name: string): string => join(dir, name);
  const script = `for word; do
  case $previous in --data) data=$word ;; --log) log=$word ;; --name) name=$word ;; esac
  previous=$word
done
mount --bind ${dir}/$name/data "$data" && mount --bind ${dir}/$name/log "$log" &&
exec ${installed('skeind')} "$@" 2>>"$log/stderr"`;
  writeFileSync(join(dir, 'daemon'), script);
  const daemon = ['unshare', '--mount', '--propagation', 'private', '--', '/bin/sh', join(dir, 'daemon')];
  try {
    for (const disk of names.map(diskOf)) {
      mkdirSync(disk);
      await runTool(['mount', '-t', 'tmpfs', '-o', 'size=256m', 'tmpfs', disk]);
      for (const name of ['data', 'log']) mkdirSync(join(disk, name), { mode: 0o700 });
    }
    return { lab: await withLab(t, { nodes: names.length, daemon }), daemon, diskOf };
  } finally {
    t.after(async () => {
      await runTool(['umount', '--lazy', ...names.map(diskOf)]);
      rmSync(dir, { recursive: true });
    });
  }
}

const filling = Buffer.alloc(4 << 20);

function fill(disk: string): void {
  assert.throws(() => {
    for (;;) appendFileSync(join(disk, 'filler'), filling);
  }, /ENOSPC/);
  // Also fill the last block of the file, which would otherwise still have space for a few lines.
  assert.throws(() => appendFileSync(join(disk, 'log', 'stderr'), '\n'.repeat(1 << 20)), /ENOSPC/);
}

const addInstance = (lab: Lab, name: string, node: string): Promise<unknown> =>
  cliOk(lab, node, ['instance', 'add', '-t', 'sharedfile', '-s', '4m', '-o', 'noop', '-n', node, name]);

const runsOn = async (lab: Lab, node: string, name: string): Promise<boolean> =>
  (await statusOf(lab, node))?.guests.some((guest) => guest.name === name && guest.state === 'running') ===
  true;

/**
 * Commits large jobs. Six of them are enough to make the agents write their state and compact their Raft
 * logs.
 */
async function commitLargeJobs(lab: Lab, via: string): Promise<void> {
  const reason = Array.from({ length: 12 }, () => ['test', 'f'.repeat(4_096), 0] as const);
  for (let at = 0; at < 16; at++) {
    const [id = 0] = await submit(lab, via, [{ ops: [{ OP_ID: 'OP_TEST_DELAY', duration: 0 }], reason }]);
    assert.equal((await waitForJob(lab, via, id)).status, 'success');
  }
}

test('all hosts are full: guests run, migrate and fail over, and the alerts end with the shortage', {
  timeout: 400_000,
}, async (t) => {
  const names = ['n1', 'n2', 'n3'];
  const { lab, diskOf, daemon } = await smallLab(t, names);
  const fillAll = (): void => names.map(diskOf).forEach(fill);
  const leader = await leaderOf(lab);
  const [second = '', third = ''] = othersThan(lab, leader);
  await addInstance(lab, 'moves', second);
  await addInstance(lab, 'stays', third);
  const guests = (await statusOf(lab, third))?.guests;
  const agents = names.map((name) => agentPid(lab, name));
  assert.doesNotMatch((await cli(lab, leader, ['cluster', 'verify'])).stdout, /ENODESETUP|WARNING|ERROR/);

  fillAll();
  await cliOk(lab, leader, ['instance', 'migrate', '-f', '-n', leader, 'moves']);
  fillAll();
  const alerts = async (): Promise<string> => (await cli(lab, second, ['alert', 'list'])).stdout;
  await waitUntil(async () => /running out of space/.test(await alerts()), 'an alert', 120_000, 2_000);
  assert.deepEqual(
    names.map((name) => agentPid(lab, name)),
    agents,
    'no agent has restarted',
  );

  fillAll();
  await labPowerOff(lab, leader);
  const next = await leaderOf(lab, { among: [second, third] });
  await waitUntil(() => holdsMasterIp(lab, next), 'the master IP to move');
  await waitUntil(
    async () => (await runsOn(lab, second, 'moves')) || runsOn(lab, third, 'moves'),
    'a failover',
    120_000,
    500,
  );
  assert.deepEqual(
    (await statusOf(lab, third))?.guests.filter(({ name }) => name === 'stays'),
    guests,
  );

  await labPowerOn(lab, leader, daemon);
  await sameState(lab);
  for (const name of names) rmSync(join(diskOf(name), 'filler'));
  await waitUntil(
    async () => !/running out of space/.test(await alerts()),
    'the alerts to end',
    120_000,
    2_000,
  );
});

test('a single full host keeps its state and its guest through compactions and a restart', {
  timeout: 300_000,
}, async (t) => {
  const { lab, diskOf } = await smallLab(t, ['n1']);
  await addInstance(lab, 'web', 'n1');
  const agent = agentPid(lab, 'n1');
  for (let round = 0; round < 6; round++) {
    fill(diskOf('n1'));
    await commitLargeJobs(lab, 'n1');
  }
  assert.equal(agentPid(lab, 'n1'), agent);
  const last = await assertCommits(lab, 'n1');
  await killAgent(lab, 'n1');
  fill(diskOf('n1'));
  assert.ok((await assertCommits(lab, 'n1')) > last);
  assert.ok(await runsOn(lab, 'n1', 'web'));
});

test('guests migrate away from a host before its reserve is used up', { timeout: 400_000 }, async (t) => {
  const { lab, diskOf } = await smallLab(t, ['n1', 'n2', 'n3']);
  await addInstance(lab, 'web', 'n3');
  const agent = agentPid(lab, 'n3');
  for (let round = 0; round < 5; round++) {
    fill(diskOf('n3'));
    await commitLargeJobs(lab, 'n1');
  }
  const hasLeft = async (): Promise<boolean> => {
    fill(diskOf('n3'));
    return (await rowOf(lab, 'n1', 'instance', 'web')).pnode !== 'n3';
  };
  await waitUntil(hasLeft, 'the guest to leave', 300_000, 500);
  const { stdout } = await cli(lab, 'n1', ['job', 'list']);
  assert.match(stdout, /INSTANCE_MIGRATE/);
  assert.doesNotMatch(stdout, /INSTANCE_FAILOVER/);
  assert.equal(agentPid(lab, 'n3'), agent);
});
