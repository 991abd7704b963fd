/** The data collectors of Ganeti's monitoring agent, in Ganeti's order. */
import { type CollectorName, collectorSetting } from '../../../../config/cluster/data-collectors.ts';
import { usesDrbd, volumePath } from '../../../../config/disk-templates.ts';
import { cluster_key } from '../../../../config/keys.ts';
import type { Disk, Instance } from '../../../../config/model.ts';
import { parseDiskStats, readProc } from '../../../../drivers/host/host-counters.ts';
import { readIfPresent } from '../../../../drivers/storage/drbd/proc-status.ts';
import { segmentReader } from '../../../../drivers/storage/lvm/segments.ts';
import type { Member } from '../../../base/member-types.ts';
import { guardCollector, sharedFor } from '../collector.ts';
import { roundedAll } from '../rates.ts';
import { ratesBetween, type Sample, type Sampler } from '../sampler.ts';
import { drbdReport } from './drbd-report.ts';
import { instanceReport } from './instance-report.ts';
import { LoadWindow } from './load-window.ts';
import { type Collector, status_codes } from './report.ts';

/**
 * LVM results are cached, because clients need no credentials and must not be able to make the agent run LVM
 * all the time.
 */
const lvm_cache_ms = 5_000;

const isXen = (hypervisor: string): boolean => hypervisor.startsWith('xen');

/** The name of the instance that each disk belongs to, by the disk's keys. */
function ownersBy({ state }: Member, keys: (disk: Disk) => readonly string[]): ReadonlyMap<string, string> {
  return new Map(
    state.list('disks').flatMap((disk) => {
      const name = state.get('instances', disk.instance)?.name;
      return name === undefined ? [] : keys(disk).map((key) => [key, name] as const);
    }),
  );
}

function drbdData(member: Member): Collector['data'] {
  const { env, node_uuid } = member;
  const read = sharedFor(
    env,
    1_000,
    guardCollector(env, '/proc/drbd', () => readIfPresent('/proc/drbd')),
  );
  return async () => {
    const text = await read();
    if (text === null) {
      const status = { code: status_codes.unknown, message: '/proc/drbd cannot be read' };
      return { status, versionInfo: {}, deviceInfos: [] };
    }
    const owners = ownersBy(member, ({ dev_type, logical_id }) =>
      usesDrbd(dev_type) && logical_id.includes(node_uuid)
        ? [volumePath(dev_type, logical_id, node_uuid)]
        : [],
    );
    return drbdReport(text, (minor) => owners.get(`/dev/drbd${minor}`) ?? null);
  };
}

function lvData(member: Member): Collector['data'] {
  const read = sharedFor(member.env, lvm_cache_ms, guardCollector(member.env, 'lv', segmentReader(), 4_000));
  return async () => {
    const segments = await read();
    if (segments === null) return { error: 'LVM has failed or does not answer: see the agent log' };
    // Look up a volume's instance in two ways. The names of the volumes that Skein creates begin with the
    // UUID of their disk, but an existing volume that was adopted as a disk keeps its own name.
    const owners = ownersBy(member, ({ uuid, logical_id: [group, name] }) => [uuid, `${group}/${name}`]);
    return segments.map((segment) => {
      const { vg_name, name } = segment;
      const instance = owners.get(`${vg_name}/${name}`) ?? owners.get(String(name).slice(0, 36)) ?? null;
      return { ...segment, instance };
    });
  };
}

export class MondCollectors {
  readonly #member: Member;
  readonly #sampler: Pick<Sampler, 'latest'>;
  readonly #windows = { 'cpu-avg-load': new LoadWindow(), 'xen-cpu-avg-load': new LoadWindow() };
  readonly #all: readonly Collector[];

  constructor(member: Member, sampler: Pick<Sampler, 'latest'>) {
    this.#member = member;
    this.#sampler = sampler;
    this.#all = [
      { name: 'cpu-avg-load', category: null, kind: 0, data: async () => this.#hostLoad() },
      { name: 'xen-cpu-avg-load', category: null, kind: 0, data: async () => this.#guestLoads() },
      {
        name: 'diskstats',
        category: 'storage',
        kind: 0,
        data: async () => parseDiskStats(readProc('diskstats')),
      },
      { name: 'drbd', category: 'storage', kind: 1, data: drbdData(member) },
      { name: 'inst-status-xen', category: 'instance', kind: 1, data: () => this.#instances(true) },
      { name: 'lv', category: 'storage', kind: 0, data: lvData(member) },
      { name: 'inst-status-kvm', category: 'instance', kind: 1, data: () => this.#instances(false) },
    ];
  }

  #primaries(): readonly Instance[] {
    return this.#member.state.find('instances', `owner ${this.#member.node_uuid}`);
  }

  #hostLoad(): object {
    const cpus = this.#windows['cpu-avg-load'].cpus();
    if (cpus === null) return { error: 'There are not enough samples yet' };
    return { cpu_number: cpus.length, cpus, cpu_total: cpus.reduce((sum, load) => sum + load, 0) };
  }

  /**
   * `hbal --mond-xen` needs a load for every instance. The result therefore covers all hypervisors, and has 0
   * for a stopped instance.
   */
  #guestLoads(): object {
    const loads = this.#primaries().flatMap(({ name, uuid, admin_state }) => {
      const load = this.#windows['xen-cpu-avg-load'].guest(uuid) ?? (admin_state === 'up' ? null : 0);
      return load === null ? [] : [[name, load]];
    });
    return Object.fromEntries(loads);
  }

  async #instances(xen: boolean): Promise<object> {
    const { before, now } = await this.#sampler.latest();
    const usage = new Map(
      ratesBetween(before, now).guests.map(([{ uuid }, rates]) => [uuid, roundedAll(rates)]),
    );
    const guests = this.#member.lease.lastReport()?.guests;
    const own = this.#primaries().filter(({ hypervisor }) => isXen(hypervisor) === xen);
    return instanceReport(
      own.map((instance) => {
        const state = guests?.find(({ uuid }) => uuid === instance.uuid)?.state ?? 'shutdown';
        const known = guests !== undefined && state !== 'starting';
        return { instance, state: known ? state : 'unknown', usage: usage.get(instance.uuid) ?? null };
      }),
    );
  }

  /** Call it with each periodic sample. */
  record(sample: Sample): void {
    const cluster = this.#member.state.get('cluster', cluster_key);
    for (const [name, window] of Object.entries(this.#windows))
      window.add(sample, collectorSetting(cluster, name as CollectorName).interval / 1000);
  }

  /** Returns the enabled collectors. The list is empty until this node has the cluster's configuration. */
  active(): readonly Collector[] {
    const cluster = this.#member.state.get('cluster', cluster_key);
    if (cluster === undefined) return [];
    const applies = ({ name, category }: Collector): boolean =>
      category !== 'instance' ||
      cluster.enabled_hypervisors.some((one) => isXen(one) === name.endsWith('xen'));
    return this.#all.filter((one) => applies(one) && collectorSetting(cluster, one.name).active);
  }
}
