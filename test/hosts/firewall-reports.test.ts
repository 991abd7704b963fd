/** Counters, ICMP types and the log of dropped packets, against real packets. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import test from 'node:test';
import { NicFilter } from '../../src/drivers/network/filter/nic-filter.ts';
import { host_network } from '../../src/drivers/network/namespace.ts';
import { requireProgram } from '../../src/drivers/process/program-path.ts';
import { inNamespaces } from '../../src/drivers/testing/in-namespace.ts';
import { waitFor } from '../../src/drivers/testing/wait-for.ts';
import { behindOptions, ethernet, icmp6, ip, udp } from './firewall/frames.ts';
import { FilterHost, timeout_ms } from './firewall/host.ts';

const host = new FilterHost();
const [a, b] = host.guests;
const { namespace } = new NicFilter('/run/skein/filters', 'nic-b');
const unmatched = 'incoming, and no rule allows it';
const toB = (port, allowed, family = 0) => ({
  from: a,
  protocol: 'udp',
  address: b.addresses[family],
  port,
  allowed,
});
const send = (from, to, rest) =>
  from.namespace.run(['socat', '-u', '-', 'INTERFACE:eth0'], {
    input: Buffer.from(ethernet(from.mac, to.mac, rest), 'hex'),
  });

async function configure(allow, drop = []) {
  host.setGroup('web', allow, drop);
  host.setNic(b, { firewall: 'web', source_check: true });
  await host.update();
}

/** Repeats an assertion until it holds. */
async function eventually(check) {
  await waitFor('the report', timeout_ms / 2, () =>
    check().then(
      () => true,
      () => false,
    ),
  ).catch(check);
}

const counts = (expected) =>
  eventually(async () => {
    const { counters } = await host.networks.reports.counters(['nic-b']);
    assert.partialDeepStrictEqual(
      Object.fromEntries(counters.map(({ rule, count }) => [rule, count])),
      expected,
    );
  });
const drops = (cursor) => host.networks.reports.drops(['nic-b'], cursor);

async function logs(act, expected) {
  const { cursor, warnings } = await drops();
  assert.deepEqual(warnings, []);
  await act();
  await eventually(async () => assert.partialDeepStrictEqual((await drops(cursor)).packets, [expected]));
}

async function countsRules() {
  await configure(['in udp 80', 'in udp 8000', 'in udp 9 from group:nobody'], ['in udp 22']);
  await host.probe([toB(80, true), toB(80, true, 1), toB(8000, true), toB(22, false), toB(443, false)]);
  await counts({
    'in udp 80': 2,
    'in udp 8000': 1,
    'in udp 22': 1,
    'in udp 9 from group:nobody': 0,
    [unmatched]: 1,
  });
  await configure(['in udp 80']);
  await host.restartAgent();
  await configure(['in udp 80', 'in udp 8000']);
  await counts({ 'in udp 80': 2, 'in udp 8000': 0 });
}

async function judgesRequests() {
  for (const [allow, drop, expected] of [
    [['in icmp echo-request'], [], [true, true]],
    [['in icmp 8'], [], [true, false]],
    [['in icmp timestamp-request,echo-reply'], [], [false, false]],
    [['in icmp'], ['in icmpv4 ping'], [false, true]],
    [['in icmp'], ['out icmpv6 echo-reply'], [true, false]],
  ]) {
    await configure(allow, drop);
    const answered = b.addresses.map((address, family) => a.pings(address, expected[family] ? 10 : 0.2));
    assert.deepEqual(await Promise.all(answered), expected, `${allow}; ${drop}`);
  }
}

async function judgesMessages() {
  const message = (type, from) => () => send(a, b, ip(from, icmp6(type, '::', '')));
  const delivered = async () =>
    Number(/Icmp6InCsumErrors\s+(\d+)/.exec(await b.namespace.run(['cat', '/proc/net/snmp6']))[1]);
  const no_routers = 'in icmpv6 router-advertisement';
  await configure(
    ['in icmpv6 200 from fd00:1::/64,fd07::1'],
    ['in any from fd00:1::9,fd00:1::8', no_routers],
  );
  await logs(message(134, 'fe80::9'), { rule: no_routers, icmp_type: 134 });
  await logs(message(200, 'fd00:1::9'), { source: 'fd00:1::9', icmp_type: 200 });
  await logs(message(201, 'fd00:1::1'), { icmp_type: 201 });
  assert.equal(await delivered(), 0);
  await message(200, 'fd00:1::1')();
  await eventually(async () => assert.equal(await delivered(), 1));
}

