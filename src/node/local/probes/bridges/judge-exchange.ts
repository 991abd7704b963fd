/** Judges a bridge together with its VLANs, by the results of one exchange. This file does no I/O. */
import { splitChecked } from '../../../../config/networks/bridge-checks.ts';
import type { Exchange } from './exchange.ts';
import { judgeBridge, type Verdict } from './verdicts.ts';

export interface Background {
  /** The Linux bridges on which a guest has no VLAN. */
  readonly untagged: ReadonlySet<string>;
  /** The bridges that have reached another host at some time. */
  readonly worked: { has(name: string): boolean };
}

const judgeAlone = ({ bridges, own, peers }: Exchange, name: string): Verdict =>
  judgeBridge(name, bridges[name], own.get(name), peers.get(name) ?? []);

/** Returns the names of the bridge's VLANs that reach another host. */
export const workingVlans = (exchange: Exchange, bridge: string): readonly string[] =>
  [...exchange.own.keys()].filter(
    (name) =>
      name !== bridge && splitChecked(name).link === bridge && judgeAlone(exchange, name).state === 'works',
  );

export function judgeExchange(exchange: Exchange, name: string, { untagged, worked }: Background): Verdict {
  const verdict = judgeAlone(exchange, name);
  const has_only_vlans =
    splitChecked(name).vlan === null && exchange.bridges[name]?.filters_vlans && !untagged.has(name);
  const loses_frames = verdict.state === 'all-apart' || (verdict.state === 'apart' && !verdict.is_link);
  if (!has_only_vlans || !loses_frames) return verdict;
  // Many trunk ports drop untagged frames. Their loss matters only if they used to pass, and no VLAN does.
  const is_harmless = !worked.has(name) || workingVlans(exchange, name).length > 0;
  if (!is_harmless && verdict.state === 'apart') return verdict;
  return {
    state: 'unknown',
    reason: 'its untagged frames do not pass, but no guest needs them',
    is_harmless,
  };
}

/** Whether the result leaves no suspicion that an exchange with more peers should clear up. */
export function isQuiet(exchange: Exchange, name: string, background: Background): boolean {
  const verdict = judgeExchange(exchange, name, background);
  if (verdict.state === 'works' || (verdict.state === 'unknown' && verdict.is_harmless)) return true;
  return !background.worked.has(name) && !exchange.bridges[name]?.uplinks.length;
}
