/**
 * Finds the parts of a guest NIC's packet filter that have been removed or changed, and says how to restore
 * them. The NIC's connection from the filter to its bridge or routes is checked by the driver of the NIC's
 * mode instead.
 */
import { run } from '../host-commands.ts';
import type { NetworkNamespace } from '../namespace.ts';
import { hasCarrier, isUp, Listing } from '../restore/listing.ts';
import { lan_bridge } from '../services/types.ts';
import type { Fault, NicSpec } from '../types.ts';
import type { NicFilter } from './nic-filter.ts';
import { filter_ports } from './types.ts';

export interface FilterScene {
  readonly filter: NicFilter;
  readonly nic: NicSpec;
  readonly host: Listing;
  /** The namespace of the NIC's network, which exists if that is private or has DHCP. */
  readonly site: NetworkNamespace | null;
  readonly is_private: boolean;
  /** Loads the rules again. `reconnect` also renews the connections, and `rebuild` starts from nothing. */
  renew(extent: 'reload' | 'reconnect' | 'rebuild'): Promise<void>;
}

export interface FilterFault extends Fault {
  /**
   * True if restoring this fault also restores everything else, so that no other fault is reported with it.
   */
  readonly is_total?: boolean;
}

/** Returns the faults that are visible in the host's own network namespace. */
export async function outerFaults({
  filter,
  nic,
  host,
  is_private,
  renew,
}: FilterScene): Promise<readonly FilterFault[]> {
  const [tap, relay] = [await host.device(filter.tap), await host.device(filter.relay)];
  if (relay === undefined)
    return [{ text: 'its filter was removed', restore: () => renew('rebuild'), is_total: true }];
  const targets = await host.redirectTargets();
  const has_port = is_private || (await host.device(filter.port)) !== undefined;
  const is_redirected = tap?.master === undefined && targets.has(filter.tap) && targets.has(filter.relay);
  if (!is_redirected || !has_port || !filter.has('connected'))
    return [{ text: 'its filter was disconnected', restore: () => renew('reconnect'), is_total: true }];
  const faults: Fault[] = [];
  const bit_s = nic.rates?.out_bit_s;
  if (bit_s !== undefined && !(await host.isLimitedTo(filter.relay, bit_s)))
    faults.push({ text: 'its rate limit was changed', restore: () => filter.limit(nic.rates) });
  for (const name of [filter.relay, filter.tap])
    if (!isUp(await host.device(name)))
      faults.push({ text: `${name} was down`, restore: () => run('ip', 'link', 'set', 'dev', name, 'up') });
  return faults;
}

/** The faults inside the namespaces. Finding them costs a few programs for each NIC. */
export async function innerFaults({
  filter,
  nic,
  host,
  site,
  is_private,
  renew,
}: FilterScene): Promise<readonly FilterFault[]> {
  const rebuild = [{ text: 'its filter was damaged', restore: () => renew('rebuild'), is_total: true }];
  if (!(await filter.namespace.exists())) return rebuild;
  const inside = new Listing(filter.namespace);
  const { guest, outside, service } = filter_ports;
  const is_served = filter.has('served');
  const bridge = (await inside.device(guest))?.master;
  if (bridge === undefined || !isUp(await inside.device(bridge))) return rebuild;
  for (const name of [guest, outside, ...(is_served ? [service] : [])]) {
    const port = await inside.device(name);
    if (!isUp(port) || port?.master !== bridge) return rebuild;
  }
  if (site !== null && (is_private || is_served)) {
    const network = await host.once(site.path, async () => new Listing(site));
    const far_end = (await site.exists())
      ? await network.device(is_private ? filter.port : filter.service_end)
      : undefined;
    if (!hasCarrier(far_end) || far_end?.master !== lan_bridge)
      return [
        {
          text: "it was not connected to its network's services",
          restore: () => renew('reconnect'),
          is_total: true,
        },
      ];
  }
  const faults: Fault[] = [];
  if (!(await filter.hasItsRules()))
    faults.push({ text: 'the rules of its filter were removed or changed', restore: () => renew('reload') });
  const bit_s = nic.rates?.in_bit_s;
  if (bit_s !== undefined && !(await inside.isLimitedTo(guest, bit_s)))
    faults.push({ text: 'its rate limit was changed', restore: () => filter.limit(nic.rates) });
  return faults;
}
