/**
 * Three hosts with private networks, their guests and an outside machine, each in a network namespace. The
 * hosts are 192.0.2.1 to 192.0.2.3, and their tunnel addresses are 198.51.100.1 to 198.51.100.3. The outside
 * machine is their router. It must run inside `inNamespaces`, which removes its mounts and processes.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { host_network, NetworkNamespace } from '../../../src/drivers/network/namespace.ts';
import { OverlayHostService } from '../../../src/drivers/network/overlay/host-service.ts';
import { OverlayService } from '../../../src/drivers/network/overlay/overlay-service.ts';
import type { HostPlan, PortForward } from '../../../src/drivers/network/overlay/types.ts';
import { createSite, siteOf } from '../../../src/drivers/network/services/site.ts';
import type { NetworkPlan, NetworkSite } from '../../../src/drivers/network/services/types.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';

export const master_ip = '192.0.2.100';
export const outside_ip = '203.0.113.1';
const survey_ms = 100;

export const sh = async (where: NetworkNamespace, line: string): Promise<string> =>
  (await where.run(['sh', '-ec', line])).trim();

export async function start(
  where: NetworkNamespace,
  program: string,
  ...args: string[]
): Promise<ChildProcessWithoutNullStreams> {
  const [path, ...rest] = await where.argv(program, ...args);
  const child = spawn(path!, rest);
  children.push(child);
  return child;
}
const children: ChildProcessWithoutNullStreams[] = [];
export function stopPrograms(): void {
  for (const child of children) child.kill('SIGKILL');
}

export async function machine(name: string): Promise<NetworkNamespace> {
  const namespace = new NetworkNamespace(`/run/lab/${name}`);
  await namespace.create();
  await namespace.sysctl({ 'net/ipv4/ip_forward': 0, 'net/ipv6/conf/default/accept_dad': 0 });
  await sh(namespace, 'ip link set lo up');
  return namespace;
}

/** Answers whatever comes to TCP and UDP port 80 with `name` and the client's address. */
async function serve(where: NetworkNamespace, name: string): Promise<void> {
  const script = `
    net.createServer((c) => c.on('error', () => {}).on('data', () => c.write('${name} ' + c.remoteAddress))).listen(80, '0.0.0.0');
    const udp = dgram.createSocket('udp4', (_, from) => udp.send('${name} ' + from.address, from.port, from.address));
    udp.bind(80, '${name === 'outside' ? outside_ip : '0.0.0.0'}');`;
  await start(where, process.execPath, '-e', script);
  await waitFor(`the server of ${name}`, 10_000, async () => (await sh(where, 'ss -Hlun sport 80')) !== '');
}

let counters = 0;
/** Returns a function that reads how many packets have matched since this call. */
export async function count(
  where: NetworkNamespace,
  match: string,
  family = 'inet',
  hook = 'prerouting',
): Promise<() => Promise<number>> {
  const table = `${family} count${counters++}`;
  await where.nft(
    `table ${table} { chain c { type filter hook ${hook} priority 500; ${match} counter; }; }\n`,
  );
  return async () => Number(/packets (\d+)/.exec(await sh(where, `nft list table ${table}`))![1]);
}

export class Host {
  readonly number: number;
  readonly net: NetworkNamespace;
  readonly applied = new Map<number, NetworkPlan>();
  overlay!: OverlayService;
  service!: OverlayHostService;

  constructor(number: number, net: NetworkNamespace) {
    this.number = number;
    this.net = net;
    this.restartAgent();
  }

  restartAgent(): void {
    this.overlay = new OverlayService(this.net, survey_ms);
    this.service = new OverlayHostService(this.net, survey_ms);
    this.applied.clear();
  }

  site(vni: number): NetworkSite {
    return siteOf(`/run/lab/sites${this.number}`, `net${vni}`);
  }

  repair(vni: number): Promise<string | null> {
    return this.overlay.repair(this.site(vni), this.applied.get(vni)!);
  }
}

export interface Guest {
  readonly name: string;
  readonly net: NetworkNamespace;
  readonly vni: number;
  readonly mac: string;
  readonly address: string;
  host: Host;
}

export class OverlayLab {
  readonly hosts: Host[] = [];
  readonly guests: Guest[] = [];
  /** Both networks are 10.10.0.0/24 and fd10::/64. */
  readonly networks = [1, 70_000].map((vni) => ({
    vni,
    nat: false,
    mtu: 1_450,
    forwards: [] as PortForward[],
  }));
  outside!: NetworkNamespace;
  leader = 1;
  endpoint_prefix = '198.51.100.';
  blocked: string[] = [];
  storage_hosts: string[] = [];

