/**
 * Derives the settings of a standby, the stopped copy of an instance of a paired cluster (the other site),
 * from a recovery point, which is a backup that the other site has sent. The point is not trusted, so only
 * settings that concern the guest are taken, and none that concern the host.
 */

import type { StateView } from '../../../../config/api.ts';
import { findByIdentity } from '../../../../config/backups/backup-owner.ts';
import { nicFilter } from '../../../../config/firewall/nic-filter.ts';
import { isSafeValue, parametersConcerning } from '../../../../config/hypervisors/host-access.ts';
import { hypervisorTraits } from '../../../../config/hypervisors/index.ts';
import { keptProfile, profile_defaults } from '../../../../config/hypervisors/kvm-profile.ts';
import { newerParameters, withoutNewer } from '../../../../config/hypervisors/newer-parameters.ts';
import { valueProblem } from '../../../../config/hypervisors/parameter.ts';
import { holderOfIdentity, type MachineWish } from '../../../../config/instances/machine/saved.ts';
import { cloud_init_params } from '../../../../config/instances/os-parameters.ts';
import type { Instance, Params } from '../../../../config/model.ts';
import { fillBeParams, fillHvParams } from '../../../../config/params.ts';
import type { GuestSettings } from '../../../../config/sites/guest-settings.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import { replicaName } from '../../../../config/sites/standby-name.ts';
import { isControlTag, isPolicyTag } from '../../../members/setting-rules.ts';
import { shorten, wrongInput } from '../../../params.ts';
import type { StoredBackup } from '../../../verbs/backup-verbs.ts';
import { clusterOf } from '../../common/lookup.ts';
import { checkBeParams, checkHvParams } from '../../common/param-check.ts';
import { max_nics, type NicRequest } from '../../instance/instance-spec.ts';
import { hostParamWarnings, notes } from './differences.ts';
import { keepNic, mapNic, type NicScene } from './nics.ts';
import { leavesOut } from './project-nics.ts';

const guest_beparams = ['maxmem', 'minmem', 'vcpus', 'always_failover'];
export const order_tag = /^skein:(priority|start-wait):/;

export interface StandbySettings
  extends Pick<
    Instance,
    'name' | 'hypervisor' | 'hvparams' | 'beparams' | 'osparams' | 'tags' | 'original_uuid'
  > {
  readonly description: string;
  readonly project: string | null;
  readonly nics: readonly NicRequest[];
  /** Undefined if the other site has a release that does not send it. */
  readonly machine?: MachineWish;
  readonly warnings: readonly string[];
}

export type Point = Pick<StoredBackup, 'id' | 'settings' | 'guest' | 'owner'>;

function guestOf({ guest, settings }: Point): GuestSettings {
  if (guest?.nics.length === settings.nics.length) return guest;
  const nics = settings.nics.map((nic) => ({
    ...nicFilter(nic, undefined),
    link: String(nic.nicparams['link'] ?? ''),
  }));
  return { hvparams: settings.hvparams, beparams: settings.beparams, project: null, nics };
}

const only = (names: readonly string[], params: Params): Params =>
  Object.fromEntries(
    Object.entries(params).filter(([name, value]) => names.includes(name) && value !== null),
  );

/**
 * Merges the sent parameters into the instance's own. A value that the instance already has or inherits is
 * not stored, so that an original instance keeps following its cluster's defaults.
 */
function merged(names: readonly string[], sent: Params, own: Params, filled: Params): Params {
  return Object.fromEntries([
    ...Object.entries(own).filter(([name]) => !names.includes(name) || name in sent),
    ...Object.entries(sent).filter(([name, value]) => filled[name] !== value),
  ]);
}

/**
 * Validates the values here, because no node checks the parameters of a later point before the guest is
 * started.
 */
