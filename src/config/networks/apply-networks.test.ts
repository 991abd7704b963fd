/** Tests the commands for networks, and how addresses are assigned to NICs. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import type { State } from '../api.ts';
import type { Command } from '../commands.ts';
import type { Nic } from '../model.ts';
import { createState } from '../store/state.ts';
import {
  accept,
  apply,
  init,
  instanceAdd,
  now,
  refuses,
  stateWith,
  three_nodes,
} from '../testing/fixtures.ts';
import { parseRange } from './addresses.ts';
import { addressesInUse, addressesOf, isInNetwork, poolCounts, reservedRanges } from './pool.ts';

const time = now + 100;
const nicparams = { mode: 'bridged', link: 'br0', vlan: '' };

type NetworkAdd = Extract<Command, { type: 'network-add' }>;

function networkAdd(
  name: string,
  network: string | null,
  more: Partial<NetworkAdd['network']> = {},
): Command {
  const none = { gateway: null, network6: null, gateway6: null, mac_prefix: null, reserved: [], tags: [] };
  return { type: 'network-add', time, network: { uuid: `u-${name}`, name, network, ...none, ...more } };
}
const connect = (name: string, group = 'group-1'): Command => ({
  type: 'network-connect',
  time,
  uuid: `u-${name}`,
  group,
  nicparams,
});
function networkSet(name: string, more: Partial<Extract<Command, { type: 'network-set' }>>): Command {
  return { type: 'network-set', time, uuid: `u-${name}`, changes: {}, reserve: [], release: [], ...more };
}

let macs = 0;
function nic(ip: string | null, network: string | null = 'net1', more: Partial<Nic> = {}): Nic {
  const mac = `aa:00:00:00:${[macs >> 8, macs++ & 255].map((byte) => byte.toString(16).padStart(2, '0')).join(':')}`;
  const uuid = `nic-${macs}`;
  return { uuid, name: null, mac, ip, network: network && `u-${network}`, nicparams: {}, ...more };
}
const addresses = (state: State, name: string): readonly (readonly string[])[] =>
  state.get('instances', `instance-${name}`)!.nics.map(addressesOf);

describe('networks', () => {
  it('refuses addresses that do not fit, a taken name, and to go while it is used', () => {
    const state = stateWith(init, networkAdd('net1', '10.0.0.0/24', { gateway: '10.0.0.1' }));
    refuses(state, networkAdd('net1', '10.1.0.0/24', { uuid: 'u-2' }), 'exists', /network net1 already/);
    refuses(state, networkAdd('n', null), 'invalid', /neither an IPv4 nor an IPv6 prefix/);
    refuses(state, networkAdd('n', '10.0.0.5/24'), 'invalid', /network is "10.0.0.5\/24": expected an IPv4/);
    refuses(state, networkAdd('n', '2001:db8::/64'), 'invalid', /expected an IPv4 prefix/);
    refuses(state, networkAdd('n', null, { network6: '::/0' }), 'invalid', /expected an IPv6 prefix/);
    refuses(state, networkAdd('n', null, { network6: '10.0.0.0/8' }), 'invalid', /expected an IPv6 prefix/);
    refuses(
      state,
      networkAdd('n', '10.0.0.0/24', { gateway: '10.0.1.1' }),
      'invalid',
      /gateway is "10.0.1.1": expected an address in 10.0.0.0\/24/,
    );
    refuses(
      state,
      networkSet('net1', { reserve: ['10.0.1.9'] }),
      'invalid',
      /10.0.1.9 is not in the network/,
    );
    refuses(state, networkSet('net1', { release: ['x'] }), 'invalid', /invalid address range "x"/);

    accept(state, connect('net1'));
    assert.deepEqual(state.get('groups', 'group-1')!.networks, { 'u-net1': nicparams });
    const before = state.hash();
    accept(state, connect('net1'));
    assert.equal(state.hash(), before, 'once more: no change');
    refuses(state, { type: 'network-remove', time, uuid: 'u-net1' }, 'in-use', /group default is connected/);
    accept(state, instanceAdd('web1', 'diskless', { nics: [nic('pool')] }));
    refuses(
      state,
      { type: 'network-disconnect', time, uuid: 'u-net1', group: 'group-1' },
      'in-use',
      /instance web1 uses this network/,
    );
    refuses(state, networkSet('net1', { changes: { gateway: '10.0.0.2' } }), 'in-use', /instance web1 has/);
    accept(state, { type: 'instance-remove', time, uuid: 'instance-web1', if_epoch: null });
    accept(state, { type: 'network-disconnect', time, uuid: 'u-net1', group: 'group-1' });
    assert.equal('networks' in state.get('groups', 'group-1')!, false);
    accept(state, { type: 'network-remove', time, uuid: 'u-net1' });
    assert.equal(state.count('networks'), 0);
  });

  it('an instance is only where its networks are', () => {
    const state = stateWith(...three_nodes, networkAdd('net1', '10.0.0.0/24'));
    const add = instanceAdd('web1', 'sharedfile', { nics: [nic('pool')] });
    refuses(state, add, 'invalid', /uses network net1, but node group default is not connected/);
    accept(state, connect('net1'));
    accept(state, add);
    refuses(
      state,
      { type: 'instance-nics', time, uuid: 'instance-web1', nics: [nic('10.0.0.9', 'net2')] },
      'not-found',
      /no network u-net2/,
    );
  });

  it('a state without networks hashes as before there were any', () => {
    const state = stateWith(...three_nodes);
    const before = state.hash();
    accept(state, networkAdd('net1', '10.0.0.0/24'));
    assert.notEqual(state.hash(), before);
    accept(state, { type: 'network-remove', time, uuid: 'u-net1' });
    assert.equal(state.hash(), before);
    assert.equal(createState().hash(), early_empty_hash);
  });
});

/** The hash of an empty state in version 0.1.0, which had no table of networks. */
const early_empty_hash = '0a56085a0db8fee05da719fcee99ed7d472bb52af3a7d1ba2e247f04e5233fea';

