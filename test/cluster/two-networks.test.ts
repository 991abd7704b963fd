/**
 * Hosts with a second switch (docs/internals/mesh.md), with the default lease and a guest on a mirrored disk.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setPort, switchNamespace } from '../../cli/lab/network.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import { default_ha } from '../../src/config/defaults.ts';
import { pause_at } from '../../src/node/cluster/lease/node-lease.ts';
import type { Problem } from '../../src/node/services/health/health-types.ts';
import {
  cli,
  cliOk,
  killAgent,
  type Lab,
  leaderOf,
  rowOf,
  sleep,
  statusOf,
  waitUntil,
  withLab,
} from './support.ts';
import { countOnConsole, runsOnce } from './support-guest.ts';
import { addMirrored, inSync, instance } from './support-mirror.ts';

const names = ['n1', 'n2', 'n3'];
const switches = { primary: 'sw0', secondary: 'sw1' };
const secondaryIp = (name: string): string => `10.78.0.${name.slice(1)}`;

const ip = (namespace: string, ...lines: readonly string[]): Promise<string> =>
  runTool(['ip', '-n', namespace, '-batch', '-'], { input: `${lines.join('\n')}\n` });

/** A switch that is down drops all frames, and the links of the hosts stay up. */
const setSwitch = (lab: Lab, network: keyof typeof switches, state: 'up' | 'down'): Promise<string> =>
  ip(switchNamespace(lab.record), `link set ${switches[network]} ${state}`);

/** Adds a second switch, which is initially down, and connects all hosts to it. */
async function addSecondSwitch(lab: Lab): Promise<void> {
  const namespace = switchNamespace(lab.record);
  await ip(namespace, 'link add sw1 type bridge');
  for (const name of names) {
    await ip(
      lab.node(name).namespace!,
      `link add up1 type veth peer name second-${name} netns ${namespace}`,
      `address add ${secondaryIp(name)}/24 dev up1`,
      'link set up1 up',
    );
    await ip(namespace, `link set second-${name} master sw1 up`);
    await cliOk(lab, 'n1', ['node', 'modify', '--force', '--secondary-ip', secondaryIp(name), name]);
  }
}

async function problemsOf(lab: Lab): Promise<readonly Problem[]> {
  return JSON.parse((await cli(lab, 'n3', ['alert', 'list', '--json'])).stdout).problems;
}

async function usesBothNetworks(lab: Lab): Promise<void> {
  for (const name of names)
    await waitUntil(
      async () =>
        (await statusOf(lab, name))?.peers.every(
          ({ networks }) => networks?.secondary && networks.in_use === 'primary',
        ),
      `${name} to use the primary network, and to reach all on the secondary one`,
    );
}

/** Fails if a lease gets so old during `meanwhile` that guests are paused. */
async function keepsLeases(lab: Lab, meanwhile: () => Promise<void>): Promise<void> {
  let least_ms = default_ha.lease_ms;
  let is_over = false;
  async function watch(): Promise<void> {
    while (!is_over) {
      for (const name of names)
        least_ms = Math.min(least_ms, (await statusOf(lab, name))?.lease_left_ms ?? least_ms);
      await sleep(250);
    }
  }
  await Promise.all([watch(), meanwhile().finally(() => (is_over = true))]);
  assert.ok(least_ms > (1 - pause_at) * default_ha.lease_ms, `a lease had only ${least_ms} ms left`);
}