function checkValues(hypervisor: string, hvparams: Params): void {
  const table = hypervisorTraits(hypervisor)?.params ?? {};
  for (const [name, value] of Object.entries(hvparams)) {
    const problem = valueProblem(table, name, value);
    if (problem !== null) throw wrongInput(problem);
    if (!isSafeValue(table[name]!, value))
      throw wrongInput(`hypervisor parameter ${name}=${shorten(value)} cannot be replicated`);
  }
}

function paramsOf(
  scene: NicScene,
  point: Point,
  had: Instance | undefined,
): Pick<Instance, 'hvparams' | 'beparams' | 'osparams'> {
  const cluster = clusterOf(scene.state);
  const guest = guestOf(point);
  const { hypervisor, osparams, osparams_private = {} } = point.settings;
  if (!(had ? [had.hypervisor] : cluster.enabled_hypervisors).includes(hypervisor))
    throw wrongInput(`the standby cannot use the hypervisor ${shorten(hypervisor)}`);
  const own = had ?? { hypervisor, os: '', hvparams: {}, beparams: {}, osparams: {} };
  const filled = fillHvParams(cluster, own);
  const original = { own: point.settings.hvparams, filled: guest.hvparams };
  for (const text of hostParamWarnings(hypervisor, original, { own: own.hvparams, filled })) scene.warn(text);
  if (Object.keys(osparams_private).length > 0 && !had?.osparams_private)
    scene.warn('private OS parameters, such as private user data, are not replicated');
  const hv_names = parametersConcerning(hypervisor, 'guest');
  const os_names = Object.values(cloud_init_params);
  // CD-ROM images are not replicated, so the standby cannot boot from one.
  const from_disk = guest.hvparams['boot_order'] === 'cdrom' &&
    !filled['cdrom_image_path'] && { boot_order: 'disk' };
  if (from_disk)
    scene.warn('it has boot_order=disk instead of cdrom, because CD-ROM images are not replicated');
  const usable = withoutNewer(hypervisor, guest.hvparams, cluster.feature_level);
  if (usable.lost.length > 0) scene.warn(`${notes.newer}: ${usable.lost.join(', ')}`);
  // An instance that returns from an older site keeps the parameters which that site has left out.
  const unknown_there = newerParameters(hypervisor, guest.feature_level);
  const known_there = hv_names.filter((name) => !unknown_there.includes(name));
  const is_profile_unknown = had !== undefined && unknown_there.includes('hardware_profile');
  const profile = is_profile_unknown ? {} : keptProfile(usable.hvparams, filled);
  // The profile changes the defaults with which the other parameters are compared.
  const inherited = {
    ...fillHvParams(cluster, { ...own, hvparams: { ...own.hvparams, ...profile } }),
    hardware_profile: filled['hardware_profile'] ?? 'none',
  };
  // Such a site also sends its own defaults for the values that the profile leaves to the driver.
  const isOpen = (name: string): boolean =>
    is_profile_unknown && name in profile_defaults && filled[name] === null;
  const taken = hv_names.filter((name) => !isOpen(name));
  const sent_hv = checkHvParams(hypervisor, only(taken, { ...usable.hvparams, ...profile, ...from_disk }));
  checkValues(hypervisor, sent_hv);
  const sent_be = checkBeParams(only(guest_beparams, guest.beparams));
  return {
    hvparams: merged(known_there, sent_hv, own.hvparams, inherited),
    beparams: merged(guest_beparams, sent_be, own.beparams, { ...fillBeParams(cluster, own) }),
    osparams: merged(os_names, only(os_names, osparams), own.osparams, own.osparams),
  };
}

/**
 * Returns the standby's tags. Each site sets its own tags for placement and repair, so these are not
 * replicated. A tag by which a schedule of this site selects the instance is never removed.
 */
function tagsOf(
  { state, warn }: NicScene,
  sent: readonly string[],
  own: readonly string[],
): readonly string[] {
  const tags = new Set([
    ...sent.filter((tag) => order_tag.test(tag) || !isPolicyTag(state, tag)),
    ...own.filter((tag) => !order_tag.test(tag) && isControlTag(state, tag)),
  ]);
  const missing = sent.filter((tag) => !tags.has(tag));
  if (missing.length > 0) warn(`${notes.tags}: ${missing.slice(0, 5).join(', ')}`);
  return [...tags].sort();
}

