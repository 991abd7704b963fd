/**
 * Security groups and source checks against real packets. firewall-bridge-tracking.test.ts repeats it on
 * another kernel.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import test from 'node:test';
import * as fc from 'fast-check';
import { decide, policyOf } from '../../src/config/firewall/policy.ts';
import { trackingFamily } from '../../src/drivers/network/filter/kernel-support.ts';
import { NicFilter } from '../../src/drivers/network/filter/nic-filter.ts';
import { host_network } from '../../src/drivers/network/namespace.ts';
import { requireProgram } from '../../src/drivers/process/program-path.ts';
import { inNamespaces } from '../../src/drivers/testing/in-namespace.ts';
import { waitFor } from '../../src/drivers/testing/wait-for.ts';
import { arp, behindOptions, ethernet, icmp6, ip, tagged, udp } from './firewall/frames.ts';
import { FilterHost, ports, timeout_ms } from './firewall/host.ts';

const seed = Number(process.env.SKEIN_TEST_SEED ?? 1);
const rounds = Number(process.env.SKEIN_FIREWALL_ROUNDS ?? 20);
const host = new FilterHost();
const [a, b, r] = host.guests;
const names = ['one', 'two', 'three'];
const filterOf = ({ name }) => new NicFilter('/run/skein/filters', `nic-${name}`);

function randomConfigurations() {
  const some = (items, maxLength) => fc.subarray(items, { maxLength }).map(String);
  const prefixes =
    '0.0.0.0/0 10.0.0.0/24 10.0.0.2 10.0.0.2-10.0.1.3 10.0.0.0/31 ::/0 fd00:1::/64 fd00:1::1 fd00::/16';
  const peers = some([...prefixes.split(' '), ...names.map((name) => `group:${name}`)], 4);
  const with_ports = fc.tuple(
    fc.constantFrom('tcp', 'udp'),
    some(['22', '23-80', '81-442', '80-443', '8000-65535'], 3),
  );
  const service = fc.oneof(
    with_ports.map((words) => words.join(' ')),
    fc.constantFrom('any', 'icmp', 'gre', '17', 'icmp ping', 'icmp 8,13', 'icmpv6 128,1', 'icmp timestamp'),
  );
  const rule = fc
    .tuple(fc.constantFrom('in', 'in', 'out'), service, peers)
    .map(
      ([direction, what, who]) =>
        `${direction} ${what} ${direction === 'in' ? 'from' : 'to'} ${who || 'any'}`,
    );
  const group = fc.tuple(fc.array(rule, { maxLength: 7 }), fc.array(rule, { maxLength: 1 }));
  const nic = fc.record({
    firewall: fc.subarray(names).map((list) => list.join('+')),
    source_check: fc.boolean(),
  });
  const all = fc.record({ groups: fc.tuple(group, group, group), nics: fc.tuple(nic, nic, nic) });
  return fc.sample(all, { seed, numRuns: rounds, plugins: [fc.unbiased()] });
}

function isAllowed({ from, to, family }, protocol, port) {
  const passes = (guest, direction, other) =>
    decide(policyOf(host.state, host.instance(guest).nics[0]), {
      direction,
      peer: other.addresses[family],
      protocol,
      port,
    }).allowed;
  return passes(from, 'out', to) && passes(to, 'in', from);
}

async function agreesWithPackets(t) {
  const paths = host.guests.flatMap((from) =>
    host.guests.flatMap((to) => (to === from ? [] : [0, 1].map((family) => ({ from, to, family })))),
  );
  const counts = { true: 0, false: 0 };
  for (const configuration of await randomConfigurations()) {
    for (const [index, name] of names.entries()) host.setGroup(name, ...configuration.groups[index]);
    for (const [index, guest] of host.guests.entries()) host.setNic(guest, configuration.nics[index]);
    await host.update();
    for (const guest of host.guests) await guest.linkIsUp();
    const probes = paths.flatMap((path) =>
      Object.entries({ tcp: 6, udp: 17 }).flatMap(([protocol, number]) =>
        ports.map((port) => ({
          from: path.from,
          address: path.to.addresses[path.family],
          protocol,
          port,
          // These datagrams are sent in fragments.
          bytes: port === 443 ? 3_000 : 0,
          allowed: isAllowed(path, number, port),
        })),
      ),
    );
    const context = ` seed ${seed}: ${JSON.stringify(configuration)}`;
    await host.probe(probes, context);
    for (const { allowed } of probes) counts[allowed]++;
    const pings = paths.map(async (path) => {
      const allowed = isAllowed(path, [1, 58][path.family], 0);
      assert.equal(
        await path.from.pings(path.to.addresses[path.family], allowed ? 20 : 0.1),
        allowed,
        context,
      );
    });
    await Promise.all(pings);
  }
  t.diagnostic(
    `tracked in family ${await trackingFamily()}: ${counts.true} allowed, ${counts.false} dropped`,
  );
  assert.ok(counts.true > 0 && counts.false > 0);
}

async function configure(params, allow = ['in tcp 80', 'in udp 80']) {
  host.setGroup('web', allow);
  for (const guest of host.guests) host.setNic(guest, params[guest.name] ?? {});
  await host.update();
}

const toB = (protocol, port, allowed, family = 0) => ({
  from: a,
  address: b.addresses[family],
  protocol,
  port,
  allowed,
});
const onlyWebPasses = () => host.probe([toB('udp', 22, false), toB('tcp', 22, false), toB('tcp', 80, true)]);
const answered = (token) => waitFor(token, timeout_ms, async () => (await host.seen('answered')).has(token));

async function blocksWithoutGroup() {
  for (const params of [{}, { firewall: 'web' }]) {
    await configure({ [b.name]: { ...params, missing_firewall: 'absent' } }, ['in any']);
    const incoming = [0, 1].flatMap((family) => [
      toB('tcp', 80, false, family),
      toB('udp', 80, false, family),
    ]);
    const outgoing = a.addresses.map((address) => ({
      from: b,
      address,
      protocol: 'udp',
      port: 80,
      allowed: false,
    }));
    await host.probe([...incoming, ...outgoing, { ...outgoing[0], from: r, allowed: true }]);
  }
  await configure({ [b.name]: { firewall: 'web' } });
  await onlyWebPasses();
}

/**
 * Loads the largest allowed number of rules. Most of their address lists are loaded without nftables sets,
 * and the shortest lists decide the probes.
 */
