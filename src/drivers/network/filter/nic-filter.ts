/**
 * The packet filter of one guest NIC. It is a network namespace with a bridge, which sits between the guest's
 * tap and the NIC's link.
 *
 *     tap ⇄ (tc) ⇄ relay ═ [ guest ─ bridge ─ outside ] ═ port
 *     port → the host's bridge, its routes, or a private network
 *
 * The tap is connected to nothing else, so a filter that is missing or half built passes nothing.
 */

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { listed, removeInterface, run } from '../host-commands.ts';
import { noLinkLocal } from '../ipv6.ts';
import { host_network, NetworkNamespace } from '../namespace.ts';
import { max_output_bytes } from '../overlay/listing.ts';
import { limitSending } from '../rate-limit.ts';
import { lan_bridge, service_mac } from '../services/types.ts';
import { tapMac, tapName } from '../tap.ts';
import type { NicRates } from '../types.ts';
import { trackingFamily } from './kernel-support.ts';
import { counterCleanup, counterLines, filterScript, type TrackingFamily } from './ruleset.ts';
import { type FilterPlan, filter_ports, port_indexes } from './types.ts';
import { type Reporting, reporting_levels } from './verdicts.ts';

const { guest, outside, service } = filter_ports;
const bridge = 'filter';
/**
 * The filter's own devices get the largest possible MTU, so that only the NIC's link limits the size of
 * frames.
 */
const largest_mtu = '65535';

type Stage = TrackingFamily | Reporting | 'built' | 'connected' | 'served';

export class NicFilter {
  readonly namespace: NetworkNamespace;
  readonly tap: string;
  /** The name of the device that is connected to the NIC's link in place of the tap. */
  readonly port: string;
  /** The host's end of the veth pair between the tap and the filter. */
  readonly relay: string;
  /**
   * The name of the far end of the veth pair through which the guest reaches DHCP and DNS. That end is in the
   * network's namespace.
   */
  readonly service_end: string;
  readonly #uuid: string;
  readonly #dir: string;

