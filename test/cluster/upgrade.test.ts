/**
 * Tests a cluster with two real versions. One agent after another is restarted as a version that supports
 * only an older feature level, and back. Commands must name the nodes that block a change of level, and newer
 * features must be removed before a downgrade.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { logFile } from '../../cli/lab/host.ts';
import { known_levels } from '../../src/config/levels.ts';
import { install as installPackage } from './installation.ts';
import {
  agentPid,
  cli,
  keeperPid,
  type Lab,
  statusOf,
  suiteLab,
  waitForVoters,
  waitUntil,
} from './support.ts';

const { oldest, newest } = known_levels;

/** A separate installation, so that the agent's program can be replaced while agents are running. */
const installation = mkdtempSync(join(tmpdir(), 'skt-'));
installPackage(installation);
const agent = join(installation, 'dist', 'agent.mjs');
const present = readFileSync(agent, 'utf8');
const earlier = present.replace(/(known_levels = \{\s*oldest: \d+,\s*newest: )\d+/, `$1${oldest}`);

function install(program: string): void {
  writeFileSync(`${agent}.new`, program);
  renameSync(`${agent}.new`, agent);
}

describe('an upgrade, host by host', { timeout: 480_000 }, () => {
  // The lease is long, so that a slow machine does not declare a restarting node lost.
  const started = suiteLab({ lease: 'default', daemon: [join(installation, 'bin', 'skeind')] });
  after(() => rmSync(installation, { recursive: true, force: true }));

  async function restart(lab: Lab, name: string): Promise<void> {
    const before = agentPid(lab, name);
    process.kill(keeperPid(lab, name), 'SIGHUP');
    await waitUntil(async () => {
      const status = await statusOf(lab, name);
      return status !== null && status.pid !== before && status.leader !== '';
    }, `${name} to be back`);
  }

  test('what is new waits until all know it, and whoever does not know it takes no part', async () => {
    const lab = started();
    assert.notEqual(earlier, present, 'the bundle says which levels it knows');
    const upgrade = (...argv: readonly string[]) => cli(lab, 'n1', ['cluster', 'upgrade', ...argv]);
    const add = () => cli(lab, 'n1', ['network', 'add', '--network', '10.9.0.0/24', 'lan']);
    // On a slow machine a node may have been unreachable for a moment, so retry until all have the lower
    // level.
    await waitUntil(
      async () =>
        /you can now install a version that supports only/.test((await upgrade('--to', `${oldest}`)).stderr),
      'every node to have put the higher level behind it',
    );

    install(earlier);
    await restart(lab, 'n2');
    await restart(lab, 'n3');
    await waitForVoters(lab, 3);
    const early = await add();
    assert.equal(early.code, 1);
    assert.match(
      early.stderr,
      /needs feature level 2, but the cluster is at level 1; run skein cluster upgrade/,
    );

    install(present);
    await restart(lab, 'n2');
    const too_early = await waitUntil(async () => {
      const answer = await upgrade('--to', `${newest}`);
      return / n[12] /.test(answer.stderr) ? null : answer;
    }, 'n2 to have told what it knows');
    assert.match(too_early.stderr, new RegExp(`feature level ${newest} is not supported by n3 \\(1 to 1\\)`));
    const refused = await upgrade();
    assert.equal(refused.code, 1);
    assert.match(refused.stderr, /too old for feature level \d+: n3 \(version \S+, up to level 1\)\n/);
    await restart(lab, 'n3');
    await waitUntil(async () => (await upgrade()).code === 0 && (await add()).code === 0, 'the new level');
    assert.match(
      (await upgrade('--to', '1')).stderr,
      /feature level 1 does not support networks; remove them first/,
    );

    install(earlier);
    process.kill(keeperPid(lab, 'n3'), 'SIGHUP');
    const said = 'install a newer version on this host';
    await waitUntil(
      () => readFileSync(logFile(lab.node('n3')), 'utf8').includes(said),
      'n3 to say that it is too old',
    );
    install(present);
    await waitForVoters(lab, 3);
    await waitUntil(async () => (await statusOf(lab, 'n3')) !== null, 'n3 to be back', 120_000);
  });
});