async function loadsLargestRules() {
  const groups = Array.from({ length: 15 }, (_, group) => `large${group}`);
  for (const [group, name] of groups.entries()) {
    const rule = (at) =>
      `in tcp 22,${1_000 + at},${2_000 + group} from 172.${group}.${at}.1,172.${group}.${at}.3,172.${group}.${at}.5`;
    host.setGroup(
      name,
      Array.from({ length: 256 }, (_, at) => rule(at)),
    );
  }
  await configure({ [b.name]: { firewall: [...groups, 'web'].join('+') } }, [
    `in tcp 23-80,8000 from ${a.addresses[0]},192.0.2.0/24`,
  ]);
  await onlyWebPasses();
  await host.probe([toB('tcp', 443, false), toB('tcp', 80, false, 1)]);
  await configure({});
}

/**
 * Sends frames from `a` to `b`. Each frame has its own name as its payload, and only those in `honest` may
 * arrive.
 */
async function sendFrames(t, forged, honest) {
  let [captured, log] = ['', ''];
  const capture = await b.start(t, ['socat', '-d', '-d', '-u', 'INTERFACE:eth0', '-'], 'pipe');
  capture.stdout.on('data', (data) => {
    captured += data.toString('latin1');
  });
  capture.stderr.on('data', (data) => {
    log += data;
  });
  await waitFor('the capture', timeout_ms, () => log.includes('starting data transfer'));
  const all = { ...forged, ...honest };
  for (const [name, build] of Object.entries(all)) {
    const input = Buffer.from(build(Buffer.from(`<${name}>`).toString('hex')), 'hex');
    await a.namespace.run(['socat', '-u', '-', 'INTERFACE:eth0'], { input });
  }
  const arrived = () => Object.keys(all).filter((name) => captured.includes(`<${name}>`));
  await waitFor('the last frame', timeout_ms, () => arrived().includes(Object.keys(honest).at(-1)));
  assert.deepEqual(arrived(), Object.keys(honest));
}

const frame = (rest, from = a.mac) => ethernet(from, b.mac, rest);

