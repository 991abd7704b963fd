import assert from 'node:assert/strict';
import { test } from 'node:test';
import { forwardText } from '../../../config/networks/forwards.ts';
import { addressesOf } from '../../../config/networks/pool.ts';
import {
  clusterSet,
  connect,
  groupAdd,
  master_ip,
  networkAdd,
} from '../../../config/testing/guest-networks.ts';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { needsOn } from '../move/target-check.ts';

function start(hooks = {}) {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'file' });
  for (const command of [
    clusterSet({ master_ip }),
    groupAdd('web', ['in tcp 80']),
    networkAdd('lan'),
    connect('lan'),
  ])
    world.apply(command);
  lead(world, 1, hooks);
  const run = async (id: string, params: object) =>
    String(await runOp(world, { OP_ID: `OP_${id}`, ...params }));
  return {
    world,
    run,
    changeNic: (verb: string, fields: object) =>
      run('INSTANCE_SET_PARAMS', { instance_name: 'web', nics: [[verb, -1, fields]] }),
    lastNic: (name = 'web') => world.state.find('instances', `name ${name}`)[0]!.nics.at(-1)!,
    lastLog: () => JSON.stringify(world.state.list('jobs').at(-1)!.ops[0]!.log),
  };
}

test('rules are added, removed in any spelling, and replaced, but not by a dry run', async () => {
  const { world, run } = start();
  const modify = (params: object) => run('FIREWALL_SET_PARAMS', { firewall_name: 'web', ...params });
  const allowed = () => world.state.get('security_groups', 'web')?.allow;
  await modify({ add_allow: ['in icmp', 'IN ICMP'], remove_allow: ['in 6 80 from any'] });
  await modify({ allow: [], dry_run: true });
  assert.deepEqual(allowed(), ['in icmp']);
  assert.match(await modify({ remove_drop: ['in icmp'] }), /has no drop rule/);
  assert.match(await modify({ drop: ['in any from group:db'], dry_run: true }), /no security group/);
  await modify({ allow: [] });
  assert.deepEqual(allowed(), []);
});

test('a filter changes without hotplug, and survives other changes of its NIC', async () => {
  const { world, changeNic, lastNic } = start();
  await changeNic('add', {});
  const before = world.calls.length;
  await changeNic('modify', { firewall: 'web', source_check: 'no' });
  assert.match(await changeNic('modify', { mode: 'user', firewall: 'web' }), /need the mode bridged/);
  assert.deepEqual(
    world.calls.slice(before).map(({ verb }) => verb),
    ['node.check', 'instance.may-plug'],
  );
  for (const fields of [{ mac: 'generate' }, { network: 'lan' }, { rate_in: 'default' }])
    await changeNic('modify', fields);
  assert.deepEqual(
    [lastNic().network, lastNic().nicparams],
    ['lan', { firewall: 'web', source_check: false }],
  );
  await changeNic('modify', { firewall: 'none', source_check: 'default' });
  assert.deepEqual(lastNic().nicparams, {});
});

test('a host that cannot filter stops the change of a NIC or of its network', async () => {
  const { world, run, changeNic } = start();
  await changeNic('add', { network: 'lan' });
  for (const node of world.nodes.values()) node.problems = ['nft is missing'];
  assert.match(await changeNic('modify', { firewall: 'web' }), /nft is missing/);
  assert.match(JSON.stringify(world.calls.at(-1)), /"filtered":true/);
  assert.match(await run('NETWORK_SET_PARAMS', { network_name: 'lan', skein_dhcp: true }), /nft is missing/);
  assert.match(JSON.stringify(world.calls.at(-1)), /"dhcp":true/);
});

test('a NIC without an address causes a warning, whichever change makes that matter', async () => {
  const { run, changeNic, lastLog } = start();
  await changeNic('add', { network: 'lan', firewall: 'web' });
  assert.doesNotMatch(lastLog(), /no recorded/);
  await run('FIREWALL_ADD', { firewall_name: 'db', allow: ['in any from group:web'] });
  assert.match(lastLog(), /group:web do not match it/);
  await run('NETWORK_SET_PARAMS', { network_name: 'lan', skein_source_check: true });
  assert.match(lastLog(), /source checks drop/);
  await changeNic('add', { network: 'lan', firewall: 'web' });
  assert.match(lastLog(), /source checks drop.*group:web/);
});

