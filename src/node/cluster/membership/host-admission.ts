/**
 * Decides which host may connect to the other agents as a given node. A copy of a node's disks has the node's
 * key, so the handshake cannot tell it from the original (docs/internals/fencing.md, "Reboots and copies"). A
 * refused host can send no Raft message and no call, so it gets neither a vote nor a lease.
 */
import type { StateView } from '../../../config/api.ts';
import type { Node } from '../../../config/model.ts';
import { type MachineMatch, matchMachines } from '../../../config/nodes/machine.ts';
import { ipOfMultiaddr } from '../../../config/nodes/node-addresses.ts';
import type { Machine } from '../../../config/nodes/tables.ts';
import type { Arrival, HostClaim, MeshHosts, Verdict } from '../../../mesh/mesh-types.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import type { NodeCopy } from '../../../ops/types.ts';
import type { Env } from '../../../runtime/env.ts';

export interface HostAdmissionDeps {
  readonly env: Pick<Env, 'now_ms' | 'log'>;
  readonly state: Pick<StateView, 'get' | 'list'>;
  readonly node_uuid: string;
  readonly host_name: string;
  readonly machine: Machine;
}

export interface HostAdmission extends MeshHosts {
  /**
   * Returns the refused hosts that are known to be copies, and not their node after a reboot. This host may
   * be among them.
   */
  copies(): readonly NodeCopy[];
  /**
   * Records that the leader has refused a lease to the node because it now runs on another machine. `copies`
   * then lists it for a while.
   */
  noteUnconfirmed(node_uuid: string): void;
  /** Whether the state records a different machine for this host's own node. */
  isOnOtherMachine(): boolean;
  /** Whether a peer has recently reported a connection to another host that has this host's key. */
  hasRival(): boolean;
}

interface Refused {
  readonly copy: NodeCopy;
  readonly first_ms: number;
  last_ms: number;
  /**
   * True if the node's earlier host still answered long after this host appeared, which proves that this host
   * is not the same one rebooted.
   */
  ran_beside_original: boolean;
  is_other_machine: boolean;
}

/**
 * If a host has really rebooted, no packet from its earlier boot arrives this long after the new boot has
 * connected.
 */
const proof_ms = 7_000;
/**
 * After the whole cluster was down, the original host has this long to connect before a host at another
 * address is accepted in its place.
 */
const cold_start_wait_ms = 10_000;
/** A refused host dials again within seconds. If it has not done so for this long, it is forgotten. */
const forget_ms = 60_000;
/**
 * Connection attempts and lease renewals repeat more often than this, so an older observation is out of date.
 */
const recent_ms = 15_000;
const max_refused = 64;

const isSame = (match: MachineMatch | null): boolean => match === 'same-boot' || match === 'same-machine';
const isConfirmedOff = ({ word, boot }: Node): boolean => word !== undefined && word.boot >= boot;

function copyOf({ uuid }: Node, { claim, address }: Arrival): NodeCopy {
  return { node: uuid, name: claim.name, ip: ipOfMultiaddr(address), machine_id: claim.machine.id };
}

