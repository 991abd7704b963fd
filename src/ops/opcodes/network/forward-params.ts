/** Reads changes of a network's port forwards, such as `tcp:8080:web1:80`. */

import type { StateView } from '../../../config/api.ts';
import type { Network } from '../../../config/model.ts';
import { addressValue } from '../../../config/networks/addresses.ts';
import { type Forward, forwardKey, forwardText } from '../../../config/networks/forwards.ts';
import { addressesOf } from '../../../config/networks/pool.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { findNamedInstance } from '../../engine/full-names.ts';
import { listOf, nullable, type Parsed, shorten, text, wrongInput } from '../../params.ts';

const list = nullable(listOf(text, 256));
export const forward_params = { skein_forwards: list, skein_add_forwards: list, skein_remove_forwards: list };

export interface ForwardChange {
  /** If true, all existing forwards are removed first. */
  readonly replaces: boolean;
  /** The forwards to remove, each as `PROTOCOL:PORT` or as a complete forward. */
  readonly remove: readonly string[];
  /** The forwards to add. An `address` may still be an instance name, which is resolved later. */
  readonly add: readonly Forward[];
}

function readForward(typed: string): Forward {
  const [, protocol, from, address, to] = /^(tcp|udp):(\d+):([\w.-]+):(\d+)$/.exec(typed.toLowerCase()) ?? [];
  const [port, target_port] = [Number(from), Number(to)];
  if (address === undefined || [port, target_port].some((each) => each < 1 || each > 65_535))
    throw wrongInput(
      `invalid port forward ${shorten(typed)}: expected tcp or udp, a port, an IPv4 address or an instance, and its port, such as tcp:8080:web1:80`,
      invalidParameter('forward.address'),
    );
  return { protocol: protocol as Forward['protocol'], port, address, target_port };
}

/** Returns null if no change is asked for. */
export function readForwards(given: Parsed<typeof forward_params>): ForwardChange | null {
  const replaces = given.skein_forwards !== null;
  const add = [...(given.skein_forwards ?? []), ...(given.skein_add_forwards ?? [])].map(readForward);
  const remove = (given.skein_remove_forwards ?? []).map((typed) => typed.toLowerCase());
  return replaces || add.length + remove.length > 0 ? { replaces, remove, add } : null;
}

function targetAddress(state: StateView, network: Network, target: string): string {
  if (addressValue(target) !== null) return target;
  const instance = findNamedInstance(state, target);
  if (!instance)
    throw wrongInput(
      `${shorten(target)} is neither an IPv4 address nor an instance`,
      invalidParameter('forward.address'),
    );
  const nics = instance.nics.filter((nic) => nic.network === network.uuid);
  const address = nics.flatMap(addressesOf).find((ip) => !ip.includes(':'));
  if (address === undefined)
    throw wrongInput(
      `instance ${instance.name} has no IPv4 address in network ${network.name}`,
      invalidParameter('forward.address'),
    );
  return address;
}

/** Returns the `forwards` of the command `network-set`. */
export function planForwards(
  state: StateView,
  network: Network,
  change: ForwardChange,
): Omit<ForwardChange, 'replaces'> {
  const { forwards = [] } = network;
  const removed = change.remove.map((typed) => {
    const found = forwards.find((each) => typed === forwardKey(each) || typed === forwardText(each));
    if (found) return found;
    throw wrongInput(
      `network ${network.name} has no port forward ${shorten(typed)}; expected a protocol and a port, such as tcp:8080, from skein network info ${network.name}`,
    );
  });
  return {
    remove: (change.replaces ? forwards : removed).map(forwardKey),
    add: change.add.map((each) => ({ ...each, address: targetAddress(state, network, each.address) })),
  };
}