async function checksSources(t) {
  await configure({ a: { source_check: true, extra_sources: '00:00:5e:00:01:07+10.9.0.0/24+fd09::/64' } });
  const from = (address, mac) => (x) => frame(ip(address, udp(9, 9, x)), mac);
  const claim = (address) => (x) => frame(ip('fd00:1::1', icmp6(136, address, x)));
  const forged = {
    'another MAC': from('10.0.0.1', 'aa:00:00:00:00:09'),
    'another IPv4 address': from('10.0.0.7'),
    'another IPv6 address': from('fd00:1::7'),
    'an address after the extra prefix': from('fd09:0:0:1::'),
    'no IPv4 address': from('0.0.0.0'),
    'the link-local address of a router': from('fe80::1'),
    'the link-local address of another MAC': from('fe80::a800:ff:fe00:3'),
    'ARP for another address': (x) => frame(arp(a.mac, '10.0.0.7', x)),
    'ARP for another MAC': (x) => frame(arp(r.mac, '10.0.0.1', x)),
    'a VLAN tag': (x) => frame(tagged(arp(a.mac, '10.0.0.1', x))),
    'a claim to another IPv6 address': claim('fd00:1::7'),
    'a claim to be the router': claim('fe80::1'),
    'a DHCP offer': (x) => frame(ip('10.0.0.1', udp(67, 68, x))),
    'a DHCPv6 offer': (x) => frame(ip('fd00:1::1', udp(9, 546, x))),
    'a router advertisement': (x) => frame(ip('fe80::a800:ff:fe00:1', icmp6(134, '::', x))),
    'a hidden router advertisement': (x) =>
      frame(ip('fe80::a800:ff:fe00:1', behindOptions(icmp6(134, '::', x)))),
    'another protocol': (x) => frame(`88b5${x}`),
  };
  await sendFrames(t, forged, {
    'the extra MAC and prefix': from('10.9.0.7', '00:00:5e:00:01:07'),
    'the extra IPv6 prefix': from('fd09::7'),
    'its link-local address': from('fe80::a800:ff:fe00:1'),
    'a random link-local address': from('fe80::1234:5678:9abc:def0'),
    'its ARP': (x) => frame(arp(a.mac, '10.0.0.1', x)),
    'its IPv6 claim': claim('fd00:1::1'),
    'a DHCP request': (x) => frame(ip('0.0.0.0', udp(68, 67, x))),
    'the announcement of a migration': (x) => frame(`8035${x}`),
    'its address': from('10.0.0.1'),
  });
}

async function seesBehindHeaders(t) {
  await configure({ b: { firewall: 'web' } });
  const to = (port) => ({
    [`port ${port} behind options`]: (x) => frame(ip('fd00:1::1', behindOptions(udp(9, port, x)))),
    [`port ${port} behind a tag`]: (x) => frame(tagged(ip('10.0.0.1', udp(9, port, x)))),
    [`port ${port}`]: (x) => frame(ip('10.0.0.1', udp(9, port, x))),
  });
  await sendFrames(
    t,
    { ...to(22), 'two tags': (x) => frame(tagged(tagged(ip('10.0.0.1', udp(9, 22, x))))) },
    to(80),
  );
}

async function keepsConnections() {
  // The guest may not open TCP connections, so the target host cannot accept its packets as a new connection.
  await configure({ b: { firewall: 'web' } }, ['in tcp 80', 'out gre']);
  const connections = await host.probe([0, 1].map((family) => toB('tcp', 80, true, family)));
  const push = async (word) => {
    for (const each of connections) await b.ask('push', [each, `${word} ${each}`]);
    return connections.map((each) => `${word} ${each}`);
  };
  await host.restartAgent();
  await configure({ b: { firewall: 'web' } }, ['in tcp 80,443', 'out gre']);
  for (const token of await push('changed')) await answered(token);
  const entries = await host.networks.connections('nic-b');
  await host.disconnect(b);
  await host.connect(b);
  for (const _repeated of [1, 2]) await host.networks.addConnections('nic-b', entries);
  for (const token of await push('moved')) await answered(token);
  await assert.rejects(host.networks.addConnections('nic-b', ['-F']), /expected the entries/);
  await configure({ b: { firewall: 'web' } }, ['in tcp 80 from ::/0', 'out gre']);
  const [forbidden, allowed] = await push('narrowed');
  await answered(allowed);
  assert.equal((await host.seen('answered')).has(forbidden), false);
}