export function createHostAdmission(deps: HostAdmissionDeps): HostAdmission {
  const { env, state, node_uuid, machine } = deps;
  /**
   * The host that was last admitted for each key. Below feature level 6, this is the only information about a
   * node's machine.
   */
  const admitted = new Map<string, { readonly machine: Machine; readonly copy: NodeCopy }>();
  /** The refused hosts, by their kernel's boot ID. */
  const refused = new Map<string, Refused>();
  /** When this host, as the leader, last refused a lease to an admitted host, by the UUID of its node. */
  const unconfirmed_ms = new Map<string, number>();
  let rival_seen_ms = Number.NEGATIVE_INFINITY;

  const match = (node: Node, earlier: Machine | undefined, later: Machine): MachineMatch | null =>
    earlier === undefined ? null : matchMachines(() => state.list('nodes'), node.uuid, earlier, later);

  function ownMatch(): MachineMatch | null {
    const node = state.get('nodes', node_uuid);
    return node === undefined ? null : match(node, node.machine, machine);
  }

  function own(): HostClaim {
    const node = state.get('nodes', node_uuid);
    const confirmed_boot = node !== undefined && isConfirmedOff(node) ? node.boot + 1 : 0;
    return { machine, name: deps.host_name, rightful_boot: isSame(ownMatch()) ? node!.boot : confirmed_boot };
  }

  function judge(node: Node, { peer_id, claim, address, is_dialled, connected }: Arrival): Verdict {
    const recorded = match(node, node.machine, claim.machine);
    const remembered = match(node, admitted.get(peer_id)?.machine, claim.machine);
    const earlier_refusal = refused.get(claim.machine.boot_id);
    const is_copy = recorded !== 'same-boot' && earlier_refusal?.ran_beside_original === true;
    const ip = ipOfMultiaddr(address);
    const is_at_home = is_dialled || node.addresses.some((known) => ipOfMultiaddr(known) === ip);

    if (connected !== null) {
      const beside = match(node, connected.claim.machine, claim.machine);
      if (beside === 'same-boot') return 'admit';
      if (is_copy) return 'refuse';
      // A cloned virtual machine may have the same machine identity, but it cannot use the same address as
      // the original.
      if (beside === 'same-machine' && (is_at_home || ipOfMultiaddr(connected.address) === ip))
        return 'admit';
      const is_back = recorded === 'same-boot' || (recorded === 'same-machine' && beside !== 'same-machine');
      return is_back && connected.claim.rightful_boot <= node.boot ? 'replace' : 'refuse';
    }

    // The second condition lets this host accept the node's new machine even if its own state does not have
    // that change yet.
    if (isConfirmedOff(node) || claim.rightful_boot > node.boot) return 'admit';
    if (is_copy) return 'refuse';
    if (isSame(recorded)) return 'admit';
    // Another machine is refused, unless this host is on another machine too. A cluster that has moved to new
    // hardware as a whole needs a quorum before anything can be confirmed.
    if (recorded === 'other-machine' && ownMatch() !== 'other-machine') return 'refuse';
    if (isSame(remembered) || (recorded === null && remembered === null)) return 'admit';
    if (is_at_home || isLost(node) || node.offline) return 'admit';
    const is_cold_start = ownMatch() !== null && ownMatch() !== 'same-boot';
    const waited_ms = env.now_ms() - (earlier_refusal?.first_ms ?? Number.POSITIVE_INFINITY);
    return is_cold_start && waited_ms >= cold_start_wait_ms ? 'admit' : 'refuse';
  }

  function forgetOld(): void {
    for (const [boot_id, { last_ms }] of refused)
      if (env.now_ms() - last_ms > forget_ms) refused.delete(boot_id);
    for (const [uuid, last_ms] of unconfirmed_ms)
      if (env.now_ms() - last_ms > recent_ms) unconfirmed_ms.delete(uuid);
  }

  function noteRefusal(node: Node, arrival: Arrival): void {
    const { claim, connected } = arrival;
    const now_ms = env.now_ms();
    const entry: Refused = refused.get(claim.machine.boot_id) ?? {
      copy: copyOf(node, arrival),
      first_ms: now_ms,
      last_ms: now_ms,
      ran_beside_original: false,
      is_other_machine: false,
    };
    const was_reported = entry.ran_beside_original || entry.is_other_machine;
    entry.last_ms = now_ms;
    entry.ran_beside_original ||= connected !== null && connected.heard_ms - entry.first_ms > proof_ms;
    entry.is_other_machine =
      match(node, node.machine ?? connected?.claim.machine, claim.machine) === 'other-machine';
    if (refused.size < max_refused) refused.set(claim.machine.boot_id, entry);
    if (!was_reported && (entry.ran_beside_original || entry.is_other_machine))
      env.log('warn', 'refused another machine that has the key of a node', {
        ...entry.copy,
        node: node.name,
      });
  }

  function admit(arrival: Arrival): Verdict {
    const { peer_id, claim, connected_to } = arrival;
    if (connected_to !== '' && connected_to !== machine.boot_id) rival_seen_ms = env.now_ms();
    forgetOld();
    const node = state.list('nodes').find((one) => one.peer_id === peer_id);
    if (node === undefined) return 'admit';
    const verdict = judge(node, arrival);
    if (verdict === 'refuse') {
      noteRefusal(node, arrival);
      return verdict;
    }
    admitted.set(peer_id, { machine: claim.machine, copy: copyOf(node, arrival) });
    refused.delete(claim.machine.boot_id);
    return verdict;
  }

  function copies(): readonly NodeCopy[] {
    forgetOld();
    const others = [...refused.values()]
      .filter(({ ran_beside_original, is_other_machine }) => ran_beside_original || is_other_machine)
      .map(({ copy }) => copy)
      .concat(
        [...unconfirmed_ms.keys()].flatMap(
          (uuid) => admitted.get(state.get('nodes', uuid)?.peer_id ?? '')?.copy ?? [],
        ),
      );
    if (ownMatch() !== 'other-machine') return others;
    return [{ node: node_uuid, name: deps.host_name, ip: '', machine_id: machine.id }, ...others];
  }

  return {
    own,
    admit,
    copies,
    noteUnconfirmed: (uuid) => void unconfirmed_ms.set(uuid, env.now_ms()),
    isOnOtherMachine: () => ownMatch() === 'other-machine',
    hasRival: () => env.now_ms() - rival_seen_ms < recent_ms,
  };
}
