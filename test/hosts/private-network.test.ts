/**
 * Two Linux guests on a private network with DHCP, NAT and security groups, set up through the command line.
 * The tests build on each other. Throughout them, `app` pings `web` fifty times a second, which no rule
 * allows.
 */
import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import { labCut, labPowerOff } from '../../cli/lab/faults.ts';
import { hostArgv, hostProcesses } from '../../cli/lab/host.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import { missingForNamespaces } from '../../src/drivers/testing/in-namespace.ts';
import {
  allMembers,
  cli,
  cliOk,
  commandLine,
  killAgent,
  killHard,
  onClient,
  patience_ms,
  statusOf,
  suiteLab,
  waitUntil,
} from '../cluster/support.ts';
import { consoleLog, runInGuest, runsOnce } from '../cluster/support-guest.ts';

const skip = await missingForNamespaces('nft', 'conntrack', 'dnsmasq', 'qemu-system-x86_64');
const guests = {
  app: { ip: '10.10.0.2', mac: 'aa:00:00:00:00:02' },
  web: { ip: '10.10.0.3', mac: 'aa:00:00:00:00:03' },
} as const;
type Guest = keyof typeof guests;
const { app, web } = guests;

describe('guests on a private network', { skip, timeout: 600_000 }, () => {
  // On a slow machine a killed agent does not return within the scaled lease, and its keeper then kills the
  // guests.
  const lab = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  const skein = (line: string, ...more: string[]): Promise<string> =>
    cliOk(lab(), 'n1', [...line.split(' '), ...more]);
  const sh = async (guest: Guest, command: string): Promise<string> =>
    (await runInGuest(lab(), 'n1', guest, command)).trim();
  /** Waits until the command has left the session of the console, which is about to end. */
  const background = (guest: Guest, command: string): Promise<string> =>
    sh(
      guest,
      `rm -f /began; (setsid sh -c ': >/began; ${command}' </dev/null >/dev/null 2>&1 &); until [ -e /began ]; do :; done`,
    );

  async function untilPrints(guest: Guest, command: string, expected: string): Promise<void> {
    let output = '';
    const prints = async (): Promise<boolean> => {
      output = await sh(guest, command);
      return output.includes(expected);
    };
    await waitUntil(prints, `"${expected}" from ${command} in ${guest}`, patience_ms / 2).catch(
      (error: Error) => assert.fail(`${error.message}; it printed: ${output}`),
    );
  }

  /** A counter of the guest's kernel since it booted. */
  async function icmpCount(guest: Guest, name: 'InEchos' | 'OutEchos'): Promise<number> {
    const [names = [], values = []] = (await sh(guest, 'grep Icmp: /proc/net/snmp'))
      .split('\n')
      .map((line) => line.split(' '));
    return Number(values[names.indexOf(name)]);
  }

  const onHost = (name: string, script: string): Promise<string> =>
    runTool(hostArgv(lab().node(name), ['sh', '-ec', script]));

  /** Only the host's own processes see the namespaces that its agent has mounted. */
  function inNetwork(name: string, script: string): Promise<string> {
    const servers = hostProcesses(lab().node(name)).filter(({ pid }) =>
      commandLine(pid).includes('--interface=lan'),
    );
    return runTool(['nsenter', '--target', String(servers[0]!.pid), '--net', 'sh', '-ec', script]);
  }

  let probes_sent = 0;
  async function assertProbeIsDropped(): Promise<void> {
    const sent = await icmpCount('app', 'OutEchos');
    assert.ok(sent > probes_sent, 'the probe is running');
    probes_sent = sent;
    assert.equal(await icmpCount('web', 'InEchos'), 0);
  }

  /** Sends a line over the one TCP connection that `app` has opened. */
  async function assertDelivers(from: Guest, line: string): Promise<void> {
    await sh(from, `echo ${line} >/send`);
    await untilPrints(from === 'app' ? 'web' : 'app', 'cat /received', line);
  }

  async function startWebServer(): Promise<void> {
    await untilPrints('web', 'ip address', `${web.ip}/24`);
    await background('web', 'nc -ll -p 80 -e echo welcome');
  }

  async function assertNatAndForward(): Promise<void> {
    const { node } = await runsOnce(lab(), 'n1', 'app');
    const tell_peer = `const s = net.createServer((c) => { c.end(c.remoteAddress); s.close(); }).listen(7000, '0.0.0.0')`;
    await Promise.all([
      onClient(lab(), [process.execPath, '-e', tell_peer], patience_ms),
      untilPrints('app', `nc -w 2 ${lab().client?.address} 7000`, lab().node(node).address),
    ]);
    const ask = (): Promise<string> =>
      onClient(lab(), ['busybox', 'nc', '-w', '2', lab().master_ip, '8080']).catch(String);
    await waitUntil(async () => (await ask()).includes('welcome'), 'the forwarded port', patience_ms / 2);
  }

  before(async () => {
    await skein('network add --network 10.10.0.0/24 --overlay --dhcp --nat --source-check private');
    await skein('firewall add app --allow', 'in icmp');
    await skein(
      'firewall add web',
      ...['in tcp 80', 'in tcp 5000 from group:app', 'out icmp'].flatMap((rule) => ['--allow', rule]),
    );
    const add = (name: Guest, options: string): Promise<string> => {
      const nic = `0:network=private,ip=${guests[name].ip},mac=${guests[name].mac},firewall=${name}`;
      return skein(
        `instance add -t sharedfile --disk 0:size=64m -o skein-busybox+default -B memory=128m --net ${nic} ${options} ${name}`,
      );
    };
    // An HA-managed guest would be paused when the quorum is lost.
    await add('app', '-n n3 --tags ganeti:watcher:autorepair:suspend');
    await add('web', '-n n2 --no-start');
    await skein('network modify --add-forward tcp:8080:web:80 private');
  });

  test('they get their addresses by DHCP, and are filtered from their start', async () => {
    await untilPrints('app', 'cat /etc/resolv.conf', 'nameserver 10.10.0.1');
    assert.match(
      await sh('app', 'ip address show eth0; ip route'),
      /mtu 1450.*10\.10\.0\.2\/24.*default via 10\.10\.0\.1/s,
    );
    // With a fixed ARP entry, the probe is sent even while nobody has the address.
    await background('app', `arp -s ${web.ip} ${web.mac}; ping -q -i 0.02 ${web.ip}`);
    await skein('instance start web');
    await startWebServer();
    await untilPrints('app', 'nc -w 2 web 80', 'welcome');
    await assertProbeIsDropped();
  });

  test('NAT and the port forward work, and the hosts are out of reach', async () => {
    await assertNatAndForward();
    for (const address of [lab().node('n3').address, lab().node('n2').address, lab().master_ip]) {
      const connect = `busybox nc -w 1 ${address} 5080 -e true || echo failed`;
      assert.equal(await onClient(lab(), ['sh', '-c', connect]), '');
      assert.match(await sh('app', connect), /failed/);
    }
  });

  test('a connection survives the migration of each end, when the side that could not open it sends first', async () => {
    await background('web', 'mkfifo /send; nc -l -p 5000 <>/send >/received');
    await untilPrints('web', 'netstat -ltn', ':5000');
    await background('app', 'mkfifo /send; nc web 5000 <>/send >/received');
    await assertDelivers('app', 'opened');
    for (const [guest, node] of [
      ['app', 'n1'],
      ['web', 'n3'],
    ]) {
      await allMembers(lab(), 'n1');
      await skein(`instance migrate -f -n ${node} ${guest}`);
      await assertDelivers('web', `${guest}-has-moved`);
      await assertDelivers('app', `${guest}-has-moved`);
    }
    await assertProbeIsDropped();
  });

  test('a guest cannot send from another IP or MAC address', async () => {
    const ping = `arp -s ${app.ip} ${app.mac}; ping -c 1 -W 1 ${app.ip}`;
    const setMac = (mac: string): string => `ip link set eth0 address ${mac}`;
    const lost = /1 packets transmitted, 0 packets received/;
    assert.match(await sh('web', `ip address add 10.10.0.77/32 dev eth0; ${ping} -I 10.10.0.77`), lost);
    assert.match(await sh('web', `${setMac('aa:00:00:00:00:77')}; ${ping}; ${setMac(web.mac)}`), lost);
    assert.equal(await icmpCount('app', 'InEchos'), 0);
    await sh('web', ping);
    assert.equal(await icmpCount('app', 'InEchos'), 1);
  });

  test('everything holds through a restart of the agent and a flush of the rules of all hosts', async () => {
    await killAgent(lab(), 'n3');
    await waitUntil(async () => (await statusOf(lab(), 'n3'))?.in_cluster, 'the new agent');
    await waitUntil(() => sh('web', 'true'), 'the console');
    for (const node of lab().nodes) {
      assert.notEqual(node.namespace, null);
      await runTool(hostArgv(node, ['nft', 'flush', 'ruleset']));
    }
    await assertDelivers('web', 'flushed');
    await assertNatAndForward();
    await waitUntil(async () => (await skein('alert list')).includes('filters or networks'), 'the alert');
    await assertProbeIsDropped();
  });

  test('the tunnel, NAT and the link to the name servers are restored, with events on every node', async (t) => {
    const texts: string[] = [];
    const following = lab()
      .node('n2')
      .call('events', {}, { timeout_ms: null, signal: t.signal, onEvent: ({ text }) => texts.push(text) });
    following.catch(() => undefined);
    const device = (prefix: string): string => `$(ip -br link | grep -o '^${prefix}[0-9a-f]*')`;
    for (const [where, script, expected] of [
      [inNetwork, 'ip link del skein-vxlan', /had lost the link skein-vxlan/],
      [inNetwork, 'bridge fdb del 00:00:00:00:00:00 dev skein-vxlan', /had lost the tunnel's entries/],
      [inNetwork, 'nft flush ruleset', /had lost the rules/],
      [onHost, `ip link del ${device('sknat')}`, /had lost the (link|address)/],
      [onHost, `ip link set ${device('skdns')} down`, /had lost the link skdns/],
      [onHost, 'echo 0 >/proc/sys/net/ipv4/conf/br0/forwarding', /forwarding for NAT on br0/],
      [onHost, 'ip rule del priority 15', /forwarding for NAT on br0/],
    ] as const) {
      texts.length = 0;
      await where('n1', script);
      const began_ms = performance.now();
      await waitUntil(() => texts.some((text) => expected.test(text)), `an event after ${script}`);
      t.diagnostic(`${script}: ${Math.round(performance.now() - began_ms)} ms`);
    }
    await untilPrints('app', 'nc -w 2 web 80', 'welcome');
    await assertNatAndForward();
    await assertProbeIsDropped();
  });

  test('a guest whose bridge is gone is reported by verify, an alert and why, until the bridge is back', async () => {
    const addBridge = () => onHost('n2', 'ip link add br1 up type bridge');
    await addBridge();
    await skein(
      'instance add -t diskless -o noop --no-install --no-start -B memory=16m --net 0:link=br1 -n n2 lone',
    );
    await skein('instance start lone');
    await onHost('n2', 'ip link del br1');
    const isAlerted = async () =>
      (await skein('alert list')).includes('cannot restore the network of 1 running instance');
    await waitUntil(isAlerted, 'the alert');
    assert.match(await skein('instance why lone'), /cannot restore \(NIC 0\): bridge br1 does not exist/);
    const { code, stdout } = await cli(lab(), 'n1', ['cluster', 'verify']);
    assert.equal(code, 1);
    assert.match(stdout, /ERROR: node n2: cannot restore NIC 0 of the running instance lone: bridge br1/);
    await addBridge();
    await waitUntil(async () => !(await isAlerted()), 'the end of the alert');
    assert.match(await onHost('n2', 'ip link show master br1'), /skein lone nic 0/);
    await skein('instance remove -f --shutdown-timeout 0 lone');
  });

  test('they find each other by name after a host has lost power', async () => {
    await labPowerOff(lab(), 'n3');
    await runsOnce(lab(), 'n1', 'web');
    await startWebServer();
    await untilPrints('app', 'nc -w 2 web 80', 'welcome');
    await untilPrints('web', 'ping -c 1 -W 1 app.internal', '1 packets received');
    await assertNatAndForward();
    await assertProbeIsDropped();
  });

  test('the probe arrives once a rule allows it', async () => {
    await skein('firewall modify web --allow', 'in icmp');
    await waitUntil(async () => (await icmpCount('web', 'InEchos')) > 0, 'the probe');
  });

  test('DHCP and DNS follow a hotplugged address that overtakes a waiting change', async () => {
    await skein('instance modify --no-hotplug --net 0:modify,ip=10.10.0.66 web');
    await untilPrints('web', 'udhcpc -fnq -s /bin/true', `lease of ${web.ip}`);
    await skein(`instance modify --no-hotplug --net 0:modify,ip=${web.ip} web`);
    for (const ip of ['10.10.0.67', web.ip]) {
      await skein(`instance modify --net 0:modify,ip=${ip} web`);
      await untilPrints('web', 'ip link set eth0 up; udhcpc -fnq -s /bin/true', `lease of ${ip}`);
      await untilPrints('app', 'nslookup web.internal', ip);
    }
  });

  test('without a quorum, DHCP and DNS are repaired and outlive the agent', async () => {
    const ask = `udhcpc -fnq -s /bin/true 2>&1 | grep "lease of ${app.ip}" && nslookup web.internal | grep ${web.ip}`;
    await background('app', `while sleep 0.5; do ${ask} && echo SER""VED >/dev/ttyS0; done`);
    await labCut(lab(), 'n2');
    await waitUntil(async () => (await statusOf(lab(), 'n1'))?.leader === '', 'the loss of the quorum');
    const servers = hostProcesses(lab().node('n1')).filter(({ pid }) =>
      commandLine(pid)[0]?.endsWith('/dnsmasq'),
    );
    assert.equal(servers.length, 2);
    await Promise.all(servers.map(killHard));
    const served = (): number => consoleLog(lab(), 'n1', 'app').split('SERVED').length;
    const untilServed = (earlier: number): Promise<boolean> =>
      waitUntil(() => served() > earlier + 1, 'a lease and a name', patience_ms / 2);
    await untilServed(served());
    await killAgent(lab(), 'n1');
    await waitUntil(async () => (await statusOf(lab(), 'n1'))?.in_cluster, 'the new agent');
    await untilServed(served());
    // The new agent must repair the network although it has never had a lease.
    await inNetwork('n1', 'ip link set lan down');
    await untilServed(served());
  });
});
