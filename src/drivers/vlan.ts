/** Parses Ganeti's NIC parameter `vlan`. */

/** The VLANs of one port. */
export interface Vlans {
  /** The VLAN of untagged frames, or null if none is named. */
  readonly untagged: number | null;
  readonly tagged: readonly number[];
}

/** The expected format, for error messages. */
export const vlan_grammar =
  '10 or .10 (untagged), :20:30 (tagged) or .10:20:30 (both), each once, from 1 to 4094';

/**
 * Parses a `vlan` value. An empty text names no VLAN. Returns null if the text does not match
 * {@link vlan_grammar}.
 */
export function parseVlans(text: string): Vlans | null {
  if (!/^(\.?\d+)?(:\d+)*$/.test(text)) return null;
  const [first = '', ...rest] = text.replace('.', '').split(':');
  const untagged = first === '' ? null : Number(first);
  const tagged = rest.map(Number);
  const all = vlanIds({ untagged, tagged });
  return all.every((id) => id >= 1 && id <= 4094) && new Set(all).size === all.length
    ? { untagged, tagged }
    : null;
}

/** Returns the IDs of all VLANs of a port, both untagged and tagged. */
export const vlanIds = ({ untagged, tagged }: Vlans): readonly number[] =>
  untagged === null ? tagged : [untagged, ...tagged];