test('hosts with two networks', { timeout: 600_000 }, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const skein = (via: string, line: string) => cliOk(lab, via, line.split(' '));
  const pathProblems = async () => (await problemsOf(lab)).filter(({ kind }) => kind === 'path-failing');
  async function hasOnePathProblem(text: RegExp): Promise<void> {
    await waitUntil(
      async () => (await pathProblems()).some((problem) => text.test(problem.text)),
      `${text}`,
      60_000,
      1_000,
    );
    // `cluster verify` repeats every probe, including those of single ports.
    await cli(lab, 'n3', ['cluster', 'verify']);
    assert.equal((await pathProblems()).length, 1, JSON.stringify(await pathProblems()));
  }
  await addSecondSwitch(lab);
  // The guests' bridge is on the primary switch here, and its loss would be a further problem with its own
  // repair.
  await skein('n1', 'tag add cluster skein:no-bridge-check:br0');

  await t.test('a secondary network that has never worked gives only a hint', async () => {
    const { stdout } = await cli(lab, 'n1', ['cluster', 'verify']);
    assert.match(stdout, /WARNING.*has never reached the agent of n2, n3 over the secondary network/);
    assert.deepEqual(
      (await pathProblems()).filter(({ id }) => id.includes('network')),
      [],
    );
  });

  await setSwitch(lab, 'secondary', 'up');
  await usesBothNetworks(lab);
  await addMirrored(lab, 'n3', 'n2', 'n3');
  await inSync(lab, 'n3');
  await leaderOf(lab);
  const { term, leader } = (await statusOf(lab, 'n3'))!;

  await t.test('the primary switch fails, and the leader stays and migrates a guest', async () => {
    await keepsLeases(lab, async () => {
      await setSwitch(lab, 'primary', 'down');
      await hasOnePathProblem(/The primary network between the nodes has failed.*n1, n2, n3/);
      assert.match(await skein('n2', 'ha what-if n2'), new RegExp(`${instance} would restart on n3`));
      await skein('n2', `instance migrate -f ${instance}`);
    });
    assert.equal((await runsOnce(lab, 'n3', instance)).node, 'n3');
    assert.equal((await statusOf(lab, 'n3'))!.term, term);
  });

  await t.test(
    'an agent that starts meanwhile finds the others, and all return to the primary network',
    async () => {
      await killAgent(lab, 'n2');
      await waitUntil(async () => (await statusOf(lab, 'n2'))?.lease_valid, 'a lease on n2');
      await setSwitch(lab, 'primary', 'up');
      await usesBothNetworks(lab);
      await inSync(lab, 'n3');
    },
  );

  const { pid } = await runsOnce(lab, 'n3', instance);

  await t.test('the primary link of the leader goes down', async () => {
    await keepsLeases(lab, async () => {
      await setPort(lab.record, lab.node(leader), false);
      await hasOnePathProblem(new RegExp(`The primary network .* Node ${leader} has lost that network`));
    });
    await setPort(lab.record, lab.node(leader), true);
  });

  await t.test(
    'the secondary switch fails before the mesh has left it, and the guest keeps its replicas',
    async () => {
      await waitUntil(
        async () => (await statusOf(lab, leader))?.peers.every(({ networks }) => networks?.primary),
        'the connections on the primary network',
      );
      await keepsLeases(lab, async () => {
        await setSwitch(lab, 'secondary', 'down');
        await hasOnePathProblem(/The secondary network between the nodes has failed/);
        await countOnConsole(lab, 'n3', instance);
      });
      await setSwitch(lab, 'secondary', 'up');
      await inSync(lab, 'n3');
      const { pnode, snodes } = await rowOf(lab, 'n3', 'instance', instance);
      assert.deepEqual([pnode, snodes, (await runsOnce(lab, 'n3', instance)).pid], ['n3', ['n2'], pid]);
      await waitUntil(async () => (await pathProblems()).length === 0, 'the problems to end', 90_000, 1_000);
    },
  );

  await t.test('commands work on a node that reaches the leader only through a peer', async () => {
    if ((await statusOf(lab, 'n1'))!.leader !== 'n1') await skein('n1', 'raft transfer n1');
    const drops = [lab.node('n1').address, secondaryIp('n1')].map((address) => `ip saddr ${address} drop`);
    const input = `table inet cut { chain input { type filter hook input priority 0; ${drops.join('; ')}; }; }`;
    await runTool(['ip', 'netns', 'exec', lab.node('n3').namespace!, 'nft', '-f', '-'], { input });
    await waitUntil(
      async () =>
        (await statusOf(lab, 'n3'))?.warnings.join().includes('reaches the leader n1 only through n2'),
      'the warning',
    );
    assert.match(await skein('n3', 'status'), /leader: +n1/);
    assert.match(await skein('n3', 'node list -o name,flags'), /n1 +leader/);
    assert.equal(
      (await problemsOf(lab)).some(({ kind }) => kind === 'quorum-lost'),
      false,
    );
    await skein('n3', `instance shutdown --timeout 0 ${instance}`);
    await skein('n3', `instance start ${instance}`);
    const restarted = await runsOnce(lab, 'n3', instance);
    assert.equal(restarted.node, 'n3');
    assert.notEqual(restarted.pid, pid);
  });
});
