/**
 * The causes of problems, as the simulator sees them. Each test says whether anything is present that could
 * justify the problem. Kinds without a test are not judged.
 */
import { suspend_tag } from '../../../../src/config/ha/protected.ts';
import { cluster_key, meta_key } from '../../../../src/config/keys.ts';
import type { HaParams, Instance } from '../../../../src/config/model.ts';
import { markerOf } from '../../../../src/config/storage/markers.ts';
import { configuredPools } from '../../../../src/config/storage/pools.ts';
import { calmMs, probationMs } from '../../../../src/node/cluster/ha/observe.ts';
import type { Subject } from '../../../../src/node/services/health/health-types.ts';
import type { ProblemKind } from '../../../../src/node/services/problems/catalogue.ts';
import type { SimCluster } from '../../cluster.ts';
import type { SimHost } from '../../host/sim-host.ts';
import { markersAt } from '../../host/storage.ts';
import { isUsable } from '../device-supply.ts';
import { hasPartialFault } from '../host-fitness.ts';
import { disksOf, type Moment, type TrueGuests } from './true-guests.ts';

export interface Scene extends Moment {
  readonly cluster: SimCluster;
  readonly guests: TrueGuests;
}

export interface Cause {
  isPresent(scene: Scene, subject: Subject): boolean;
  /** For how long the manual says that the problem stays after its cause. */
  readonly stays_ms?: number;
}

type HostTest = (scene: Scene, host: SimHost) => boolean;

const ten_minutes_ms = 600_000;
/** A clock counts as wrong from 0.5 %, and its measurement has an error of up to 0.2 %. */
const max_drift = 0.003;

/** The test applies to the node that the problem names, or else to any host. */
const ofHost = (test: HostTest): Cause => ({
  isPresent(scene, { type, name }) {
    const host = type === 'node' ? scene.guests.hostNamed(name) : undefined;
    return (host ? [host] : scene.cluster.hosts).some((one) => test(scene, one));
  },
});

const ofAnyHost = (test: HostTest): Cause => ({
  isPresent: (scene) => scene.cluster.hosts.some((host) => test(scene, host)),
});

const ofInstance = (test: (scene: Scene, instance: Instance) => boolean): Cause => ({
  isPresent: (scene, { name }) =>
    scene.state.find('instances', `name ${name}`).some((one) => test(scene, one)),
});

function isOtherMachine({ state, cluster }: Scene, { name, machine_id }: SimHost): boolean {
  const recorded = state.list('nodes').find((node) => node.name === name)?.machine?.id;
  return cluster.clones.get(name)?.power === true || (recorded ?? machine_id) !== machine_id;
}

const isAbsent: HostTest = (scene, host) =>
  scene.cluster.weather.servedMs(host.name) === 0 || isOtherMachine(scene, host);

/** Some problems last until the hosts have been stable for a time that grows with the lease. */
const isUnstableFor =
  (stableMs: (ha: HaParams) => number): HostTest =>
  (scene, host) =>
    isAbsent(scene, host) ||
    scene.cluster.weather.servedMs(host.name) < stableMs(scene.state.get('cluster', cluster_key)!.ha);

function isNodeAbsent(scene: Scene, uuid: string): boolean {
  const host = scene.guests.hostNamed(scene.state.get('nodes', uuid)?.name);
  return host === undefined || isAbsent(scene, host);
}

const hasBadDataDirectory = ({ log_disk, image, journal }: SimHost): boolean =>
  log_disk.broken || log_disk.has_failed || log_disk.room_bytes !== null || !!(image.fault ?? journal.fault);

/** A host that has joined later, or was down when a pool was added, lacks its marker. */
const lacksMarker: HostTest = ({ state, cluster }, { files }) =>
  configuredPools(state.get('cluster', cluster_key)!).some(
    (pool) =>
      pool.origin === 'named' &&
      ![files, cluster.shared_files].some((on) => markersAt(on, pool.location).has(markerOf(pool))),
  );

