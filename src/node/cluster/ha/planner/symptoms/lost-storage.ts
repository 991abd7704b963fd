/**
 * The symptoms of guests on a host that has lost shared storage which other hosts can use
 * (docs/internals/hung-storage.md).
 */
import { levelHas } from '../../../../../config/levels.ts';
import type { Node } from '../../../../../config/model.ts';
import {
  ceph_key,
  hungShares,
  keepsWorking,
  lastingFailure,
  sharedKeys,
  whyNoBetter,
} from '../../../../../ops/opcodes/disk/shared-storage.ts';
import { diskHang } from '../../../../../ops/opcodes/disk/stalled-storage.ts';
import type { LiveNode } from '../../../../../ops/types.ts';
import { isHealthy } from '../../evidence.ts';
import type { HaWorld } from '../../world.ts';
import { whyDisarmed } from '../hindrances.ts';
import { type Hindrance, migrate, restartElsewhere, type Subject, type Symptom } from '../symptom.ts';

const skein_cause = 'storage-lost';

const mayAct = ({ world, is_observed }: Subject): boolean =>
  is_observed && levelHas(world.cluster.feature_level, 'leaving a host that has lost its storage');

function isTrueElsewhere(
  world: HaWorld,
  owner: Node,
  test: (report: LiveNode | undefined) => boolean,
): boolean {
  return world.nodes.some(
    (node) =>
      node.uuid !== owner.uuid &&
      node.group === owner.group &&
      isHealthy(world, node) &&
      test(world.live.get(node.uuid)),
  );
}

function whyWaitForCeph({ world, owner, report }: Subject, is_killed: boolean): Hindrance | null {
  if (!isTrueElsewhere(world, owner, (other) => whyNoBetter(other, [ceph_key]) === null))
    return { cause: 'no-target', text: 'no other node has reached all of Ceph throughout the last minute' };
  if (is_killed || lastingFailure(report, ceph_key)) return null;
  return { cause: 'unknown', text: `${owner.name} has not been without Ceph for a whole minute` };
}

/** It cannot migrate, because QEMU would first wait for its requests. */
export function hangsOnCeph(subject: Subject): Symptom | null {
  const { world, instance, owner, report } = subject;
  const hang = mayAct(subject) ? diskHang(instance, report) : undefined;
  if (hang === undefined || hang === 'failing' || !sharedKeys(world.state, instance).includes(ceph_key))
    return null;
  const text = `its requests to Ceph hang on ${owner.name}`;
  // Administrators disarm HA for work on the network.
  const hindrance = whyDisarmed(subject) ?? whyWaitForCeph(subject, hang === 'killed');
  const reason = `${text}, which has lost its path to Ceph`;
  return {
    cause: 'ceph-lost',
    text,
    harm: 'stalled',
    remedies: [{ ...restartElsewhere({ skein_cause }), reason, hindrance }],
    retry: { first_ms: 10_000, last_ms: 120_000 },
  };
}

/**
 * Its Ceph client is blocklisted, for example, or its share's mount is dead. It cannot migrate, because QEMU
 * would first have to flush the disk.
 */
export function failsToWrite(subject: Subject): Symptom | null {
  const { world, instance, owner, report } = subject;
  if (!mayAct(subject) || diskHang(instance, report) !== 'failing') return null;
  const keys = sharedKeys(world.state, instance);
  if (keys.length === 0) return null;
  const hindrance: Hindrance | null = isTrueElsewhere(world, owner, (other) => !whyNoBetter(other, keys))
    ? whyDisarmed(subject)
    : { cause: 'no-target', text: 'no other node has reached its storage throughout the last minute' };
  return {
    cause: 'failing-writes',
    text: `all its writes to a shared disk fail on ${owner.name}`,
    harm: 'stalled',
    remedies: [{ ...restartElsewhere({ skein_cause, shutdown_timeout: 15 }), after_ms: 45_000, hindrance }],
    retry: { first_ms: 10_000, last_ms: 120_000 },
    relapse: { first_ms: 600_000, last_ms: 3_600_000 },
  };
}

/** Returns the shares that keep hanging on the node, although they work on another one. */
export function sharesLost(world: HaWorld, node: Node): readonly string[] {
  return hungShares(world.live.get(node.uuid)).filter((share) =>
    isTrueElsewhere(world, node, (other) => keepsWorking(other, share)),
  );
}

/** The guests on a hung share can leave only when their host is switched off, so the others go first. */
export function besideHungShare(subject: Subject): Symptom | null {
  const { world, instance, owner, report } = subject;
  // A planned shutdown moves the guests itself.
  if (!mayAct(subject) || subject.is_reported_down || owner.returns !== undefined) return null;
  const lost = sharesLost(world, owner);
  if (lost.length === 0 || diskHang(instance, report) !== undefined) return null;
  // A migration would make an idle guest hang, because it flushes the disks.
  if (sharedKeys(world.state, instance).some((key) => report?.shared_storage?.[key]?.problem)) return null;
  const is_in_use = world.state
    .find('instances', `owner ${owner.uuid}`)
    .some(
      (one) => one.admin_state === 'up' && sharedKeys(world.state, one).some((key) => lost.includes(key)),
    );
  if (!is_in_use) return null;
  return {
    cause: 'hung-share',
    text: `the share ${lost[0]} hangs on ${owner.name}, which may have to be switched off`,
    harm: 'at-risk',
    remedies: [{ ...migrate({ skein_cause }), is_serial: true, hindrance: whyDisarmed(subject) }],
    retry: { first_ms: 60_000, last_ms: 3_600_000 },
    relapse: { first_ms: 60_000, last_ms: 3_600_000 },
  };
}
