/** Decides what keeps a Proxmox guest from being copied. This module does no I/O. */

import type { GuestState, Obstacle } from '../types.ts';
import { jsonObject } from './cluster-files.ts';
import { type GuestConfig, invalid, isOn, parseSections, quoted } from './config.ts';

export interface Observation {
  readonly vmid: string;
  readonly config: GuestConfig;
  readonly has_quorum: boolean;
  /** The text of `ha/resources.cfg`. */
  readonly ha_resources: string;
  /** The text of `ha/manager_status`. */
  readonly ha_status: string;
  /** The output of `qm status`, or null if it failed. */
  readonly qm_status: string | null;
}

const shutdown_timeout_s = 600;

const forTheUser = (reason: string): readonly Obstacle[] => [{ reason, remedy: null }];

export function lockObstacles({ settings }: GuestConfig, vmid: string): readonly Obstacle[] {
  const lock = settings.get('lock');
  if (settings.has('vmstate') || lock === 'suspended')
    return forTheUser(`it is hibernated (wake it with qm start ${vmid}, and then shut it down)`);
  return lock === undefined
    ? []
    : forTheUser(`it has the lock ${quoted(lock)} (wait until that task has ended)`);
}

/** HA powers a guest off if its shutdown takes too long. So HA is told to ignore it, and not to stop it. */
function haObstacles({ vmid, ha_resources, ha_status }: Observation): readonly Obstacle[] {
  const resource = parseSections(ha_resources).find(({ id }) => id === vmid);
  if (resource === undefined) return [];
  const state = resource.settings.get('state') ?? 'started';
  if (!/^[a-z]+$/.test(state)) throw invalid('its HA state', state, 'a word such as started');
  // The manager could still restart the guest until its next round, when it drops the guest from its status.
  const { service_status } = jsonObject<{ service_status: Record<string, unknown> }>(
    '/etc/pve/ha/manager_status',
    ha_status || '{}',
  );
  if (state === 'ignored' && service_status?.[`vm:${vmid}`] === undefined) return [];
  const set = ['ha-manager', 'set', `vm:${vmid}`, '--state'];
  return [
    { reason: "it is managed by Proxmox's HA", remedy: { argv: [...set, 'ignored'], undo: [...set, state] } },
  ];
}

function bootObstacles({ vmid, config: { settings } }: Observation): readonly Obstacle[] {
  if (!isOn(settings, 'onboot') || isOn(settings, 'template')) return [];
  const set = ['qm', 'set', vmid, '--onboot'];
  return [
    { reason: 'it starts automatically with its host', remedy: { argv: [...set, '0'], undo: [...set, '1'] } },
  ];
}

function runObstacles(vmid: string, status: string): readonly Obstacle[] {
  if (status === 'stopped' || status === 'unknown') return [];
  if (status === 'paused' || status === 'suspended')
    return forTheUser(`it is ${status} (continue it with qm resume ${vmid}, and then shut it down)`);
  if (status !== 'running') return forTheUser(`its QEMU process still exists, in the state ${status}`);
  const argv = ['qm', 'shutdown', vmid, '--forceStop', '0', '--timeout', String(shutdown_timeout_s)];
  return [{ reason: 'it is running', remedy: { argv, undo: ['qm', 'start', vmid] } }];
}

export function stateOf(seen: Observation): GuestState {
  const { vmid, config } = seen;
  const status = /^status: ([\w-]+)$/m.exec(seen.qm_status ?? '')?.[1] ?? 'unknown';
  const through_qm = [...bootObstacles(seen), ...runObstacles(vmid, status)];
  // Both qm set and qm shutdown apply pending changes, and no command would undo that.
  const pending =
    config.has_pending && through_qm.length > 0
      ? forTheUser(`it has pending changes (see qm pending ${vmid}, and apply or revert them)`)
      : [];
  const obstacles = [...lockObstacles(config, vmid), ...pending, ...haObstacles(seen), ...through_qm];
  if (!seen.has_quorum)
    return { obstacles, unknown: 'its Proxmox node has no quorum, so it may run on another node' };
  return {
    obstacles,
    unknown: status === 'unknown' ? `qm status ${vmid} does not tell whether it runs` : null,
  };
}
