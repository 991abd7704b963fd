/**
 * Damages a follower's Raft log on disk while its agent is down. The follower starts as faulty, gets a new
 * member number and votes again without an operator, and its guest keeps running. A host with an old copy of
 * its data directory is rebuilt in the same way. A damaged file of one service affects no other service.
 */
import assert from 'node:assert/strict';
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { writeHistoryFile } from '../../src/node/services/monitor/history-file.ts';
import {
  agentPid,
  assertCommits,
  cli,
  cliOk,
  findAgent,
  keeperPid,
  killAgent,
  type Lab,
  leaderOf,
  othersThan,
  rowOf,
  rows,
  sameState,
  statusOf,
  suiteLab,
  waitForVoters,
  waitUntil,
} from './support.ts';
import { addGuest, guestProcesses } from './support-guest.ts';

/** Changes the middle byte of what the largest segment holds; the agent must be down. */
function damageLog(lab: Lab, name: string): void {
  const dir = join(lab.node(name).data_dir, 'log');
  const [largest] = readdirSync(dir)
    .filter((file) => /^segment-/.test(file))
    .map((file) => ({ path: join(dir, file), content: readFileSync(join(dir, file)) }))
    .map(({ path, content }) => ({ path, content, used: content.findLastIndex((byte) => byte !== 0) }))
    .sort((a, b) => b.used - a.used);
  assert.ok(largest && largest.used > 1_000, 'a segment with something in it');
  const { content, path } = largest;
  const at = Math.floor(largest.used / 2);
  content[at] = (content[at] ?? 0) ^ 0xff;
  writeFileSync(path, content);
}

/**
 * Damages the Raft log while the agent is down. The keeper is stopped meanwhile, because it would restart the
 * agent at once.
 */
async function damageWhileDown(lab: Lab, name: string): Promise<void> {
  const keeper = keeperPid(lab, name);
  process.kill(keeper, 'SIGSTOP');
  try {
    await killAgent(lab, name);
    damageLog(lab, name);
  } finally {
    process.kill(keeper, 'SIGCONT');
  }
}

// The lease is long because the agent starts twice, and a slow machine must not fail the guest over
// meanwhile.
describe('a damaged log', { timeout: 400_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm', lease: 'default' });

  test('of a follower: a full voter again, by itself; its guest runs on', async (t) => {
    const lab = started();
    const [name = ''] = othersThan(lab, await leaderOf(lab));
    await cliOk(lab, 'n1', ['cluster', 'modify', '--ha', 'lease_ms=60s']);
    await addGuest(lab, 'n1', 'web1', name);
    await sameState(lab);
    const before = await rowOf(lab, 'n1', 'node', name);
    const guest = guestProcesses(lab, 'web1').map(({ pid, start_ticks }) => `${pid} ${start_ticks}`);
    assert.equal(guest.length, 1);

    const begun_ms = Date.now();
    await damageWhileDown(lab, name);
    const leader = await leaderOf(lab, { among: othersThan(lab, name) });
    const after = await waitUntil(async () => {
      const row = await rowOf(lab, leader, 'node', name);
      return row.member !== before.member && row.voter === true ? row : null;
    }, `${name} to vote under a new number`);
    t.diagnostic(`${name} votes again after ${Date.now() - begun_ms} ms, as member ${after.member}`);
    assert.deepEqual([after.uuid, after.boot, after.name], [before.uuid, before.boot, before.name]);
    await waitForVoters(lab, 3, leader);
    await sameState(lab);
    const status = await waitUntil(async () => {
      const found = await statusOf(lab, name);
      return found?.lease_valid ? found : null;
    }, 'its lease');
    assert.equal(status.member, after.member);
    assert.deepEqual(
      status.warnings.filter((text) => text.includes('damaged')),
      [],
    );
    assert.deepEqual(
      guestProcesses(lab, 'web1').map(({ pid, start_ticks }) => `${pid} ${start_ticks}`),
      guest,
    );

    const told = await cliOk(lab, name, ['raft', 'status']);
    assert.match(told, new RegExp(`^ *${after.member} ${name} +voter +0 +- votes$`, 'm'));
    assert.doesNotMatch(told, /FAULTY/);

    // Its vote counts: with it and one of the others the cluster goes on.
    const [other = ''] = othersThan(lab, leader, name);
    const agent = findAgent(lab, other);
    assert.ok(agent);
    const keeper = keeperPid(lab, other);
    process.kill(keeper, 'SIGSTOP');
    process.kill(agent.pid, 'SIGSTOP');
    try {
      await assertCommits(lab, leader);
    } finally {
      process.kill(agent.pid, 'SIGCONT');
      process.kill(keeper, 'SIGCONT');
    }
    const voting = (await rows(lab, leader, 'node')).filter((row) => row.voter === true);
    assert.equal(voting.length, 3);
  });
});