describe('addresses of NICs', () => {
  const dual = networkAdd('net1', '10.0.0.0/29', {
    gateway: '10.0.0.1',
    network6: '2001:DB8::/64',
    gateway6: '2001:db8::1',
    reserved: ['10.0.0.3', '2001:db8::3-2001:db8::ff'],
  });

  it('the pool gives the lowest that is free, of the family asked for; named ones are never drawn', () => {
    const state = stateWith(init, dual, connect('net1'));
    const wishes = [
      nic('pool'),
      nic('10.0.0.2'),
      nic('pool6'),
      nic('pool4', 'net1', { more_ips: ['pool6'] }),
    ];
    accept(state, instanceAdd('web1', 'diskless', { nics: wishes }));
    assert.deepEqual(addresses(state, 'web1'), [
      ['10.0.0.4'],
      ['10.0.0.2'],
      ['2001:db8::2'],
      ['10.0.0.5', '2001:db8::100'],
    ]);
    accept(
      state,
      instanceAdd('web2', 'diskless', { nics: [nic('2001:DB8::7', 'net1', { more_ips: ['pool'] })] }),
    );
    assert.deepEqual(addresses(state, 'web2'), [['10.0.0.6', '2001:db8::7']], 'IPv4 comes first');
    refuses(
      state,
      instanceAdd('web3', 'diskless', { nics: [nic('pool')] }),
      'full',
      /net1 has no free address/,
    );
    refuses(
      state,
      instanceAdd('web3', 'diskless', { nics: [nic('2001:db8:0::7')] }),
      'exists',
      /2001:db8::7 of network net1 is already used by instance web2/,
    );
    refuses(
      state,
      instanceAdd('web3', 'diskless', { nics: [nic('10.0.1.1')] }),
      'invalid',
      /not in network net1/,
    );
    refuses(
      state,
      instanceAdd('web3', 'diskless', { nics: [nic('pool', null)] }),
      'invalid',
      /needs a network/,
    );
    accept(state, { type: 'instance-remove', time, uuid: 'instance-web1', if_epoch: null });
    accept(state, instanceAdd('web3', 'diskless', { nics: [nic('pool')] }));
    assert.deepEqual(addresses(state, 'web3'), [['10.0.0.2']], 'what was free again');
  });

  it('NICs are changed in place: what stays keeps its address', () => {
    const state = stateWith(init, dual, connect('net1'));
    accept(state, instanceAdd('web1', 'diskless', { nics: [nic('pool')] }));
    const { nics } = state.get('instances', 'instance-web1')!;
    const change = (now_nics: readonly Nic[]): Command => ({
      type: 'instance-nics',
      time,
      uuid: 'instance-web1',
      nics: now_nics,
    });
    accept(state, change([...nics, nic('pool')]));
    assert.deepEqual(addresses(state, 'web1'), [['10.0.0.2'], ['10.0.0.4']]);
    refuses(state, change([nics[0]!, { ...nic(null), mac: nics[0]!.mac }]), 'exists', /same MAC/);
    accept(state, change([]));
    assert.deepEqual(addresses(state, 'web1'), []);
  });

  it('a pool as large as all of 10.0.0.0/8 costs no more', () => {
    const state = stateWith(
      init,
      networkAdd('net1', '10.0.0.0/8', { reserved: ['10.0.0.0/9'] }),
      connect('net1'),
    );
    accept(state, instanceAdd('web1', 'diskless', { nics: [nic('pool')] }));
    assert.deepEqual(addresses(state, 'web1'), [['10.128.0.0']]);
    assert.deepEqual(state.get('networks', 'u-net1')!.reserved, ['10.0.0.0-10.127.255.255']);
  });

  /**
   * Generates a random action. Depending on its kind, `of` selects an instance or an address in 10.0.0.0/29.
   */
  const act = fc.record({
    kind: fc.constantFrom(
      'add',
      'add',
      'named',
      'remove',
      'renew',
      'reserve',
      'release',
      'disconnect',
      'connect',
    ),
    of: fc.nat(7),
    network: fc.constantFrom('net1', 'net2'),
  });

  it('never assigns a used or reserved address, and gives a new NIC the first free one', async () => {
    await fc.assert(
      fc.property(fc.array(act, { maxLength: 60 }), (acts) => {
        const small = { gateway: '10.0.0.1' };
        const state = stateWith(
          init,
          networkAdd('net1', '10.0.0.0/29', small),
          networkAdd('net2', '10.0.0.0/29', small),
          connect('net1'),
        );
        for (const { kind, of, network } of acts) {
          const uuid = `instance-web${of}`;
          const ip = `10.0.0.${of}`;
          const free = freeIn(state, network);
          const reserved = new Set(reservedTexts(state, network));
          const drawn = nic('pool', network);
          const command: Command = {
            add: instanceAdd(`web${of}`, 'diskless', { nics: [drawn] }),
            named: instanceAdd(`web${of}`, 'diskless', { nics: [nic(ip, network)] }),
            remove: { type: 'instance-remove', time, uuid, if_epoch: null } as const,
            renew: { type: 'instance-nics', time, uuid, nics: [drawn] } as const,
            reserve: networkSet(network, { reserve: [ip] }),
            release: networkSet(network, { release: [ip] }),
            disconnect: { type: 'network-disconnect', time, uuid: `u-${network}`, group: 'group-1' } as const,
            connect: connect(network),
          }[kind]!;
          const connected = state.get('groups', 'group-1')!.networks?.[`u-${network}`] !== undefined;
          const exists = state.get('instances', uuid) !== undefined;
          const { ok } = apply(state, command);
          if (kind === 'add') assert.equal(ok, connected && !exists && free.length > 0);
          if (ok && (kind === 'add' || kind === 'renew')) {
            const [given] = state.get('instances', uuid)!.nics;
            assert.ok(given?.ip != null && !reserved.has(given.ip), `${given?.ip} was reserved`);
            if (kind === 'add') assert.equal(given.ip, free[0]);
          }
          checkAddresses(state);
        }
        for (const { uuid } of state.list('instances'))
          accept(state, { type: 'instance-remove', time, uuid, if_epoch: null });
        for (const network of state.list('networks'))
          assert.equal(poolCounts(network, new Map())!.reserved, reservedTexts(state, network.name).length);
      }),
      { numRuns: 300 },
    );
  });
});

