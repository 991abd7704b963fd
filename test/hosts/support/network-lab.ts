/**
 * A cluster of User-Mode Linux hosts with a Linux guest that has three NICs: on Open vSwitch, on a bridge
 * that filters VLANs, and routed. On each host, the network namespace `far` stands for the network behind the
 * uplinks.
 *
 * Behind switch S (1 for Open vSwitch, 2 for the bridge), VLAN V has the subnets 10.S.V.0/24 and
 * 10.S.(100+V).0/24. The guest has an address in the first one on its untagged interface, and in the second
 * one on its VLAN interface. `far` is .1, and takes only tagged frames, except in VLAN 1.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { packageRoot } from '../../../cli/lab/host.ts';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { connectApi } from '../../../src/node/services/api/api-client.ts';
import { type CleanUp, waitUntil } from '../../cluster/support.ts';
import { ok, type UmlHost, whyNoUmlHosts, withUmlHosts } from './uml-hosts.ts';

export const guest = 'web';
export const patience_ms = 90_000;

export const switches = [
  { name: 'Open vSwitch', nic: 0, net: 1 },
  { name: 'Linux bridge', nic: 1, net: 2 },
] as const;

export const routed = { name: 'routed', nic: 2, net: 3 } as const;

export async function whyNoNetworkLab(): Promise<string | false> {
  if ((await findProgram('ovs-vswitchd')) === null) return 'needs apt-get install openvswitch-switch';
  return whyNoUmlHosts();
}

export const start_vswitchd = 'ovs-vswitchd --pidfile --detach --log-file=/run/ovs.log -vconsole:off';

const host_script = `
modprobe -a openvswitch veth 8021q
mkdir -p /run/openvswitch
ovsdb-tool create /run/conf.db
ovsdb-server /run/conf.db --remote=punix:/run/openvswitch/db.sock --pidfile --detach
ovs-vsctl --no-wait init
${start_vswitchd}
ip netns add far
ip -batch - <<END
link add up1 type veth peer name wire1 netns far
link add up2 type veth peer name wire2 netns far
link add up3 type veth peer name wire3 netns far
link add br1 up type bridge vlan_filtering 1
link add name lan up master br1 type veth peer name net2 netns far
link add name wan up type veth peer name net3 netns far
address add 10.3.1.254/24 dev wan
address add 2001:db8:f::254/64 dev wan nodad
END
bridge vlan add dev lan vid 30
for all in ipv4 ipv6; do echo 1 >/proc/sys/net/$all/conf/all/forwarding; done
ip netns exec far sh -c 'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore'
{
  echo link add net1 type bridge
  for n in 1 2 3; do echo link set wire$n master net1 up; echo link set net$n up; echo address add 10.$n.1.1/24 dev net$n; done
  for n in 1 2; do for v in 10 20 30; do
    echo link add link net$n name net$n.$v up type vlan id $v
    for subnet in $v 1$v; do echo address add 10.$n.$subnet.1/24 dev net$n.$v; done
  done; done
  echo address add 2001:db8:f::1/64 dev net3 nodad
  echo route add 2001:db8:3::/64 via 2001:db8:f::254
  echo route add 10.3.0.0/24 via 10.3.1.254
} | ip -n far -batch -
`;

const guest_script = [
  'for m in llc stp garp mrp 8021q; do insmod /vlan/$m.ko; done',
  'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore',
  // The guest finds the NICs in another order than the instance has them.
  'for e in eth0 eth1 eth2; do n=$(cut -c17 /sys/class/net/$e/address); ip link set $e down; ip link set $e name nic$n; ip link set nic$n up; done',
  'for n in 1 2; do e=nic$((n-1)); ip addr add 10.$n.1.2/24 dev $e; for v in 10 20 30; do ip addr add 10.$n.$v.2/24 dev $e; ip link add link $e name $e.$v type vlan id $v; ip link set $e.$v up; ip addr add 10.$n.1$v.2/24 dev $e.$v; done; done',
  'ip addr add 10.3.0.2/16 dev nic2; ip addr add 2001:db8:3::2/64 dev nic2',
];

/** The kernel and initial file system of `skein-busybox`, with the modules for VLAN interfaces. */
function makeGuestFiles(dir: string): void {
  execFileSync(join(packageRoot(), 'src/drivers/os/definitions/skein-busybox/make-initrd'), [dir]);
  const script = `
    for kernel in /boot/vmlinuz-*; do cmp -s $kernel vmlinuz && version=\${kernel#*-}; done
    mkdir vlan
    for m in llc stp garp mrp 8021q; do find /lib/modules/$version -name $m.ko -exec cp {} vlan ';'; done
    find vlan | cpio --quiet -o -H newc | gzip >>initrd.gz`;
  execFileSync('sh', ['-ec', script], { cwd: dir });
}

export class NetworkLab {
  readonly hosts: readonly UmlHost[];
  readonly #dir: string;
  #commands = 0;

  private constructor(hosts: readonly UmlHost[], dir: string) {
    this.hosts = hosts;
    this.#dir = dir;
  }

  /** Starts `count` hosts, which are in no cluster yet. */
  static async start(t: CleanUp, count: number): Promise<NetworkLab> {
    const dir = mkdtempSync(join(tmpdir(), 'skein-net-'));
    t.after(async () => rmSync(dir, { recursive: true }));
    makeGuestFiles(dir);
    const hosts = await withUmlHosts(t, count);
    await Promise.all(hosts.map((host) => ok(host.sh(host_script))));
    return new NetworkLab(hosts, dir);
  }

  async skein(line: string): Promise<string> {
    return (await ok(this.hosts[0]!.skein(...line.split(' ')))).trim();
  }