const hasBadStorage: HostTest = ({ cluster }, { name, mirrors }) =>
  cluster.stalled_storage.faultOn(name) !== undefined ||
  cluster.failing_copies.has(name) ||
  !cluster.ceph_paths.works(name) ||
  mirrors.ages.missing.size > 0 ||
  cluster.data.all.some(({ host, disk }) => host === name && cluster.data.hasVanished(name, disk));

const hasUnusablePool: HostTest = (scene, host) => hasBadStorage(scene, host) || lacksMarker(scene, host);

const isFull: HostTest = ({ cluster }, { name }) => cluster.stalled_storage.faultOn(name) === 'full';

const isDegraded: HostTest = (scene, host) =>
  host.ailing !== '' ||
  hasBadDataDirectory(host) ||
  isAbsent(scene, host) ||
  scene.cluster.hosts.some(({ clock_rate }) => Math.abs(clock_rate - host.clock_rate) > max_drift);

const guestsOn = ({ kernel }: SimHost) => [...(kernel?.guests.values() ?? [])].map(({ guest }) => guest);

const processesOf = ({ cluster }: Scene, { uuid }: Instance) =>
  cluster.hosts.flatMap((host) => guestsOn(host).filter((guest) => guest.uuid === uuid));

const hasBadLinks = ({ cluster: { links } }: Scene): boolean =>
  links.has_cuts || links.hasFailed('primary') || links.hasFailed('secondary');

const hasHostFault: HostTest = (scene, host) =>
  hasPartialFault(scene.cluster, host.name) ||
  scene.cluster.failing_starts.has(host.name) ||
  hasUnusablePool(scene, host);

const hasWrongClock = ({ wall_offset_ms, wrong_years }: SimHost): boolean =>
  wall_offset_ms !== 0 || wrong_years !== 0;

const hasUnusableDevice: HostTest = ({ state, cluster }, { name }) =>
  state.list('device_pools').some(({ members }) =>
    members.some((member) => {
      const node = state.get('nodes', member.node);
      return node?.name === name && !isUsable(cluster, node, member);
    }),
  );

const hasLostDevice = ({ cluster }: Scene, { uuid }: Instance): boolean =>
  cluster.hosts.some(({ name, kernel }) =>
    [...(kernel?.guests.values() ?? [])].some(
      (one) => one.guest.uuid === uuid && cluster.devices.hasLost(name, one),
    ),
  );

/** Nobody can see a guest on a host that is absent. */
const isInTrouble = (scene: Scene, instance: Instance): boolean =>
  !scene.guests.running(instance)?.works || isNodeAbsent(scene, instance.owner.node);

/** A replica also counts as behind while nothing can confirm or resync it, or while it is damaged. */
function hasBadReplica(scene: Scene, instance: Instance): boolean {
  const { state, guests, cluster } = scene;
  if (isInTrouble(scene, instance)) return true;
  return disksOf(state, instance).some((disk) => {
    const nodes = disk.mirror?.nodes ?? [];
    if (nodes.length === 1 || nodes.some((uuid) => isNodeAbsent(scene, uuid))) return true;
    return nodes.some((uuid) => {
      const host = guests.hostNamed(state.get('nodes', uuid)!.name)!;
      const { damage } = cluster.data.contentOf(cluster.data.find(host.name, disk.uuid));
      return !guests.isCurrent(host, disk) || damage > 0 || hasBadStorage(scene, host);
    });
  });
}

/**
 * A primary replica that has failed stays unusable for a start until the guest has moved, even if its storage
 * works again. That lasts for as long as the secondary node cannot take the guest.
 */
function cannotLeaveFailedReplica(scene: Scene, instance: Instance): boolean {
  const running = scene.guests.running(instance);
  if (running === undefined || !disksOf(scene.state, instance).some(({ mirror }) => mirror?.own_failed))
    return false;
  return scene.guests.exposures(scene, instance, running).includes('no-target');
}