function nameOf({ state, uuid, warn }: NicScene, sent: string, present: string): string {
  if (state.find('instances', `name ${sent}`).every((other) => other.uuid === uuid)) return sent;
  warn(`it cannot keep the name ${sent} of its recovery point, because another instance has it`);
  return present;
}

/**
 * Returns the original UUID, by which cloud-init recognizes a re-created instance. That UUID also determines
 * the owner of backups, so it is dropped if it belongs to another instance.
 */
function identityFor(
  state: StateView,
  { instance: uuid, identity }: SiteReplica,
  point: Point,
): Pick<Instance, 'original_uuid'> {
  const owner = identity ?? point.owner ?? uuid;
  return owner !== uuid && (findByIdentity(state, owner)?.uuid ?? uuid) === uuid
    ? { original_uuid: owner }
    : {};
}

/** @throws OpError if this site lacks a network, a security group or the project */
export function standbySettings(state: StateView, replica: SiteReplica, point: Point): StandbySettings {
  const { settings } = point;
  const guest = guestOf(point);
  const had = state.get('instances', replica.instance);
  const original = replica.created ? undefined : had;
  const project = original ? (original.project ?? null) : (guest.project ?? had?.project ?? null);
  if (project !== null && state.get('projects', project) === undefined)
    throw wrongInput(
      `the standby's site has no project ${shorten(project)}; create it there with skein project add`,
    );
  if (settings.nics.length > max_nics) throw wrongInput(`an instance can have at most ${max_nics} NICs`);
  const is_local = replica.points.some(({ id, local }) => id === point.id && local);
  const warnings: string[] = [];
  const scene: NicScene = {
    state,
    site: { name: replica.site, networks: state.get('sites', replica.site)?.networks ?? {} },
    uuid: replica.instance,
    project,
    warn: (text) => void warnings.push(text),
  };
  if (original && !is_local && original.name !== settings.name)
    scene.warn(`${notes.renamed} ${shorten(settings.name)}`);
  const each_nic = settings.nics.map((saved, at): NicRequest | null => {
    const nic = { ...saved, ...guest.nics[at]! };
    if (state.find('instances', `mac ${nic.mac}`).some(({ uuid }) => uuid !== scene.uuid)) {
      scene.warn(`it cannot keep the MAC address ${nic.mac}, because another instance has it`);
      const spare = had?.nics[at];
      if (leavesOut(scene, nic, spare)) return null;
      const is_unused = spare !== undefined && settings.nics.every(({ mac }) => mac !== spare.mac);
      return { ...mapNic(scene, nic, at, spare), mac: is_unused ? spare.mac : null };
    }
    const present = had?.nics.find(({ mac }) => mac === nic.mac);
    if (present && (original || is_local)) return keepNic(scene, nic, present);
    return leavesOut(scene, nic, present) ? null : mapNic(scene, nic, at, present);
  });
  const machine = settings.machine && {
    ...settings.machine,
    nics: settings.machine.nics.filter((_place, at) => each_nic[at]),
  };
  if (machine && holderOfIdentity(state.list('instances'), machine, scene.uuid))
    scene.warn(`it cannot keep the system UUID ${machine.system_uuid}, because another instance has it`);
  return {
    ...paramsOf(scene, point, had),
    ...(machine && { machine }),
    name: original?.name ?? nameOf(scene, settings.name, replicaName(state, replica)),
    hypervisor: settings.hypervisor,
    description: settings.description ?? '',
    tags: original?.tags ?? tagsOf(scene, settings.tags, had?.tags ?? []),
    ...identityFor(state, replica, point),
    project,
    nics: each_nic.filter((nic) => nic !== null),
    warnings,
  };
}