  /** Returns the `cluster init` command line with these uplinks for the switch `switch1`. */
  initLine(links: string): string {
    return `cluster init c1 --primary-ip ${this.hosts[0]!.address} --enabled-disk-templates diskless --node-parameters ovs=yes,ovs_link=${links}`;
  }

  /** Starts the guest on the first host, with both switch ports in VLAN 10. */
  async addGuest(): Promise<void> {
    await this.skein(
      'network add --network6 2001:db8:3::/64 --gateway6 2001:db8:3::1 --network 10.3.0.0/24 wan',
    );
    await this.skein('network connect --nic-parameters mode=routed,link=main wan');
    const boot = `kernel_path=${this.#dir}/vmlinuz,initrd_path=${this.#dir}/initrd.gz,root_path=,kernel_args=quiet skein.count=no skein.ip=192.0.2.9/32`;
    const nics =
      '--net 0:mac=aa:00:00:00:00:00,mode=openvswitch,link=switch1,vlan=10 --net 1:mac=aa:00:00:00:00:01,link=br1,vlan=10 --net 2:mac=aa:00:00:00:00:02,network=wan,ip=10.3.0.2+2001:db8:3::2';
    const line = `instance add -t diskless -n h1 -B memory=128m -o skein-busybox+default --no-install --no-start --ignore-ipolicy ${nics}`;
    await ok(
      this.hosts[0]!.skein(
        ...line.split(' '),
        '-H',
        `kvm:${boot},migration_bandwidth=0,virtio_net_vlan_filter=false`,
        guest,
      ),
    );
    await this.skein(`instance start ${guest}`);
    for (const command of guest_script) assert.equal(await this.inGuest(command), '', command);
  }

  /** What a command prints in the shell on the guest's console. */
  async inGuest(command: string): Promise<string> {
    const client = await connectApi(this.hosts[0]!.socket);
    const id = ++this.#commands;
    let text = '';
    try {
      const { stream } = await client.attachConsole(guest, 30_000);
      stream.onData((bytes) => (text += Buffer.from(bytes).toString('latin1')));
      const prompts = () => {
        if (text.includes('# ')) return true;
        stream.write(Buffer.from('\n'));
        return false;
      };
      await waitUntil(prompts, 'a shell in the guest', 2 * patience_ms, 500);
      // The quotes keep the echo of the command from being taken for its output.
      stream.write(Buffer.from(`echo BE''GIN${id}; ${command}; echo E''ND\n`));
      const found = await waitUntil(
        () => new RegExp(`BEGIN${id}\\r?\\n(.*?)END`, 's').exec(text),
        command,
        patience_ms,
      );
      return found[1]!.replaceAll('\r', '').trim();
    } catch (error) {
      throw new Error(`${(error as Error).message}; the console said: ${text.slice(-2000)}`);
    } finally {
      client.close();
    }
  }

  /**
   * The rates of a NIC's queues as the host's kernel has them, such as `in 4Mbit, out 2Mbit`; '' without
   * limits.
   */
  async limitsOn(host: UmlHost, nic: number): Promise<string> {
    const script = `
      tap=$(basename $(dirname $(grep -lx 'skein ${guest} nic ${nic}' /sys/class/net/*/ifalias)))
      for pair in in:egress out:ingress; do
        ifb=$(tc filter show dev $tap \${pair#*:} | sed -n 's/.*Redirect to device \\([^)]*\\).*/\\1/p')
        [ -z "$ifb" ] || echo \${pair%:*} $(tc qdisc show dev $ifb | grep -o '[0-9]*.bit')
      done`;
    return (await ok(host.sh(script))).trim().replace('\n', ', ');
  }

  async awaitLimits(host: UmlHost, nic: number, expected: string): Promise<void> {
    const has = async () => (await this.limitsOn(host, nic)) === expected;
    await waitUntil(has, `the limits "${expected}" of NIC ${nic} on ${host.name}`, 30_000, 500);
  }

  /**
   * The payload rate of one TCP stream to or from the guest in Mbit/s, as the far end counts it after the
   * first second.
   */
  async throughput(
    host: UmlHost,
    address: string,
    direction: 'in' | 'out',
    seconds: number,
  ): Promise<number> {
    const listen = 'TCP-LISTEN:5001,reuseaddr';
    const ends = direction === 'in' ? `OPEN:/dev/zero ${listen}` : `${listen} OPEN:/dev/null`;
    const counter = direction === 'in' ? 'bytes_acked' : 'bytes_received';
    const script = `
      ip netns exec far socat -b 65536 -u ${ends} 2>/dev/null &
      sample() { ss -N far -Htin state established '( sport = :5001 )' | grep -o '${counter}:[0-9]*' | cut -d: -f2 | sort -n | tail -1; }
      for try in $(seq 150); do [ -z "$(sample)" ] || break; sleep 0.2; done
      sleep 1; echo $(sample) $(date +%s.%N); sleep ${seconds}; echo $(sample) $(date +%s.%N)
      kill $!`;
    const dd = direction === 'in' ? 'of=/dev/null' : 'if=/dev/zero';
    const stream = `nc ${address} 5001 -e dd ${dd} bs=64k`;
    const [samples] = await Promise.all([
      ok(host.sh(script)),
      this.inGuest(`(sleep 1; exec ${stream} 2>/dev/null) & stream=$!`),
    ]);
    await this.inGuest('kill $stream; wait');
    const [bytes_before = 0, start_s = 0, bytes = 0, end_s = Number.NaN] = samples
      .trim()
      .split(/\s+/)
      .map(Number);
    return ((bytes - bytes_before) * 8) / 1e6 / (end_s - start_s);
  }
}