const all = Array.from({ length: 8 }, (_, at) => `10.0.0.${at}`);

function reservedTexts(state: State, name: string): readonly string[] {
  const ranges = reservedRanges(state.get('networks', `u-${name}`)!);
  return all.filter((ip) => ranges.some(({ first, last }) => first <= value(ip) && value(ip) <= last));
}

const value = (ip: string): bigint => parseRange(ip)!.first;

function freeIn(state: State, name: string): readonly string[] {
  const used = addressesInUse(state.list('instances'), `u-${name}`);
  const reserved = reservedTexts(state, name);
  return all.filter((ip) => !used.has(ip) && !reserved.includes(ip));
}

/**
 * Asserts that every address is unique and inside its network. It does not use the address index of the code
 * under test.
 */
function checkAddresses(state: State): void {
  const seen = new Set<string>();
  for (const { name, nics } of state.list('instances')) {
    for (const { network, ...rest } of nics) {
      assert.ok(network !== null && state.get('groups', 'group-1')!.networks?.[network], name);
      for (const ip of addressesOf(rest)) {
        assert.ok(!seen.has(`${network} ${ip}`), `${ip} is two NICs'`);
        assert.ok(isInNetwork(state.get('networks', network)!, parseRange(ip)!));
        seen.add(`${network} ${ip}`);
      }
    }
  }
}