/** The product dates these events by the wall clock, so a wrong clock may prolong their reports. */
const pastEvent = (test: (scene: Scene, instance: Instance) => boolean): Cause => ({
  ...ofInstance((scene, instance) => scene.cluster.hosts.some(hasWrongClock) || test(scene, instance)),
  stays_ms: ten_minutes_ms,
});

const causes: Readonly<Partial<Record<ProblemKind, Cause>>> = {
  'quorum-lost': {
    isPresent: ({ cluster }) => cluster.hosts.every(({ name }) => cluster.weather.quorateMs(name) === 0),
  },
  'failover-held': ofAnyHost(isUnstableFor(calmMs)),
  'failover-suspended': {
    isPresent: ({ state }) =>
      Boolean(state.get('meta', meta_key)?.disarmed) ||
      state.get('cluster', cluster_key)!.tags.some((tag) => tag.startsWith(suspend_tag) || /pause/.test(tag)),
  },
  'node-lost': ofHost(isAbsent),
  'node-fenced': ofHost(isAbsent),
  'node-unreachable': ofHost(isAbsent),
  'node-copied': ofHost(isOtherMachine),
  'node-returning': ofHost(isUnstableFor(probationMs)),
  'node-degraded': { ...ofHost(isDegraded), stays_ms: ten_minutes_ms },
  'evacuation-held': { ...ofAnyHost(isDegraded), stays_ms: ten_minutes_ms },
  'state-differs': { isPresent: () => false },
  'clock-wrong': ofAnyHost((_scene, host) => hasWrongClock(host)),
  'start-check-failing': ofHost(hasHostFault),
  'path-failing': ofAnyHost(
    (scene, host) => hasBadLinks(scene) || isAbsent(scene, host) || hasHostFault(scene, host),
  ),
  'nic-disconnected': ofHost(({ cluster }, { name }) => !cluster.partial.isConnected(name)),
  'storage-failing': ofHost(hasUnusablePool),
  'storage-unusable': ofHost(hasUnusablePool),
  'storage-full': ofHost(isFull),
  'pool-nearly-full': ofHost(isFull),
  'device-unusable': ofHost(hasUnusableDevice),
  'device-lost': ofInstance(hasLostDevice),
  'guest-orphaned': ofHost(({ state }, host) =>
    guestsOn(host).some(({ uuid }) => !state.get('instances', uuid)),
  ),
  'instance-misplaced': ofInstance((scene, instance) =>
    processesOf(scene, instance).some(({ epoch }, at) => at > 0 || epoch !== instance.owner.epoch),
  ),
  'instance-not-stopped': ofInstance((scene, instance) => processesOf(scene, instance).length > 0),
  'instance-unknown': ofInstance((scene, { owner }) => isNodeAbsent(scene, owner.node)),
  'disk-failing': ofInstance(
    (scene, instance) => hasBadReplica(scene, instance) || cannotLeaveFailedReplica(scene, instance),
  ),
  'replica-missing': ofInstance(hasBadReplica),
  'replica-unreachable': ofInstance((scene, instance) =>
    disksOf(scene.state, instance).some(({ mirror }) =>
      mirror?.nodes.some((uuid) => isNodeAbsent(scene, uuid)),
    ),
  ),
  'instance-down': ofInstance(isInTrouble),
  'instance-paused': ofInstance(isInTrouble),
  'instance-disk-full': ofInstance(isInTrouble),
  'instance-unprotected': ofInstance(
    ({ guests }, instance) => guests.running(instance)?.qemu.spec.protected !== true,
  ),
  'replica-out-of-sync': ofInstance(hasBadReplica),
  'instance-failover': pastEvent(isInTrouble),
  'instance-crashed': pastEvent(isInTrouble),
  'instance-restarted': pastEvent(isInTrouble),
  'replica-outdated': pastEvent(hasBadReplica),
};

export const causeOf = (kind: string): Cause | undefined => causes[kind as ProblemKind];
