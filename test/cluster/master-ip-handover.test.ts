/**
 * A leader restores the master IP, and hands over if it cannot serve it while a second network keeps it in
 * office.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { runTool } from '../../cli/lab/run-tool.ts';
import { missingForNamespaces } from '../../src/drivers/testing/in-namespace.ts';
import {
  allMembers,
  cli,
  cliOk,
  holdsMasterIp,
  leaderOf,
  othersThan,
  sleep,
  statusOf,
  suiteLab,
  waitUntil,
} from './support.ts';
import { MasterIpWatch } from './support-master-ip.ts';

const skip = await missingForNamespaces('nft');

describe('the master IP in a cluster with two networks', { skip, timeout: 600_000 }, () => {
  const dir = mkdtempSync(join(tmpdir(), 'skt-mip-'));
  const script = join(dir, 'master-ip-setup');
  // Agents of a lab inherit this process's environment.
  process.env.SKEIN_MASTER_IP_SCRIPT = script;
  const lab = suiteLab({ lease: 'default', own_address_only: false });
  const names = ['n1', 'n2', 'n3'];
  const skein = (line: string): Promise<string> => cliOk(lab(), 'n1', line.split(' '));
  const inside = (namespace: string, commands: string): Promise<string> =>
    runTool(['ip', 'netns', 'exec', namespace, 'sh', '-ec', commands]);
  const on = (name: string, commands: string): Promise<string> =>
    inside(lab().node(name).namespace!, commands);
  const term = async (): Promise<number> => (await statusOf(lab(), 'n1'))!.term;

  async function isServedBy(name: string): Promise<void> {
    const watch = new MasterIpWatch(lab());
    try {
      await watch.answeredBy(name, Date.now());
    } finally {
      await watch.stop();
    }
  }

  /**
   * Injects a fault and resolves with the new leader. A single change of term shows that the leadership was
   * transferred directly.
   */
  async function handsOver(old: string, fault: () => Promise<unknown>): Promise<string> {
    const before = await term();
    await fault();
    await waitUntil(async () => (await leaderOf(lab())) !== old, `${old} to hand over`);
    const next = await leaderOf(lab());
    await isServedBy(next);
    assert.equal(await term(), before + 1);
    return next;
  }

  before(async () => {
    const client = lab().client!.namespace;
    await inside(client, 'ip link add second up type bridge');
    for (const [index, name] of names.entries()) {
      await on(
        name,
        `ip link add eth1 up type veth peer name to-${name} netns ${client}
        ip address add 10.78.0.${index + 1}/24 dev eth1
        # Like a running guest's tap, it gives the bridge a carrier.
        ip link add sk0123456789ab up master br0 type veth peer name guest; ip link set guest up`,
      );
      await inside(client, `ip link set to-${name} master second up`);
    }
    for (const [index, name] of names.entries())
      await skein(`node modify --force --secondary-ip 10.78.0.${index + 1} ${name}`);
    await allMembers(lab(), 'n1');
    for (const name of names)
      await waitUntil(async () => {
        const connections = await on(name, 'ss -Htn state established dst 10.78.0.0/24');
        return new Set(connections.match(/10\.78\.0\.\d/g)).size === names.length;
      }, `${name} to be connected over the second network`);
  });
  after(() => rmSync(dir, { recursive: true, force: true }));

  test('an address that something has removed is restored', async (t) => {
    const leader = await leaderOf(lab());
    await isServedBy(leader);
    await on(leader, `ip address del ${lab().master_ip}/24 dev br0`);
    const began_ms = performance.now();
    await waitUntil(() => holdsMasterIp(lab(), leader), 'the address');
    t.diagnostic(`restored after ${Math.round(performance.now() - began_ms)} ms`);
    assert.equal(await leaderOf(lab()), leader);
  });

  test('without a carrier the lead stays while no voter has one, and then goes to the first that has', async () => {
    const [old, before] = [await leaderOf(lab()), await term()];
    const [, able] = othersThan(lab(), old);
    for (const name of names) await on(name, 'ip link set up0 down');
    await waitUntil(
      async () =>
        /master IP .*: no uplink of the bridge br0 has a carrier/.test(
          (await cli(lab(), old, ['cluster', 'verify'])).stdout,
        ),
      'verify to report it',
    );
    // Wait for longer than the leader tolerates the fault, to show that it does not hand over.
    await sleep(15_000);
    assert.equal(await term(), before);
    assert.equal(await handsOver(old, () => on(able!, 'ip link set up0 up')), able);
    for (const name of names) await on(name, 'ip link set up0 up');
  });

  test('a leader that has a carrier but is cut off from that network hands over', async () => {
    const old = await leaderOf(lab());
    const chains = ['prerouting', 'postrouting'].map(
      (hook) => `chain ${hook} { type filter hook ${hook} priority 0; policy drop; };`,
    );
    await handsOver(old, () => on(old, `nft 'table bridge cut { ${chains.join(' ')} }'`));
    await on(old, 'nft delete table bridge cut');
  });

  test('a leader whose script keeps failing hands over', async () => {
    const old = await leaderOf(lab());
    writeFileSync(
      script,
      `#!/bin/sh -e
if [ "$1" = start ] && ip address show dev br0 | grep -qF ' ${lab().node(old).address}/'; then exit 1; fi
exec ${join(import.meta.dirname, '../../src/drivers/master-ip/master-ip-setup')} "$1"
`,
      { mode: 0o755 },
    );
    await handsOver(old, () => skein('cluster modify --use-external-mip-script yes'));
  });
});
