/** Second copies of mirrored disks that are being made: when they count. */
import { mirror_template } from '../config/apply-mirror.ts';
import { nodesInSync } from '../config/protected.ts';
import { cancelWanted } from './maintenance/hold.ts';
import type { RunContext } from './op-context.ts';

export interface Behind {
  /** After `instance web1: `. */
  readonly text: string;
  /** It runs, and should have been up to date by now. */
  readonly late: boolean;
}

const poll_ms = 1_000;
/** A copy that is made more slowly is not waited for. */
const least_mib_s = 4;
const grace_ms = 600_000;
/** A guest that has just been started is in its node's report by then. */
const most_idle_polls = 5;

/**
 * Resolves when an instance may be started from either copy (null), or with what keeps it from that: nobody waits for a
 * guest that is down, since copies are brought up to date only while it runs.
 * @param name unique within the op
 * @param isEnough nobody waits any longer from when this is true
 */
export function awaitSecondCopy(
  ctx: RunContext,
  name: string,
  uuid: string,
  isEnough: () => boolean = () => false,
): Promise<Behind | null> {
  return ctx.learn(`in-sync-${name}`, async () => {
    for (let waited_ms = 0; ; waited_ms += poll_ms) {
      const instance = ctx.state.get('instances', uuid);
      if (instance === undefined) return { text: 'it was removed', late: false };
      const disks = instance.disks.flatMap((disk) => ctx.state.get('disks', disk) ?? []);
      const in_sync = nodesInSync(disks);
      if (in_sync === null || disks.some(({ mirror }) => mirror?.nodes.length === 1))
        return { text: 'it has no second copy', late: false };
      if (in_sync.size > 1) return null;
      if (instance.admin_state !== 'up')
        return {
          text: 'it is down, and its second copy is brought up to date only while it runs',
          late: false,
        };
      if (cancelWanted(ctx))
        return { text: 'the job was canceled before its second copy was up to date', late: false };
      if (isEnough()) return { text: 'its second copy is not up to date yet', late: false };
      const size_mib = disks.reduce((sum, { size }) => sum + size, 0);
      if (waited_ms > grace_ms + (size_mib / least_mib_s) * 1_000)
        return {
          text: `its second copy is not up to date after ${Math.round(waited_ms / 60_000)} min`,
          late: true,
        };
      // The good end is seen at once; whether to give up depends on reports of nodes, which wake nobody.
      const now = () => instance.disks.flatMap((disk) => ctx.state.get('disks', disk) ?? []);
      await ctx.until(() => (nodesInSync(now())?.size ?? 0) > 1, poll_ms);
    }
  });
}

/**
 * Parameter `wait_for_sync`, at the end of an op that has done its work. The op has the instance's lock, which a repair would wait
 * for: so it gives up, with a warning, where nothing can be copied.
 */
export async function waitForSync(ctx: RunContext, uuid: string): Promise<void> {
  ctx.pointOfNoReturn();
  const mirrored = await ctx.learn(
    'mirrored',
    () => ctx.state.get('instances', uuid)?.disk_template === mirror_template,
  );
  if (!mirrored) return;
  let idle_polls = 0;
  const behind = await awaitSecondCopy(ctx, 'asked', uuid, () => {
    idle_polls = canCopy(ctx, uuid) ? 0 : idle_polls + 1;
    return idle_polls > most_idle_polls;
  });
  if (behind !== null) await ctx.log(`not waited for any longer: ${behind.text}`, 'warning');
}

function canCopy({ state, ports }: RunContext, uuid: string): boolean {
  const { owner, disks = [] } = state.get('instances', uuid) ?? {};
  const live = ports.live(owner?.node ?? '');
  const nodes = disks.flatMap((disk) => state.get('disks', disk)?.mirror?.nodes ?? []);
  return (
    live?.guests.some((guest) => guest.uuid === uuid) === true &&
    live.mirrors?.some(({ disk, problem }) => disks.includes(disk) && problem !== undefined) !== true &&
    nodes.every((node) => ports.evidence(node) === null)
  );
}