async function waitForAlert(lab: Lab, via: string, pattern: RegExp, is_listed = true): Promise<void> {
  await waitUntil(
    async () => {
      const { stdout } = await cli(lab, via, ['alert', 'list']);
      return stdout !== '' && pattern.test(stdout.replace(/\s+/g, ' ')) === is_listed;
    },
    `the alerts to ${is_listed ? '' : 'no longer '}match ${pattern}`,
  );
}

describe('other files in the data directory', { timeout: 400_000 }, () => {
  const started = suiteLab({ hypervisor: 'fake' });

  test('an old copy: the host rejoins under a new leader, with an unused boot number and an alert', async () => {
    const lab = started();
    const leader = await leaderOf(lab);
    const [name = '', successor = ''] = othersThan(lab, leader);
    const { data_dir } = lab.node(name);
    const backup = join(lab.dir, 'backup');
    const row = () => rowOf(lab, successor, 'node', name);
    const first = await row();
    await labPowerOff(lab, name);
    cpSync(data_dir, backup, { recursive: true, filter: (path) => !path.endsWith('reserve') });
    await labPowerOn(lab, name);
    await waitUntil(async () => (await row()).boot !== first.boot, 'its second boot');
    const second = await row();

    // The old copy reuses a boot number, and the new leader does not know what this member had acknowledged.
    await labPowerOff(lab, name);
    rmSync(data_dir, { recursive: true });
    cpSync(backup, data_dir, { recursive: true });
    await cliOk(lab, leader, ['raft', 'transfer', successor]);
    await labPowerOn(lab, name);
    await waitUntil(async () => {
      const { member, voter, boot } = await row();
      return member !== first.member && voter === true && Number(boot) > Number(second.boot);
    }, `${name} to vote with a new member number and a new boot number`);
    await sameState(lab);
    await assertCommits(lab, name);
    await waitForAlert(
      lab,
      successor,
      new RegExp(`${name} was started with an old copy of its data directory`),
    );
  });

  test('services that fail on them are reported, and the agent goes on', async () => {
    const lab = started();
    const leader = await leaderOf(lab);
    const [name = ''] = othersThan(lab, leader);
    const { data_dir } = lab.node(name);
    await labPowerOff(lab, name);
    // The checksum is right, so the monitoring fails later, with a rejection that nothing handles.
    await writeHistoryFile(join(data_dir, 'history'), [null as never]);
    writeFileSync(join(data_dir, 'rapi.pem'), 'not a certificate');
    await labPowerOn(lab, name);
    const pid = agentPid(lab, name);
    await waitForAlert(lab, leader, /failure in its service "monitoring"/);
    await waitForAlert(lab, leader, /failure in its service "remote API and web interface"/);
    await assertCommits(lab, name);

    rmSync(join(data_dir, 'rapi.pem'));
    await waitForAlert(lab, leader, /remote API/, false);
    assert.equal(agentPid(lab, name), pid);
  });
});
