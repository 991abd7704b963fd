/**
 * Oracle O2 for mirrored disks: no acknowledged write is lost. Each acknowledgement is checked against the
 * committed configuration: the acknowledging host has a replica that is in sync, and every replica that is in
 * sync has the write. Each start of a guest is checked too: its replica has all acknowledged writes.
 */

import { isSwitched } from '../../../src/config/disks/switched.ts';
import { diskSerial } from '../../../src/config/hypervisors/disk-serial.ts';
import type { DiskMirror } from '../../../src/config/model.ts';
import type { Member } from '../../../src/node/base/member-types.ts';

export interface MirrorOracleDeps {
  members(): readonly { readonly host: { readonly name: string }; readonly member: Member }[];
  /**
   * Returns the content of a host's replica. Simulated guests write increasing numbers, so this is the last
   * number written.
   */
  copyOf(host: string, disk: string): number | undefined;
  /** Judges the guests that a failover has left behind on hung storage. */
  checkStuckGuests?(state: Member['state']): void;
  fail(what: string): void;
}

interface Committed {
  readonly mirror: DiskMirror;
  readonly stage: number;
  /** The hosts whose replicas are in sync. */
  readonly names: readonly string[];
  /** All hosts that have a replica. */
  readonly nodes: readonly string[];
}

export class MirrorOracle {
  readonly #deps: MirrorOracleDeps;
  readonly #acknowledged = new Map<string, number>();
  readonly #known = new Map<string, Committed>();
  /** The disks that a copy in another pool has replaced. */
  readonly #moved = new Set<string>();

  constructor(deps: MirrorOracleDeps) {
    this.#deps = deps;
  }

  /**
   * Records a host's cluster state as soon as it has applied a Raft entry, because an agent may act on the
   * entry and die before any other has applied it.
   */
  applied(member: Member): void {
    this.#deps.checkStuckGuests?.(member.state);
    for (const { uuid, mirror } of member.state.list('disks')) if (mirror) this.#learn(member, uuid, mirror);
  }

  #learn({ state }: Member, disk: string, mirror: DiskMirror): void {
    const best = this.#known.get(disk)?.mirror;
    const owner = state.get('instances', state.get('disks', disk)!.instance)?.owner.node ?? '';
    // Orders the states within one mirror epoch (replication session): first the secondary joins the in-sync
    // set, and after that a switch to the secondary's replica may take the primary out.
    const stage = isSwitched(mirror, owner) ? 3 : mirror.in_sync.length;
    const newer =
      best === undefined ||
      mirror.epoch > best.epoch ||
      (mirror.epoch === best.epoch && stage > this.#known.get(disk)!.stage);
    if (!newer) return;
    if (best === undefined && mirror.in_sync.length > 1) this.#followMove(disk);
    const nameOf = (uuid: string) => state.get('nodes', uuid)?.name ?? uuid;
    this.#known.set(disk, {
      mirror,
      stage,
      names: mirror.in_sync.map(nameOf),
      nodes: mirror.nodes.map(nameOf),
    });
  }

  /** A copy has the serial number of its original, and must have the writes that were acknowledged there. */
  #followMove(copy: string): void {
    const original = [...this.#known.keys()].findLast((disk) => diskSerial(disk) === diskSerial(copy));
    if (original === undefined) return;
    this.#moved.add(original);
    this.#acknowledged.set(copy, this.#acknowledged.get(original) ?? 0);
  }

  /**
   * Returns the most recent mirror state of the disk that any member has applied, even if that member is gone
   * by now. Returns null if no running member has the disk.
   */
  committed(disk: string): Committed | null {
    let exists = false;
    for (const { member } of this.#deps.members()) {
      const mirror = member.state.get('disks', disk)?.mirror;
      if (mirror === undefined) continue;
      exists = true;
      this.#learn(member, disk, mirror);
    }
    return exists ? this.#known.get(disk)! : null;
  }

  acknowledged(host: string, disk: string, written: number): void {
    this.#acknowledged.set(disk, Math.max(written, this.#acknowledged.get(disk) ?? 0));
    const committed = this.committed(disk);
    // The disk has been removed with its instance, or has moved.
    if (committed === null || this.#moved.has(disk)) return;
    const { mirror, names } = committed;
    if (!names.includes(host)) {
      this.#deps.fail(
        `O2: ${host} acknowledges ${written} of ${disk}, of which ${names} count in epoch ${mirror.epoch}`,
      );
      return;
    }
    for (const name of names) {
      const copy = this.#deps.copyOf(name, disk) ?? 0;
      if (copy < written)
        this.#deps.fail(
          `O2: ${host} acknowledges ${written} of ${disk}, and ${name}, which counts, has ${copy}`,
        );
    }
  }

  givenUp(disk: string): void {
    this.#acknowledged.delete(disk);
  }

  copyStarts(host: string, disk: string, content: number): void {
    const acknowledged = this.#acknowledged.get(disk) ?? 0;
    if (content < acknowledged)
      this.#deps.fail(
        `O2: a guest starts on ${host} with ${content} of ${disk}, ${acknowledged} was acknowledged`,
      );
  }

  /** Checks that all replicas are equal when a guest is about to start without a resync. */
  takenForSame(host: string, disk: string): void {
    const names = this.committed(disk)?.nodes ?? [];
    const copies = names.map((name) => this.#deps.copyOf(name, disk) ?? 0);
    if (new Set(copies).size > 1)
      this.#deps.fail(
        `O2: ${host} takes the copies of ${disk} on ${names} for the same, which have ${copies}`,
      );
  }

  /**
   * Checks, after the faults have ended, that every replica that is in sync has all acknowledged writes.
   * Returns the violation, or null.
   */
  lacking(disk: string): string | null {
    const acknowledged = this.#acknowledged.get(disk) ?? 0;
    for (const name of this.committed(disk)?.names ?? []) {
      const copy = this.#deps.copyOf(name, disk) ?? 0;
      if (copy < acknowledged) return `O2: ${name} has ${copy} of ${disk}, ${acknowledged} was acknowledged`;
    }
    return null;
  }
}
