/** Removes what burn-ins (tests of the cluster with temporary guests) have created, and nothing else. */

import type { StateView } from '../../../config/api.ts';
import { runOfName } from '../../../config/burnin/names.ts';
import type { Instance, OpInput } from '../../../config/model.ts';
import { awaitChild, runChild, submitChildren } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { troubleOf } from '../../maintenance/trouble.ts';
import { OpError } from '../../types.ts';

export interface Selection {
  /** The UUID of the burn-in run, or null to select all runs. */
  readonly run: string | null;
  /** If true, the test instances and their network are not removed. */
  readonly keep_instances: boolean;
}

const removals_at_a_time = 8;
const rounds = 3;
const return_timeout_ms = 24 * 3_600_000;
const why = 'the burn-in has ended';

function objectsOf(state: StateView, { run, keep_instances }: Selection) {
  const isSelected = (owner: string | null = null): boolean => owner !== null && (run ?? owner) === owner;
  const hasOwnName = ({ name }: { readonly name: string }): boolean => isSelected(runOfName(name));
  return {
    instance: keep_instances ? [] : state.list('instances').filter(({ burnin }) => isSelected(burnin)),
    network: keep_instances ? [] : state.list('networks').filter(hasOwnName),
    image: state.list('images').filter(hasOwnName),
    'backup target': state.list('backup_targets').filter(hasOwnName),
  };
}

/** Describes each selected object, as in `instance NAME`. */
export const leftoversOf = (state: StateView, selection: Selection): readonly string[] =>
  Object.entries(objectsOf(state, selection)).flatMap(([kind, objects]) =>
    objects.map(({ name }) => `${kind} ${name}`),
  );

const isGone = (state: StateView, node: string): boolean => state.get('nodes', node)?.offline ?? true;

function removalOf(state: StateView, { uuid, name, owner, disks }: Instance): readonly OpInput[] {
  // A burn-in creates at most one disk for a guest, so another disk may have somebody's data.
  if (disks.length > 1) return [];
  const nodes = [owner.node, ...disks.flatMap((disk) => state.get('disks', disk)?.mirror?.nodes ?? [])];
  const ignore_failures = nodes.some((node) => isGone(state, node));
  return [
    {
      OP_ID: 'OP_INSTANCE_REMOVE',
      instance_name: name,
      instance_uuid: uuid,
      shutdown_timeout: 0,
      ignore_failures,
    },
  ];
}

async function runAll(ctx: RunContext, step: string, choose: () => readonly OpInput[]): Promise<void> {
  const ops = await ctx.learn(step, choose);
  if (ops.length === 0) return;
  const jobs = await submitChildren(ctx, step, ops, why, removals_at_a_time);
  for (const [at, job] of jobs.entries()) {
    const { problem } = await awaitChild(ctx, `${step}-${at}`, job);
    if (problem !== null) await ctx.log(`job ${job} failed: ${problem}`);
  }
}

/**
 * Removes the backup targets. Each directory is deleted before its target, because only the target records
 * which node has the directory.
 */
async function removeTargets(ctx: RunContext, step: string, selection: Selection): Promise<void> {
  const targets = await ctx.learn(step, () =>
    objectsOf(ctx.state, selection)['backup target'].map(({ name, node }) => ({
      name,
      node: node === null || isGone(ctx.state, node) ? null : node,
    })),
  );
  for (const [at, { name, node }] of targets.entries()) {
    const args = { run: runOfName(name)!, remove: true };
    const is_lost =
      node !== null &&
      (await ctx.step(`${step}-files-${at}`, node, 'burnin.directory', args, { tolerate_lost: true })) ===
        null;
    if (!is_lost)
      await runChild(ctx, `${step}-${at}`, { OP_ID: 'OP_BACKUP_TARGET_REMOVE', target: name }, why);
  }
}

async function removeOnce(ctx: RunContext, round: number, selection: Selection): Promise<void> {
  const { state } = ctx;
  await runAll(ctx, `guests-${round}`, () =>
    objectsOf(state, selection).instance.flatMap((instance) => removalOf(state, instance)),
  );
  await runAll(ctx, `others-${round}`, () => {
    const { network, image } = objectsOf(state, selection);
    // Images are removed only when all nodes are up, or in the last round, because a node that is down would
    // keep its copy.
    const images = troubleOf(state, ctx.ports.live) === null || round === rounds ? image : [];
    return [
      ...network.map(({ uuid }) => ({ OP_ID: 'OP_NETWORK_REMOVE', network_name: uuid })),
      ...images.map(({ name }) => ({ OP_ID: 'OP_IMAGE_REMOVE', image_name: name })),
    ];
  });
  await removeTargets(ctx, `targets-${round}`, selection);
}

/**
 * Removes the selected objects. If a node is down, the remaining objects are removed when it returns or is
 * marked offline.
 * @throws OpError if some objects cannot be removed.
 */
export async function cleanUp(ctx: RunContext, selection: Selection): Promise<void> {
  const troubleNow = (): string | null => troubleOf(ctx.state, ctx.ports.live);
  for (let round = 1; ; round++) {
    await removeOnce(ctx, round, selection);
    const { left, trouble } = await ctx.learn(`left-${round}`, () => ({
      left: leftoversOf(ctx.state, selection).slice(0, 20),
      trouble: troubleNow(),
    }));
    if (left.length === 0) return;
    if (round === rounds)
      throw new OpError(
        'OpExecError',
        `could not remove ${left.join(', ')}; remove them by hand, or try skein cluster burnin --clean-up`,
        'environment_error',
      );
    if (trouble !== null)
      await ctx.log(
        `${trouble}; the clean-up continues when every node is reachable or marked offline`,
        'warning',
      );
    await ctx.learn(`healthy-${round}`, () =>
      ctx.until(() => troubleNow() === null, return_timeout_ms, 'all nodes to be reachable'),
    );
  }
}