test('a private network gives addresses by itself, conflicts with nothing, and forwards to an instance', async () => {
  const { world, run, changeNic, lastNic } = start();
  const inner = { network_name: 'inner' };
  // The nodes' own IPs are the first addresses of this subnet, which must not conflict with a private
  // network.
  await run('NETWORK_ADD', { ...inner, network: '10.0.0.0/24', network6: 'fd00::/64', skein_overlay: true });
  for (const [fields, addresses] of [
    [{ network: 'inner' }, ['10.0.0.2', 'fd00::2']],
    [{ network: 'inner', ip: null }, []],
    [{ ip: '10.0.0.77' }, ['10.0.0.77']],
    [{ network: 'lan' }, []],
  ] as const) {
    await changeNic('add', fields);
    assert.deepEqual(addressesOf(lastNic()), addresses);
  }
  for (const [params, expected] of [
    [{ skein_add_forwards: ['tcp:8080:web:80'] }, 'tcp:8080:10.0.0.2:80'],
    [{ skein_forwards: ['udp:53:10.0.0.2:53'] }, 'udp:53:10.0.0.2:53'],
    [{ skein_remove_forwards: ['udp:53'] }, ''],
  ] as const) {
    await run('NETWORK_SET_PARAMS', { ...inner, ...params });
    assert.equal(
      world.state
        .list('networks')
        .flatMap(({ forwards = [] }) => forwards.map(forwardText))
        .join(),
      expected,
    );
  }
});

test('a change of filters asks the hosts that it concerns, and warns of one that does not enforce it', async () => {
  const { run, changeNic, lastLog } = start({ filterProblems: () => ['nft failed'] });
  const changeRules = () => run('FIREWALL_SET_PARAMS', { firewall_name: 'web', add_allow: ['in icmp'] });
  for (const [change, warns] of [
    [changeRules, false],
    [() => changeNic('add', { network: 'lan', ip: 'pool' }), false],
    [() => changeNic('modify', { firewall: 'web' }), true],
    [changeRules, true],
    [() => run('NETWORK_SET_PARAMS', { network_name: 'lan', skein_source_check: true }), true],
    [() => run('NETWORK_SET_PARAMS', { network_name: 'lan', skein_mtu: 1400 }), false],
  ] as const) {
    await change();
    assert.equal(lastLog().includes('may not be in force yet: nft failed'), warns, String(change));
  }
});

test('changes that cost a running guest its packets or its port forward get a warning', async () => {
  const { run, changeNic, lastLog } = start();
  await run('NETWORK_ADD', { network_name: 'inner', network: '10.9.0.0/24', skein_overlay: true });
  await changeNic('add', { network: 'inner' });
  await run('NETWORK_SET_PARAMS', { network_name: 'inner', skein_add_forwards: ['tcp:8080:web:80'] });
  assert.doesNotMatch(lastLog(), /running guests/);
  await run('NETWORK_SET_PARAMS', { network_name: 'inner', skein_mtu: 1300, gateway: '10.9.0.254' });
  assert.match(lastLog(), /lose large packets.*lose their gateway/);
  await changeNic('remove', {});
  assert.match(lastLog(), /port forward tcp:8080:10.9.0.2:80 is removed/);
});

test('the target of a failover must be able to filter, but needs no DHCP server', async () => {
  const { world, run, changeNic } = start();
  await run('NETWORK_SET_PARAMS', { network_name: 'lan', skein_dhcp: true });
  await changeNic('add', { network: 'lan' });
  const { filtered, dhcp } = needsOn(world.state, 'web', world.state.list('nodes')[1].uuid).check.nics.at(-1);
  assert.deepEqual([filtered, dhcp], [true, undefined]);
});