async function survivesFailures() {
  await configure({ b: { firewall: 'web' } });
  await host_network.nft('flush ruleset');
  await onlyWebPasses();
  assert.equal(await host_network.run(['conntrack', '-C']), '0\n');
  const nft = await requireProgram('nft');
  await host_network.run(['mount', '--bind', '/bin/false', nft]);
  await assert.rejects(host.mode(a).check({ ...host.spec(a), filtered: true }), /cannot filter a NIC/);
  host.setGroup('web', ['in any']);
  await host.networks.updateFilters();
  assert.match(host.networks.enforced()[0].problem, /cannot set up the filter of NIC 0 of b/);
  await onlyWebPasses();
  await host.disconnect(r);
  host.setNic(r, { firewall: 'web' });
  await assert.rejects(host.mode(r).up(r.name, host.spec(r), []));
  assert.equal((await host_network.interfaces()).includes(r.tap), false);
  await host_network.run(['umount', nft]);
  await host.connect(r);
  await host.update();
  await host.probe([toB('udp', 22, true)]);
  await filterOf(b).namespace.remove();
  await waitFor('the end of the filter', timeout_ms, async () => !(await a.pings(b.addresses[0], 0.1)));
  await host.restartAgent();
  await configure({ b: { firewall: 'web' } });
  await onlyWebPasses();
}

async function followsChangeDuringStart() {
  await configure({ b: { firewall: 'web' } }, ['in any']);
  await host.disconnect(b);
  await b.plug();
  const started = host.mode(b).up(b.name, host.spec(b), []);
  // The driver has now read the old rules, and waits for its first program.
  await new Promise(setImmediate);
  await configure({ b: { firewall: 'web' } });
  await started;
  await onlyWebPasses();
}

async function limitsConnections() {
  await configure({});
  await configure({ b: { firewall: 'web', max_connections: 512 } });
  const [connection] = await host.probe([toB('tcp', 80, true)]);
  const flood = Array.from({ length: 700 }, (_, token) => ({
    token,
    protocol: 'udp',
    address: '10.0.0.2',
    port: 80,
  }));
  await a.ask('open', flood);
  const count = Number(await filterOf(b).namespace.run(['conntrack', '-C']));
  assert.ok(count >= 500 && count <= 520, `${count} connections`);
  await b.ask('push', [connection, 'still open']);
  await answered('still open');
}

async function limitsRates() {
  await configure({});
  await host.mode(b).limit(b.tap, { in_bit_s: 8e6, out_bit_s: 4e6 });
  await configure({ b: { firewall: 'web' } });
  await onlyWebPasses();
  const used = async (where) =>
    (await where.run(['tc', '-s', 'qdisc'])).match(/(?<=tbf.* rate )\w+(?=.*\n Sent [1-9])/g)?.sort();
  assert.deepEqual([await used(filterOf(b).namespace), await used(host_network)], [['8Mbit'], ['4Mbit']]);
  await host.mode(b).limit(b.tap, { in_bit_s: 2e6 });
  await onlyWebPasses();
  assert.deepEqual([await used(filterOf(b).namespace), await used(host_network)], [['2Mbit'], undefined]);
  await configure({});
  await host.probe([toB('tcp', 22, true)]);
  assert.deepEqual(await used(host_network), ['2Mbit']);
}

await inNamespaces(import.meta.url, ['nft', 'conntrack', 'socat', 'ping'], () => {
  test('filters', async (t) => {
    await host.start(t);
    await t.test('for random rules, the predicted verdicts agree with real packets', agreesWithPackets);
    await t.test('a guest with source checks sends only as itself', checksSources);
    await t.test('tags and extension headers do not hide a packet from the rules', seesBehindHeaders);
    await t.test('connections survive a new agent and a move, until a rule forbids them', keepsConnections);
    await t.test('no flush, failed update or lost namespace leaves a guest unfiltered', survivesFailures);
    await t.test('a rule that changes while a guest starts is enforced', followsChangeDuringStart);
    await t.test('a NIC whose security group is missing drops all traffic', blocksWithoutGroup);
    await t.test('a NIC with 16 full groups gets its rules', loadsLargestRules);
    await t.test('the tracked connections of a NIC are limited', limitsConnections);
    await t.test('rate limits stay when a filter is added or removed', limitsRates);
    await t.test('nothing is left when the guests have stopped', async () => {
      await configure({ a: { source_check: true }, r: { firewall: 'web' } });
      for (const guest of host.guests) await host.disconnect(guest);
      assert.deepEqual(
        (await host_network.interfaces()).filter((name) => /^s[kio]\w{12}/.test(name)),
        [],
      );
      assert.doesNotMatch(await host_network.run(['ip', 'rule']), /iif/);
      assert.deepEqual(readdirSync('/run/skein/filters'), []);
    });
  });
});