async function logsDrops() {
  await configure(['in udp 80'], ['in tcp 22', 'out icmp']);
  await logs(() => host.probe([{ ...toB(22, false), protocol: 'tcp' }]), {
    direction: 'in',
    source: '10.0.0.1',
    destination: '10.0.0.2',
    ip_protocol: 6,
    destination_port: 22,
    group: 'web',
    rule: 'in tcp 22',
  });
  await logs(() => host.probe([toB(443, false, 1)]), {
    source: 'fd00:1::1',
    destination_port: 443,
    rule: unmatched,
  });
  await logs(() => b.pings('10.0.0.1', 0.1), { direction: 'out', icmp_type: 8, rule: 'out icmp' });
  await logs(() => send(b, a, ip('fd09::1', behindOptions(udp(7, 9, '00')))), {
    direction: 'out',
    source: 'fd09::1',
    destination_port: 9,
    rule: 'fails the source check',
  });
  await logs(() => send(a, b, `88b5${'00'.repeat(46)}`), {
    direction: 'in',
    ether_type: 0x88b5,
    source_mac: a.mac,
    source: null,
  });
  await host.disconnect(b);
  assert.equal((await drops()).watching, false);
  await host.connect(b);
  await logs(() => a.pings('10.0.0.2', 0.1), { rule: unmatched });
}

async function limitsLog() {
  await configure(['in udp 80'], ['in udp 443']);
  const [{ cursor }, began_ms] = [await drops(), performance.now()];
  await host.probe([...Array(500).fill(toB(443, false)), toB(80, true)]);
  const seconds = (performance.now() - began_ms) / 1000;
  await counts({ 'in udp 443': 500 });
  await eventually(async () => assert.ok((await drops(cursor)).packets.length >= 10));
  assert.ok((await drops(cursor)).packets.length <= 21 + 10 * seconds);
  await waitFor(
    'the end of tcpdump',
    timeout_ms,
    async () => (await namespace.run(['cat', '/proc/net/netfilter/nfnetlink_log'])) === '',
  );
}

async function filtersWithoutSupport(t) {
  const [nft, path] = [await requireProgram('nft'), process.env.PATH];
  process.env.PATH = `/run/guests:${path}`;
  t.after(() => (process.env.PATH = path));
  writeFileSync('/run/guests/tcpdump', '#!/bin/sh\necho no nflog >&2; exit 1', { mode: 0o755 });
  await eventually(async () => assert.match((await drops()).warnings[0], /cannot log .* no nflog/));
  for (const [statement, can_count] of [
    ['log group', true],
    ['counter name', false],
  ]) {
    writeFileSync(
      '/run/guests/nft',
      `#!/bin/sh\n[ "$1" = -f ] && grep -q '${statement}' "$2" && exit 1\nexec ${nft} "$@"`,
      { mode: 0o755 },
    );
    await host.disconnect(b);
    await host.connect(b);
    await host.probe([toB(443, false), toB(80, true)]);
    assert.deepEqual(host.networks.problems.list(), []);
    assert.match((await drops()).warnings[0], /modprobe -a nft_log/);
    if (can_count) await counts({ 'in udp 443': 1 });
    else
      await eventually(async () =>
        assert.match((await host.networks.reports.counters(['nic-b'])).warnings[0], /nft_objref/),
      );
  }
}

await inNamespaces(import.meta.url, ['nft', 'socat', 'ping', 'tcpdump'], () => {
  test('the reports of filters', async (t) => {
    await host.start(t);
    await t.test(
      'each rule has a counter, which outlasts a change of other rules and a new agent',
      countsRules,
    );
    await t.test('rules tell the types of requests and replies apart', judgesRequests);
    await t.test('rules apply to the types that open no connection', judgesMessages);
    await t.test(
      'the log has each dropped packet with its reason, also after a restart of the guest',
      logsDrops,
    );
    await t.test('a flood is dropped and counted, but hardly logged, and the log ends by itself', limitsLog);
    await t.test('a host that cannot log or count still filters', filtersWithoutSupport);
    await t.test('every device of a NIC has an alias', async () => {
      const links = JSON.parse(await host_network.run(['ip', '-j', 'link'])).filter(({ ifname }) =>
        ifname.startsWith('sk'),
      );
      assert.deepEqual(links.map(({ ifalias }) => ifalias).sort(), [
        'skein a nic 0',
        'skein b nic 0',
        'skein b nic 0 guest side of filter',
        'skein b nic 0 network side of filter',
        'skein r nic 0',
      ]);
    });
  });
});
