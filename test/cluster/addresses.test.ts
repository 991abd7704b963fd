/**
 * Hosts get new addresses and names (docs/runbooks/change-address.md), with real agents and a guest on a
 * mirrored disk.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOffAll, labPowerOn } from '../../cli/lab/faults.ts';
import { logFile } from '../../cli/lab/host.ts';
import { openLab } from '../../cli/lab/lab.ts';
import { resetHostNetwork } from '../../cli/lab/network.ts';
import { saveRecord } from '../../cli/lab/record.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import { cli, cliOk, type Lab, onClient, rowOf, rows, statusOf, waitUntil, withLab } from './support.ts';
import { countOnConsole, runsOnce } from './support-guest.ts';
import { addMirrored, inSync, instance } from './support-mirror.ts';

// The long lease is needed because an agent restarts to listen on a new address, and that must take less than
// a lease.
const lease = 'default';

async function askApi(lab: Lab, options: object): Promise<{ status: number; authority: string }> {
  const probe = join(import.meta.dirname, 'rapi-probe.ts');
  return JSON.parse(
    await onClient(lab, [process.execPath, probe, JSON.stringify({ path: '/version', ...options })]),
  );
}

test('hosts change their addresses and names', { timeout: 600_000 }, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease, own_address_only: true });
  const skein = (line: string) => cliOk(lab, 'n3', line.split(' '));
  const refusal = async (line: string) => {
    const { code, stderr } = await cli(lab, 'n3', line.split(' '));
    assert.notEqual(code, 0, line);
    return stderr;
  };
  const inHost = (name: string, line: string) =>
    runTool(['ip', 'netns', 'exec', lab.node(name).namespace!, ...line.split(' ')]);
  const warnings = async (name: string) => (await statusOf(lab, name))?.warnings.join('\n') ?? '';
  await addMirrored(lab, 'n3', 'n1', 'n2');
  await inSync(lab, 'n3');
  const { pid } = await runsOnce(lab, 'n3', instance);
  const { authority: ca } = await askApi(lab, { host: '10.77.0.3', rejectUnauthorized: false });
  const isTrustedAt = (host: string, servername?: string) =>
    waitUntil(
      async () => (await askApi(lab, { host, ca, servername })).status === 200,
      `a certificate for ${servername ?? host}`,
      30_000,
      500,
    );
  async function keepsRunning(): Promise<void> {
    await countOnConsole(lab, 'n3', instance);
    await inSync(lab, 'n3');
    assert.equal((await runsOnce(lab, 'n3', instance)).pid, pid);
  }

  await t.test('an address that the host lacks, or that is in use, is refused', async () => {
    assert.match(
      await refusal('node modify --primary-ip 10.77.0.32 n2'),
      /n2 does not have the address 10\.77\.0\.32/,
    );
    assert.match(await refusal('node modify --primary-ip 10.77.0.1 n2'), /node n1 has it/);
    assert.match(
      await refusal('cluster renumber n2=10.77.0.32'),
      /n2 does not have the address 10\.77\.0\.32/,
    );
    assert.equal((await rowOf(lab, 'n3', 'node', 'n2')).pip, '10.77.0.2');
  });

  for (const [name, role] of [
    ['n2', 'secondary'],
    ['n1', 'primary'],
  ] as const)
    await t.test(`the ${role} node of a running guest gets a new address`, async () => {
      const [before, after] = [lab.node(name).address, `10.77.0.3${lab.node(name).index}`];
      await inHost(name, 'sysctl net.ipv4.conf.br0.promote_secondaries=1');
      await inHost(name, `ip address add ${after}/24 dev br0`);
      await skein(`node modify --primary-ip ${after} ${name}`);
      await inHost(name, `ip address del ${before}/24 dev br0`);
      const { pip, sip } = await rowOf(lab, 'n3', 'node', name);
      assert.deepEqual([pip, sip], [after, after]);
      await waitUntil(
        async () => (await inHost(name, 'ss -Htln')).includes(`${after}:1822`),
        'the disk gate to move',
      );
      await isTrustedAt(after);
      await keepsRunning();
    });

  await t.test('the node of a running guest gets a new name', async () => {
    assert.match(await refusal('node rename n1 n2'), /node n2 already exists/);
    await skein('node rename n1 first');
    assert.equal((await rowOf(lab, 'n3', 'instance', instance)).pnode, 'first');
    await waitUntil(async () => (await statusOf(lab, 'n1'))?.name === 'first', 'the host to know its name');
    await isTrustedAt('10.77.0.31', 'first');
    await skein('node rename first n1');
    await keepsRunning();
  });

  await t.test(
    'all hosts boot with new addresses, say so, and are renumbered without a recovery',
    async () => {
      // Two of them take an address that the cluster has for another node.
      const addresses = ['10.77.0.32', '10.77.0.3', '10.77.0.43'];
      await labPowerOffAll(lab, ['n1', 'n2', 'n3']);
      const nodes = lab.record.nodes.map((node, at) => ({ ...node, address: addresses[at]! }));
      saveRecord({ ...lab.record, nodes });
      for (const node of nodes) {
        await resetHostNetwork(node);
        await labPowerOn(openLab(lab.dir), node.name);
      }
      const problem = /the primary IP 10\.77\.0\.3 is not an address of this host \(it has 10\.77\.0\.43\)/;
      await waitUntil(async () => problem.test(await warnings('n3')), 'the warning');
      assert.match(await warnings('n3'), /skein cluster renumber n3=10\.77\.0\.43/);
      assert.match((await cli(lab, 'n3', ['host', 'check'])).stdout, problem);
      await waitUntil(
        () => problem.test(readFileSync(logFile(lab.node('n3')), 'utf8')),
        'the error in the log',
      );

      await skein(`cluster renumber ${nodes.map(({ name, address }) => `${name}=${address}`).join(' ')}`);
      const recorded = (await rows(lab, 'n3', 'node')).toSorted((a, b) =>
        `${a.name}`.localeCompare(`${b.name}`),
      );
      assert.deepEqual(
        recorded.map(({ pip, sip }) => [pip, sip]),
        addresses.map((address) => [address, address]),
      );
      await runsOnce(lab, 'n3', instance);
      await countOnConsole(lab, 'n3', instance);
      await inSync(lab, 'n3');
      await isTrustedAt('10.77.0.43');
      assert.doesNotMatch(await warnings('n3'), /primary IP/);
    },
  );
});

test('an agent starts and says so although --listen names an address that is gone', {
  timeout: 200_000,
}, async (t) => {
  const lab = await withLab(t, { nodes: 2, lease, own_address_only: true });
  await labPowerOffAll(lab, ['n2']);
  await resetHostNetwork({ ...lab.node('n2'), address: '10.77.0.32' });
  await labPowerOn(lab, 'n2');
  const remedy = 'node modify --primary-ip 10.77.0.32 n2';
  await waitUntil(async () => (await statusOf(lab, 'n2'))?.warnings.join().includes(remedy), 'the warning');
  await waitUntil(
    async () => (await cli(lab, 'n1', ['cluster', 'verify'])).stdout.includes(remedy),
    'verify to report it',
  );
  await cliOk(lab, 'n1', remedy.split(' '));
  const sockets = ['ip', 'netns', 'exec', lab.node('n2').namespace!, 'ss', '-Htln'];
  await waitUntil(
    async () => (await runTool(sockets)).includes('10.77.0.32:1820'),
    'the agent to listen there',
  );
});
