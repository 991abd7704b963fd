/**
 * The secondary node's side of a mirrored disk. To "follow" is to accept the primary node's writes into the
 * local replica. This node follows on request, if its own applied state agrees on the instance's owner and on
 * the disk's epoch, a counter that rises when a replica goes out of sync. It always refuses while a guest of
 * the instance is left here from an earlier ownership, because that guest has the replica open.
 */

import { judge, type Permit, permitWithoutProof, witnessesOf } from '../../../config/copies/rule.ts';
import { lossOfSecondary } from '../../../config/copies/secondary.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { FollowAsk, SyncAsk } from '../../base/peer-calls.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { activateDisk } from '../guests/disk-activation.ts';
import { type MirroredDisk, mirroredDisks, mirrorSpec } from './disks.ts';
import { type CheckDeps, checkReplica } from './generations/check.ts';
import { awaitLeftWrites, hasGuest } from './guest-here.ts';

export const follow_method = 'mirror.follow';

const ready_timeout_ms = 2_000;
const poll_ms = 20;

export interface FollowDeps extends CheckDeps {
  readonly mesh: Pick<Mesh, 'handle'>;
  /**
   * Returns false while this node's data directory may have been restored from an old copy. Its state, and
   * its record of the epochs that may no longer write, would then be outdated and would admit a former
   * primary.
   */
  isVerified(): boolean;
}

/** A replica on this node, with the permit to overwrite it. */
export type Followed = MirroredDisk & { readonly permit: Permit };

/**
 * The checks that must pass before another host may write to a replica on this node. `from` is that host's
 * Raft member ID.
 */
export interface Follower {
  followed(from: number, ask: SyncAsk): Followed;
  ready(from: number, ask: SyncAsk): Promise<Followed>;
}

/**
 * Answers {@link follow_method} with the address and identity of this host's disk gate, the process that
 * receives the writes.
 */
export function serveFollow(deps: FollowDeps): Follower {
  const { env, state, drivers, mesh, node_uuid } = deps;
  const guestHere = (uuid: string): Promise<boolean> => hasGuest({ state, drivers }, uuid);

  /**
   * @throws unless the applied state has `from` as the disk's primary and this node as its secondary, in that
   * epoch.
   */
  function followed(from: number, { disk: uuid, epoch }: SyncAsk): Followed {
    const instance = state.get('instances', state.get('disks', uuid)?.instance ?? '');
    const mirrored = instance && mirroredDisks(state, instance).find(({ disk }) => disk.uuid === uuid);
    if (!mirrored) throw new Error(`disk ${uuid} is unknown on this node or is not mirrored`);
    const { mirror } = mirrored;
    const { name, owner } = mirrored.instance;
    if (state.get('nodes', owner.node)?.member !== from)
      throw new Error(`member ${from} is not the primary node of ${name}`);
    if (owner.node === node_uuid || !mirror.nodes.includes(node_uuid))
      throw new Error(`disk ${uuid} of ${name} has no replica on this node`);
    if (mirror.epoch !== epoch)
      throw new Error(`disk ${uuid} of ${name} is in epoch ${mirror.epoch} here, not in ${epoch}`);
    if (mirror.in_sync.includes(node_uuid))
      return { ...mirrored, permit: permitWithoutProof('asked', 'the blocks that the guest overwrites') };
    // The request is the answer of the primary's host, which has checked its replicas before it copies them.
    const loss = lossOfSecondary(state, mirrored.instance, 'resync');
    const verdict = judge(
      loss,
      witnessesOf(loss).map((copy) => ({ ...copy, owner_epoch: owner.epoch, problem: null })),
    );
    if (verdict.kind === 'refusal') throw new Error(verdict.message);
    return { ...mirrored, permit: verdict };
  }

  /**
   * Waits briefly until this node can follow. After a migration away from here, this node may apply the
   * change of owner later than the new primary does, and must first end its old guest process.
   */
  async function ready(from: number, ask: SyncAsk): Promise<Followed> {
    for (let waited_ms = 0; ; waited_ms += poll_ms) {
      const last = waited_ms >= ready_timeout_ms;
      if (!deps.isVerified()) {
        if (last) throw new Error('this node has not caught up with the cluster since it started');
      } else if (last || (state.get('disks', ask.disk)?.mirror?.epoch ?? 0) >= ask.epoch) {
        const { instance } = followed(from, ask);
        if (!(await guestHere(instance.uuid))) return followed(from, ask);
        if (last) throw new Error(`a guest of ${instance.name} is still on this host`);
      }
      await sleep(env, poll_ms);
    }
  }

  /**
   * Like `ready`, but also checks the replica's generation, a number stored with it that reveals a restored
   * older copy. The primary skips the data that it has sent before, so this must still be the replica that
   * received that data.
   */
  async function readyAndCurrent(
    from: number,
    ask: SyncAsk & Pick<FollowAsk, 'generation'>,
  ): Promise<Followed> {
    const problem = await checkReplica(deps, await ready(from, ask), ask.generation);
    if (problem !== null) throw new Error(problem);
    const one = followed(from, ask);
    if (!one.mirror.in_sync.includes(node_uuid)) await awaitLeftWrites(deps, one);
    return followed(from, ask);
  }

  mesh.handle(follow_method, async (from, ask) => {
    const mirrored = await readyAndCurrent(from, ask);
    const { instance, spec } = mirrored;
    const storage = storageOf(drivers, mirrored.disk.dev_type);
    const { exists, path, size } = await storage.info(spec);
    if (!exists) throw new Error(`the replica of disk ${spec.index} of ${instance.name} is missing: ${path}`);
    const active = await activateDisk({ drivers }, { template: mirrored.disk.dev_type, spec });
    if (size < spec.size) await storage.grow(spec);
    const copy = { failed: ask.failed === true, behind: !mirrored.mirror.in_sync.includes(node_uuid) };
    const { permit } = followed(from, ask);
    await drivers.mirror.follow(mirrorSpec(state, mirrored, active), ask.fingerprint, copy, permit);
    const node = state.get('nodes', node_uuid);
    return { ...(await drivers.mirror.identity()), host: node?.secondary_ip || node?.primary_ip || '' };
  });
  return { followed, ready: readyAndCurrent };
}
