/**
 * Decides whether a BMC is that of its node, by what the BMC and the hosts' firmware say of their machines.
 * The BMC of a wrong host could report "off" while the node's guests still run. This file does no I/O.
 */
import type { Node } from '../../../config/model.ts';
import { parseMachineId } from '../../../drivers/host/machine-id.ts';

export interface BmcIdentity {
  readonly uuid: string;
  readonly serials: readonly string[];
}

export type IdentityVerdict =
  | { readonly type: 'confirmed' }
  /** There is nothing to compare, or the administrator has accepted a difference. */
  | { readonly type: 'unconfirmed' }
  | { readonly type: 'other-node'; readonly name: string; readonly reported: string }
  /** The BMC describes a machine outside the cluster, or its firmware disagrees with that of its host. */
  | { readonly type: 'differs'; readonly reported: string; readonly expected: string };

type Host = Pick<Node, 'uuid' | 'name' | 'machine' | 'serials'>;

const reversed = (hex: string): string => hex.match(/../g)!.reverse().join('');
const dashed = (hex: string): string => hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
const swapped = (hex: string): string =>
  reversed(hex.slice(0, 8)) + reversed(hex.slice(8, 12)) + reversed(hex.slice(12, 16)) + hex.slice(16);

/**
 * Returns a UUID in every byte order, or nothing if it is a placeholder. RFC 4122, SMBIOS and IPMI each
 * define their own order, and BMCs use any of them.
 */
function spellings(uuid: string): readonly string[] {
  const hex = uuid.toLowerCase().replace(/[-{}\s]/g, '');
  if (!/^[0-9a-f]{32}$/.test(hex)) return [];
  const all = [hex, swapped(hex), reversed(hex), swapped(reversed(hex))].map(dashed);
  return all.every((one) => parseMachineId(one) !== '') ? all : [];
}

/**
 * Some firmware joins several serial numbers with dots or slashes. Words such as "Default string" and
 * sequences such as 0123456789 are placeholders.
 */
function serialWords(serials: readonly string[]): readonly string[] {
  return serials
    .flatMap((serial) => serial.toLowerCase().split(/[./\s]+/))
    .filter((word) => word.length >= 5 && /\d/.test(word) && new Set(word).size > 2)
    .filter((word) => !/^0?123456/.test(word));
}

/** A board with a device tree has a serial number as its machine ID. */
function marksOf({ machine, serials = [] }: Host): {
  readonly uuids: readonly string[];
  readonly serials: readonly string[];
} {
  const id = machine?.id ?? '';
  return /^[0-9a-f-]{36}$/.test(id)
    ? { uuids: [id], serials: serialWords(serials) }
    : { uuids: [], serials: serialWords([id, ...serials]) };
}

/**
 * The hosts in one chassis may share the serial number of the product, so it takes that of the board too to
 * outweigh a UUID that differs.
 */
function hasAllSerials(node: Host, { serials }: BmcIdentity): boolean {
  const own = marksOf(node).serials;
  const reported = [...new Set(serials)]
    .map((serial) => serialWords([serial]))
    .filter((words) => words.length > 0);
  return reported.length > 1 && reported.every((words) => words.some((word) => own.includes(word)));
}

/** What the administrator accepts with `--accept-identity`. */
export const identityText = ({ uuid, serials }: BmcIdentity): string =>
  spellings(uuid)[0] ?? serialWords(serials).join(' ').slice(0, 255);

/**
 * Returns whether the serial numbers of the BMC could add to the verdict on its UUID. They are slow to read.
 */
export const needsSerials = (node: Host, { type }: IdentityVerdict): boolean =>
  (type === 'unconfirmed' || type === 'differs') && marksOf(node).serials.length > 0;

/** @param accepted The {@link identityText} that the administrator has accepted for this BMC. */
export function judgeIdentity(
  nodes: readonly Host[],
  node: Host,
  identity: BmcIdentity,
  accepted: string | undefined,
): IdentityVerdict {
  const reported = { uuids: spellings(identity.uuid), serials: serialWords(identity.serials) };
  const hosts = nodes.map((host) => ({ host, marks: marksOf(host) }));
  const unlessAccepted = (verdict: IdentityVerdict): IdentityVerdict =>
    accepted === identityText(identity) ? { type: 'unconfirmed' } : verdict;
  let difference: IdentityVerdict | null = null;
  for (const kind of ['uuids', 'serials'] as const) {
    const ownersOf = (mark: string) => hosts.filter(({ marks }) => marks[kind].includes(mark));
    // A value that several hosts have is a manufacturer's placeholder, or belongs to a shared chassis.
    const isTelling = (mark: string): boolean => ownersOf(mark).length < 2;
    const owners = reported[kind].filter(isTelling).flatMap(ownersOf);
    if (owners.some(({ host }) => host.uuid === node.uuid))
      return difference === null || hasAllSerials(node, identity)
        ? { type: 'confirmed' }
        : unlessAccepted(difference);
    const [said] = reported[kind].every(isTelling) ? reported[kind] : [];
    if (owners[0]) return { type: 'other-node', name: owners[0].host.name, reported: identityText(identity) };
    const expected = marksOf(node)[kind].find(isTelling);
    if (said !== undefined && expected !== undefined)
      difference ??= { type: 'differs', reported: said, expected };
  }
  return difference === null ? { type: 'unconfirmed' } : unlessAccepted(difference);
}

/** Returns why the BMC must not be used, and the remedy, or null if it may be used. */
export function wrongBmc(
  node_name: string,
  verdict: IdentityVerdict,
): { readonly text: string; readonly remedy: string } | null {
  const set_again = `set the right address with skein node bmc set ${node_name}`;
  if (verdict.type === 'other-node')
    return {
      text: `it belongs to the host of node ${verdict.name}, and not to ${node_name}`,
      remedy: set_again,
    };
  if (verdict.type !== 'differs') return null;
  return {
    text: `it reports the machine ${verdict.reported}, but the host of ${node_name} is ${verdict.expected}`,
    remedy: `${set_again}; if you are sure that it is the BMC of this host, add --accept-identity`,
  };
}