  constructor(parent_dir: string, nic_uuid: string) {
    this.#uuid = nic_uuid;
    this.#dir = join(parent_dir, nic_uuid);
    this.namespace = new NetworkNamespace(join(this.#dir, 'namespace'));
    this.tap = tapName(nic_uuid);
    this.port = tapName(`${nic_uuid} port`);
    this.relay = tapName(`${nic_uuid} relay`);
    this.service_end = tapName(`${nic_uuid} service`);
  }

  /** Returns whether any part of the filter may exist. */
  isPresent(): boolean {
    return existsSync(this.#dir);
  }

  /**
   * Returns whether a stage of the setup is finished. Finished stages are recorded as files, so that the next
   * agent neither interrupts a working filter nor trusts a partial one.
   */
  has(stage: Stage): boolean {
    return existsSync(join(this.#dir, stage));
  }

  async record(stage: Stage, is_finished: boolean): Promise<void> {
    const path = join(this.#dir, stage);
    await (is_finished ? writeFile(path, '') : rm(path, { force: true }));
  }

  /** Creates the namespace if necessary, and replaces its rules. If that fails, the former rules stay. */
  async load(plan: FilterPlan): Promise<void> {
    const family = await trackingFamily();
    if (this.has('built') && this.has(family) && (await this.namespace.exists()))
      return this.#loadRules(plan, family);
    await this.remove();
    await this.namespace.create();
    await this.#loadRules(plan, family);
    const calls_inet = Number(family === 'inet');
    await this.namespace.sysctl({
      'net/ipv6/conf/default/disable_ipv6': 1,
      'net/bridge/bridge-nf-call-arptables': 0,
      'net/bridge/bridge-nf-call-iptables': calls_inet,
      'net/bridge/bridge-nf-call-ip6tables': calls_inet,
      'net/bridge/bridge-nf-filter-vlan-tagged': calls_inet,
      // Do not check TCP windows, because the connection entries that a migration copies have no window
      // information.
      'net/netfilter/nf_conntrack_tcp_be_liberal': 1,
    });
    await this.namespace.batch('ip', [`link add name ${bridge} up type bridge mcast_snooping 0`]);
    await this.#addPort(guest, [this.relay, 'mtu', largest_mtu]);
    await this.record(family, true);
    await this.record('built', true);
  }

  /**
   * Returns the filter settings (the plan) that were loaded last, for an agent that has no current cluster
   * state yet. Undefined if none are stored, as with releases up to 0.2.0.
   */
  async storedPlan(): Promise<FilterPlan | undefined> {
    try {
      return JSON.parse(await readFile(join(this.#dir, 'plan.json'), 'utf8')) as FilterPlan;
    } catch {
      return undefined;
    }
  }

  /**
   * Returns whether the rules are unchanged. The first call after they were loaded stores a digest, and later
   * calls compare with it.
   */
  async hasItsRules(): Promise<boolean> {
    const all = await this.namespace.run(['nft', '--stateless', '--terse', 'list', 'ruleset'], {
      max_output_bytes,
    });
    const own = (all.match(/^table \w+ skein \{.*?^\}/gms) ?? []).join('\n');
    // The rules may have been flushed even before the digest was stored, so check for known rules. Every
    // filter has the rule that drops marked packets, and a filter with a policy has both `goto` targets.
    if (
      !/meta mark != \w+ drop/.test(own) ||
      own.includes('goto exemptions') !== own.includes('goto incoming')
    )
      return false;
    const path = join(this.#dir, 'digest');
    const digest = createHash('sha256').update(own).digest('hex');
    if (existsSync(path)) return (await readFile(path, 'utf8')) === digest;
    await writeFile(path, digest);
    return true;
  }

  reporting(): Reporting {
    return reporting_levels.find((level) => this.has(level)) ?? 'silent';
  }

  /**
   * Loads the rules. A kernel that cannot log or count packets must still filter them, so a refused script is
   * tried again without logging, and then without counters.
   */
  async #loadRules(plan: FilterPlan, family: TrackingFamily): Promise<void> {
    const path = join(this.#dir, 'counters');
    await rm(join(this.#dir, 'digest'), { force: true });
    const former = existsSync(path) ? counterLines(await readFile(path, 'utf8')) : [];
    for (const reporting of reporting_levels) {
      const script = filterScript(plan, family, reporting);
      const counters = counterLines(script);
      const is_last = reporting === 'silent';
      try {
        await this.namespace.nft(is_last ? script : script + counterCleanup(former, counters));
      } catch (error) {
        if (is_last) throw error;
        continue;
      }
      await writeFile(path, counters.join('\n'));
      await writeFile(join(this.#dir, 'plan.json'), JSON.stringify(plan));
      for (const level of reporting_levels) await this.record(level, level === reporting);
      return;
    }
  }

  /**
   * Detaches the tap from whatever it was connected to, and redirects its traffic through the filter.
   * @param label The prefix for the aliases of the devices.
   */
  async takeTap(label: string): Promise<void> {
    const { tap } = this;
    await this.releaseTap();
    await host_network.batch('tc', [
      `qdisc replace dev ${this.relay} clsact`,
      `qdisc del dev ${this.relay} clsact`,
      ...redirect(this.relay, tap),
      ...redirect(tap, this.relay),
    ]);
    await run('ip', 'link', 'set', 'dev', this.relay, 'alias', `${label} guest side of filter`);
    await host_network.batch('ip', [this.relay, tap].flatMap(silentAndUp));
  }

  /** Leaves the tap down and connected to nothing. */
  async releaseTap(): Promise<void> {
    const { tap } = this;
    await this.record('connected', false);
    await host_network.batch('ip', [`link set dev ${tap} down nomaster`, `address flush dev ${tap}`]);
    for (const { kind } of await listed<{ kind: string }>('tc', 'qdisc', 'show', 'dev', tap))
      if (kind === 'clsact' || kind === 'ingress') await run('tc', 'qdisc', 'del', 'dev', tap, kind);
    await this.#removePort(outside);
  }

  /**
   * Applies the NIC's rate limits. Each end of the veth pair between the tap and the bridge limits the
   * traffic that it sends.
   */
  async limit(rates: NicRates | undefined): Promise<void> {
    if (!this.has('built')) return;
    await limitSending(host_network, this.relay, rates?.out_bit_s);
    await limitSending(this.namespace, guest, rates?.in_bit_s);
  }

  /** Creates {@link port} in the host's namespace, where it is still down. */
  async openToHost(label: string): Promise<void> {
    await this.#addPort(outside, [this.port, 'address', tapMac(this.#uuid)]);
    await run(
      'ip',
      'link',
      'set',
      'dev',
      this.port,
      ...noLinkLocal(),
      'alias',
      `${label} network side of filter`,
    );
  }

  async openToPrivateNetwork(network: NetworkNamespace, label: string): Promise<void> {
    await this.#addPort(outside, [this.port, 'mtu', largest_mtu, 'netns', network.path]);
    const alias = `${label} network side of filter`;
    await network.run(['ip', 'link', 'set', 'dev', this.port, 'alias', alias, 'master', lan_bridge, 'up']);
  }

  /**
   * Connects the guest to the DHCP and DNS server in a network's namespace. If `network` is null, it
   * disconnects the guest from the server.
   */
  async serveFrom(network: NetworkNamespace | null, label: string): Promise<void> {
    await this.record('served', false);
    await this.#removePort(service);
    if (network === null) return;
    const far_end = this.service_end;
    await this.#addPort(service, [far_end, 'netns', network.path]);
    await this.namespace.batch('bridge', [
      `link set dev ${service} flood off`,
      `fdb replace ${service_mac} dev ${service} master static`,
    ]);
    await network.batch('ip', [
      `link set dev ${far_end} master ${lan_bridge}`,
      `link set dev ${far_end} type bridge_slave isolated on`,
    ]);
    await network.run(['ip', 'link', 'set', 'dev', far_end, 'alias', `${label} DHCP and DNS`, 'up']);
    await this.record('served', true);
  }

  /**
   * Removes the filter. The names of its devices are free again when it resolves.
   * @param last Runs at the end, while {@link isPresent} is still true.
   */
  async remove(last?: () => Promise<unknown>): Promise<void> {
    if (!this.isPresent()) return;
    await this.record('built', false);
    await this.#removePort(guest, outside, service);
    await this.namespace.remove();
    // Remove these explicitly, because they remain for a moment if something else has removed the namespace.
    for (const name of [this.relay, this.port]) await removeInterface(name);
    await last?.();
    await rm(this.#dir, { recursive: true, force: true });
  }

  async #addPort(name: keyof typeof filter_ports, peer: readonly string[]): Promise<void> {
    const own = [name, 'index', String(port_indexes[name]), 'mtu', largest_mtu, 'netns', this.namespace.path];
    await run('ip', 'link', 'add', 'name', ...own, 'type', 'veth', 'peer', 'name', ...peer);
    await this.namespace.batch('ip', [
      `link set dev ${name} master ${bridge}`,
      // Turn learning off. Before a guest migrates here, the bridge would learn that its MAC is behind the
      // `outside` port.
      `link set dev ${name} type bridge_slave learning off`,
      `link set dev ${name} up`,
    ]);
  }

  async #removePort(...names: readonly string[]): Promise<void> {
    if (!(await this.namespace.exists())) return;
    const present = (await this.namespace.interfaces()).filter((name) => names.includes(name));
    for (const name of present)
      await this.namespace.run(['ip', 'link', 'del', 'dev', name]).catch(async (error: Error) => {
        // Ignore the error if the port is gone. It also disappears when the namespace of its other end is
        // removed.
        if ((await this.namespace.interfaces()).includes(name)) throw error;
      });
  }
}

/**
 * Returns the `ip` commands that bring a device up without a link-local address. The host must have no such
 * address on a device that leads to a guest.
 */
const silentAndUp = (name: string): readonly string[] => [
  `link set dev ${name} ${noLinkLocal().join(' ')}`,
  `link set dev ${name} up`,
];

const redirect = (from: string, to: string): readonly string[] => [
  `qdisc add dev ${from} clsact`,
  `filter add dev ${from} ingress protocol all u32 match u32 0 0 action mirred egress redirect dev ${to}`,
];
