import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { setUp } from '../hypervisor/kvm/testing/migration.ts';
import { nicSpec } from '../testing/guest-spec.ts';
import { inNamespaces } from '../testing/in-namespace.ts';
import { GuestNetworks } from './guest-networks.ts';
import { createRoutedNetworkDriver } from './routed.ts';
import { tapName } from './tap.ts';
import { guest_programs, reached, said, startGuest } from './testing/guest.ts';

await inNamespaces(import.meta.url, guest_programs, () => {
  const network = createRoutedNetworkDriver({ onWarning: assert.fail });
  const nic = nicSpec({ mode: 'routed', link: '100', ip: '192.0.2.9', more_ips: ['2001:db8::9'] });

  test('without a table or an address: refused', async () => {
    await network.check(nic);
    await assert.rejects(network.check({ ...nic, link: 'br0' }), /"br0".*routing table/);
    await assert.rejects(network.up('web1', { ...nic, ip: null, more_ips: [] }, []), /needs an IP address/);
  });

  test('a guest is reached through its host, by the table of its link; nothing is left of it', async (t) => {
    await said('mount -t tmpfs none /run');
    const driver = await startGuest(t, network, nic);
    // The main routing table has no route in either direction, so traffic must use table 100.
    await said('ip addr add 192.0.2.2/32 dev wire');
    await said('ip route add 192.0.2.1 dev wire table 100');
    await said('ip rule add iif wire table 100');
    for (const setting of ['forwarding', 'proxy_arp'])
      await writeFile(`/proc/sys/net/ipv4/conf/wire/${setting}`, '1');
    await reached();
    assert.match(await said('ip -6 route show table 100'), /^2001:db8::9 dev sk/);
    await network.up('web1', nic, []);
    assert.equal((await said('ip rule')).match(/iif sk/g)?.length, 1);
    // On the link for instance communication, the guest reaches its host but nothing beyond it.
    await network.up('web1', { ...nic, link: 'communication_rt', more_ips: [] }, []);
    await said('ip route add 192.0.2.1 dev wire');
    await said('ping -c1 -w30 -I 192.0.2.2 192.0.2.9');
    assert.match(await said('ip route get 192.0.2.9'), /src 169.254.169.254/);
    await assert.rejects(said(`ip route get 192.0.2.1 from 192.0.2.9 iif ${tapName(nic.uuid)}`), /No route/);
    await driver.stop('web1', 0);
    await driver.cleanup('web1');
    for (const what of ['link', 'rule', '-6 rule'])
      assert.ok(!(await said(`ip ${what}`)).includes(tapName(nic.uuid)), what);
  });

  for (const by of ['Skein', 'a script'])
    test(`routes that ${by} could not set after a migration are set later`, async (t) => {
      const run_dir = await mkdtemp(join(tmpdir(), 'routes-'));
      t.after(() => rm(run_dir, { recursive: true }));
      const script = join(run_dir, 'kvm-vif-bridge');
      const writeScript = (text: string) => writeFile(script, `#!/bin/sh -e\n${text}\n`, { mode: 0o755 });
      const modes = [createRoutedNetworkDriver({ script })];
      const networks = new GuestNetworks({ run_dir, modes, services: [], onWarning: () => undefined });
      const routed = networks.modes.get('routed')!;
      const late = { ...nic, uuid: 'late', link: '', ip: '192.0.2.8', more_ips: [] };
      const restore = () =>
        networks.restoreNics(async () => [{ instance_name: 'web1', nic: late, tags: [], incoming: false }]);
      await routed.prepare!('web1', late);
      await writeScript('exit 1');
      await assert.rejects(routed.up('web1', late, []));
      await restore();
      if (by === 'Skein') await rm(script);
      else await writeScript('ip link set "$INTERFACE" up\nip route add "$IP" dev "$INTERFACE"');
      await restore();
      assert.match(await said('ip route show 192.0.2.8'), /dev sk/);
      await routed.down('web1', late);
    });

  test('a guest that migrates here is routed here only once it runs here; a NIC that cannot be is a warning', async (t) => {
    await said('ip link set lo up');
    const second = { ...nic, index: 1, uuid: 'second', mac: 'aa:00:00:00:07:07' };
    const { source, target, guest, copy } = await setUp(t, 'tick', true, [nic, second]);
    // Source and target are the same machine, so the migrated guest needs its own tap devices and address.
    const nics = copy.nics.map((there, at) => ({
      ...there,
      uuid: `copy${at}`,
      link: at === 0 ? 'gone' : '',
      ip: '192.0.2.7',
    }));
    await target.driver.migration.receive({ ...copy, nics }, false, '127.0.0.1', 0);
    const limits = { bandwidth_mib_s: 0, downtime_ms: 300, live: false, capabilities: [] };
    await source.driver.migration.send(
      guest.name,
      await target.driver.migration.endpoint(guest.name),
      limits,
      () => undefined,
      t.signal,
    );
    await target.driver.migration.arrive(guest.name, 10_000, new Map());
    assert.equal(await said('ip route show table all 192.0.2.7'), '');
    const warnings: string[] = [];
    await target.driver.resume(guest.name, (text) => warnings.push(text));
    assert.match(warnings.join(), /is running, but may be unreachable on NIC 0: .*gone/);
    assert.equal((await target.driver.list())[0]?.state, 'running');
    assert.match(await said('ip route show 192.0.2.7'), /dev sk/);
  });
});
