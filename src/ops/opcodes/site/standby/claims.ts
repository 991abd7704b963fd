/**
 * Takes a name and addresses away from an outdated standby that still has them, so that the standby which now
 * needs them can get them. A standby is the stopped copy of an instance of a paired cluster (the other site).
 * It gets its settings from the recovery points (backups) that the other site sends.
 */

import type { StateView } from '../../../../config/api.ts';
import type { JobCommand } from '../../../../config/copies/permitted.ts';
import type { Instance, Nic } from '../../../../config/model.ts';
import { addressesOf, withAddresses } from '../../../../config/networks/pool.ts';
import { isRemoved } from '../../../../config/sites/life.ts';
import { remembersRemovals } from '../../../../config/sites/removals.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import { spareName } from '../../../../config/sites/standby-name.ts';
import type { Term } from '../../../../config/store/index-keys.ts';
import { isAboutLeftOutNic, isAboutLostClaim } from '../../../../errors/released-messages.ts';
import { lockedInstances } from '../../../engine/guest-effects.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { commitIfAny } from '../../../engine/optional-steps.ts';
import { clusterOf, findNetwork } from '../../common/lookup.ts';
import { drawMac } from '../../instance/instance-spec.ts';
import type { Point } from './settings.ts';

/** Whether a standby lacks its name, a NIC or one of its addresses. */
export const hasOpenClaims = ({ warnings = [] }: SiteReplica): boolean =>
  warnings.some((text) => isAboutLostClaim(text) || isAboutLeftOutNic(text));

const timeOf = ({ points }: SiteReplica, id: string | null): number =>
  points.find((point) => point.id === id)?.time ?? 0;

/** Returns the keys under which the instance index lists the MAC and IP addresses of the point's NICs. */
function addressKeys(state: StateView, site: string, { settings }: Point): readonly Term[] {
  const map = new Map(Object.entries(state.get('sites', site)?.networks ?? {}));
  return settings.nics.flatMap(({ mac, ips, network }): Term[] => {
    const here = network === null ? undefined : findNetwork(state, map.get(network) ?? network);
    return [`mac ${mac}`, ...(here ? ips.map((ip): Term => `address ${here.uuid} ${ip}`) : [])];
  });
}

function withoutAddresses(ctx: RunContext, { nics }: Instance, keys: readonly string[]): readonly Nic[] {
  const drawn = new Set<string>();
  const newMac = (): string => drawMac(ctx.state, clusterOf(ctx.state).mac_prefix, drawn, ctx.draw.random);
  return nics.map((nic) => {
    const kept = addressesOf(nic).filter((ip) => !keys.includes(`address ${nic.network} ${ip}`));
    return withAddresses(keys.includes(`mac ${nic.mac}`) ? { ...nic, mac: newMac() } : nic, kept);
  });
}

function* yielding(ctx: RunContext, replica: SiteReplica, point: Point): Iterable<JobCommand> {
  const { state } = ctx;
  const { name } = point.settings;
  const keys = addressKeys(state, replica.site, point);
  const with_address = keys.flatMap((key) => state.find('instances', key));
  const others = state.find('jobs', 'open').filter(({ id }) => id !== ctx.job);
  const locked = new Set(others.flatMap(lockedInstances));
  for (const holder of new Set([...state.find('instances', `name ${name}`), ...with_address])) {
    const { uuid, owner } = holder;
    const held = state.get('site_replicas', uuid);
    if (held?.site !== replica.site || held.role !== 'standby' || uuid === replica.instance) continue;
    // Names are unique at the other site, so the standby with the newer point is the current holder of the
    // name.
    const is_older = held.created && timeOf(held, held.applied) <= timeOf(replica, point.id);
    // A locked instance is skipped. It must not be renamed, because jobs lock an instance by its name.
    if (locked.has(holder.name) || !(isRemoved(held) || is_older)) continue;
    const on = { time: ctx.wall(), uuid };
    const lost: string[] = [];
    if (with_address.includes(holder) && (isRemoved(held) || held.peer === null)) {
      lost.push(`it cannot keep the addresses that ${name} has now`);
      yield { type: 'instance-nics', ...on, nics: withoutAddresses(ctx, holder, keys) };
      if (!isRemoved(held) && holder.nics.some(({ mac }) => keys.includes(`mac ${mac}`)))
        yield { type: 'replica-superseded', time: on.time, instance: uuid };
    }
    if (holder.name === name) {
      lost.push(`it cannot keep the name ${name}, which another instance has now`);
      yield { type: 'instance-rename', ...on, if_epoch: owner.epoch, name: spareName(state, name, uuid) };
    }
    const warnings = [...lost, ...(held.warnings ?? [])].slice(0, 32);
    if (lost.length > 0)
      yield { type: 'replica-adjusted', time: on.time, instance: uuid, warnings, yielded: true };
  }
}

export async function claimNameAndAddresses(ctx: RunContext, uuid: string, point: Point): Promise<void> {
  await commitIfAny(ctx, 'claim', () => {
    const replica = ctx.state.get('site_replicas', uuid);
    if (replica === undefined || isRemoved(replica) || !remembersRemovals(ctx.state)) return [];
    return [...yielding(ctx, replica, point)];
  });
}