  async start(): Promise<void> {
    await host_network.run(['mount', '-t', 'tmpfs', 'none', '/run']);
    this.outside = await machine('outside');
    await sh(
      this.outside,
      `ip link add switch up address 02:00:00:00:00:fe type bridge mcast_snooping 0
      for a in 192.0.2.254/24 198.51.100.254/24 ${outside_ip}; do ip address add $a dev switch; done`,
    );
    await serve(this.outside, 'outside');
    for (const n of [1, 2, 3]) {
      const net = await machine(`host${n}`);
      await net.sysctl({ 'net/ipv4/conf/all/rp_filter': n - 1 });
      await sh(
        net,
        `ip link add br0 up address 02:00:00:00:00:0${n} type bridge mcast_snooping 0
        ip link add wire up master br0 type veth peer name host${n} netns ${this.outside.path}
        for a in 192.0.2.${n}/24 198.51.100.${n}/24 2001:db8::${n}/64; do ip address add $a dev br0; done
        ip route add default via 192.0.2.254`,
      );
      await sh(this.outside, `ip link set host${n} up master switch`);
      const host = new Host(n, net);
      this.hosts.push(host);
      for (const { vni } of this.networks) await createSite(host.site(vni));
    }
    await sh(this.hosts[0]!.net, `ip address add ${master_ip} dev br0`);
  }

  async addGuest(name: string, vni: number, host: Host, number: number): Promise<Guest> {
    const net = await machine(name);
    const guest = {
      name,
      net,
      vni,
      host,
      mac: `aa:00:00:00:00:0${this.guests.length}`,
      address: `10.10.0.${number}`,
    };
    const { namespace } = host.site(vni);
    await sh(
      net,
      `ip link add eth0 up address ${guest.mac} mtu 1450 type veth peer name ${name} netns ${namespace.path}
      ip address add ${guest.address}/24 dev eth0; ip address add fd10::${number}/64 dev eth0 nodad
      ip route add default via 10.10.0.1`,
    );
    await sh(namespace, `ip link set dev ${name} up master lan`);
    await serve(net, name);
    this.guests.push(guest);
    return guest;
  }

  /**
   * Moves a guest to another host. The guest does not announce itself, so only the hosts' forwarding entries
   * can lead traffic to it.
   */
  async move(guest: Guest, to: Host): Promise<void> {
    const { namespace } = to.site(guest.vni);
    await sh(guest.host.site(guest.vni).namespace, `ip link set dev ${guest.name} netns ${namespace.path}`);
    await sh(namespace, `ip link set dev ${guest.name} up master lan`);
    guest.host = to;
    await this.apply();
  }

  async elect(leader: Host): Promise<void> {
    await sh(this.hosts[this.leader - 1]!.net, `ip address del ${master_ip}/32 dev br0`);
    await sh(leader.net, `ip address add ${master_ip} dev br0`);
    for (const net of [this.outside, ...this.hosts.map((host) => host.net)])
      await sh(net, `ip neighbour flush to ${master_ip}`);
    this.leader = leader.number;
    await this.apply();
  }

  async apply(): Promise<void> {
    await Promise.all(this.hosts.map((host) => this.#applyOn(host)));
  }

  async #applyOn(host: Host): Promise<void> {
    const endpoints = Object.fromEntries([1, 2, 3].map((n) => [`n${n}`, `${this.endpoint_prefix}${n}`]));
    const node_addresses = [1, 2, 3].flatMap((n) => [`192.0.2.${n}`, `198.51.100.${n}`]);
    const node = `n${host.number}`;
    const all = this.networks.flatMap(({ vni, forwards }) =>
      forwards.map(({ protocol, port }) => ({ protocol, port, vni })),
    );
    const translates = all.length > 0 || this.networks.some(({ nat }) => nat);
    const translation: HostPlan['translation'] = translates
      ? { node_addresses, master_ip, forwards: all }
      : null;
    await host.service.apply({
      endpoint: endpoints[node]!,
      endpoints: Object.values(endpoints),
      translation,
    });
    for (const { vni, nat, mtu, forwards } of this.networks) {
      const members = this.guests
        .filter((guest) => guest.vni === vni)
        .map((guest) => ({
          instance_name: guest.name,
          mac: guest.mac,
          addresses: [guest.address],
          node: `n${guest.host.number}`,
          is_local: guest.host === host,
        }));
      const plan: NetworkPlan = {
        name: `net${vni}`,
        uuid: `net${vni}`,
        network: '10.10.0.0/24',
        gateway: '10.10.0.1',
        network6: 'fd10::/64',
        gateway6: 'fd10::1',
        mtu,
        mode: 'overlay',
        link: '',
        members,
        overlay: {
          vni,
          nat,
          node,
          endpoints,
          forwards,
          forwarder: forwards.length > 0 ? `n${this.leader}` : null,
          blocked: [...node_addresses, master_ip, ...this.blocked],
          storage_hosts: this.storage_hosts,
        },
      };
      await host.overlay.apply(host.site(vni), plan, host.applied.get(vni) ?? null);
      host.applied.set(vni, plan);
    }
  }
}
