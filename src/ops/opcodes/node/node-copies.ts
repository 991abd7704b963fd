/** The steps with which the removal of a node looks after the copies that only this node has. */

import { schedulesOf } from '../../../config/backups/backup-coverage.ts';
import { targetsOn } from '../../../config/backups/lost-targets.ts';
import { levelHasCommand } from '../../../config/commands.ts';
import {
  type Holding,
  type HoldingKind,
  holdingsOf,
  imagesOn,
} from '../../../config/copies/node-holdings.ts';
import { asAsked, type JobCommand } from '../../../config/copies/permitted.ts';
import { judgeRecord, type Permit, permitWithoutProof } from '../../../config/copies/rule.ts';
import type { Node } from '../../../config/model.ts';
import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { isUsable } from '../backup/target-lookup.ts';
import { clusterOf, isLost } from '../common/lookup.ts';

/** An image that another node must get first. */
export interface Handover {
  readonly name: string;
  readonly uuid: string;
  readonly to: string;
}

interface Obstacle extends Holding {
  readonly message: string;
}

const most_named = 20;

const holdings = (ctx: RunContext, node: Node, give_up: readonly HoldingKind[]): readonly Holding[] =>
  holdingsOf(ctx.state, node, give_up, ctx.ports.live(node.uuid)?.backups);

function firstOf(texts: readonly string[]): readonly string[] {
  const more = texts.length - most_named;
  return more > 0 ? [...texts.slice(0, most_named), `and ${more} more`] : texts;
}

/**
 * The rule passes on the recorded defect of a survivor as it is, which does not name the copy that is lost.
 */
function lineOf({ loss, message }: Obstacle): string {
  const parts = loss.basis.kind === 'survivors' ? loss.basis.parts : [];
  const is_defect = parts.some((part) => part.length > 0 && part.every(({ defect }) => defect !== null));
  return is_defect ? `${loss.text} is kept, because ${message}; ${loss.remedy}` : message;
}

function refuseFor(node: Node, give_up: readonly HoldingKind[], obstacles: readonly Obstacle[]): void {
  if (obstacles.length === 0) return;
  const kinds = obstacles.flatMap(({ kind }) => kind ?? []);
  const needed = kinds.length > 0 ? [...new Set([...give_up, ...kinds])] : [];
  const command = `skein node remove --give-up ${needed.join(',')} ${node.name}`;
  const lines = [
    `node ${node.name} has data that would be lost with it:`,
    ...firstOf(obstacles.map(lineOf)).map((line) => `- ${line}`),
    ...(kinds.length > 0 ? [`To remove the node and lose that data: ${command}`] : []),
  ];
  throw new OpError(
    'OpPrereqError',
    lines.join('\n'),
    'wrong_state',
    because('node-has-only-copies', { kinds: needed }),
  );
}

function planHandovers({ state }: RunContext, node: Node): readonly Handover[] {
  if (!levelHasCommand(clusterOf(state).feature_level, 'image-handed-over')) return [];
  const usable = state.list('nodes').filter((each) => each.uuid !== node.uuid && isUsable(each));
  const heir = usable.find(({ vm_capable }) => vm_capable);
  if (heir === undefined) return [];
  return imagesOn(state, node.uuid)
    .filter(({ nodes }) => !usable.some(({ uuid }) => nodes.includes(uuid)))
    .map(({ name, uuid }) => ({ name, uuid, to: heir.uuid }));
}

/**
 * Returns the images to copy. Call it inside `ctx.learn`.
 * @throws OpError if the state already shows that other data would be lost unasked.
 */
export function planCopies(
  ctx: RunContext,
  node: Node,
  give_up: readonly HoldingKind[],
): readonly Handover[] {
  // A dead node cannot hand anything over, and the refusal should name its images at once.
  const handovers = isLost(node) ? [] : planHandovers(ctx, node);
  const obstacles = holdings(ctx, node, give_up).flatMap(({ kind, loss }) => {
    const found = handovers.some(({ uuid }) => uuid === loss.copy.id) ? null : judgeRecord(loss);
    return found === null ? [] : { kind, loss, message: found.message };
  });
  refuseFor(node, give_up, obstacles);
  return handovers;
}

/** A failure is only a warning, because {@link permitRemoval} then decides. */
export async function handOverImages(
  ctx: RunContext,
  from: string,
  handovers: readonly Handover[],
): Promise<void> {
  for (const [at, { name, uuid, to }] of handovers.entries()) {
    const commit = (): JobCommand[] => [
      { type: 'image-handed-over', time: ctx.wall(), name, uuid, from, to },
    ];
    try {
      await ctx.step(`copy-image-${at}`, to, 'image.copy', { image: uuid, name }, { commit });
      await ctx.log(`copied image ${name} to node ${ctx.state.get('nodes', to)?.name}`);
    } catch (error) {
      if (!(error instanceof OpError)) throw error;
      await ctx.log(error.message, 'warning');
    }
  }
}

/**
 * Asks for a permit for each copy on the node, and warns of those that the user gives up.
 * @throws OpError that names every copy without a permit.
 */
export async function permitRemoval(
  ctx: RunContext,
  uuid: string,
  give_up: readonly HoldingKind[],
): Promise<Permit> {
  const node = ctx.state.get('nodes', uuid);
  let permit = permitWithoutProof('empty', 'a node without copies');
  if (node === undefined || ctx.upcoming() !== null) return permit;
  const all = holdings(ctx, node, give_up);
  const obstacles: Obstacle[] = [];
  for (const { kind, loss } of all)
    try {
      permit = await ctx.permit(() => loss);
    } catch (error) {
      if (!(error instanceof OpError) || error.kind !== 'OpPrereqError') throw error;
      obstacles.push({ kind, loss, message: error.message });
    }
  refuseFor(node, give_up, obstacles);
  const asked = all.flatMap(({ loss }) => (loss.basis.kind === 'asked' ? loss.text : []));
  if (asked.length > 0) await ctx.log(`giving up ${firstOf(asked).join(', ')}`, 'warning');
  if (ctx.ports.live(uuid) === undefined)
    await ctx.log(
      `node ${node.name} does not answer, so any exports that it has are lost with it`,
      'warning',
    );
  return permit;
}

/**
 * Returns the commands that forget the backups and recovery points of a removed node. A target stays while a
 * schedule or a site uses it, and raises an alert. A point that a standby's disks hold can still be promoted.
 */
export function forgetTargets(ctx: RunContext, node: string): readonly JobCommand[] {
  const { state } = ctx;
  const time = ctx.wall();
  return targetsOn(state, node).flatMap(({ name }): JobCommand[] => {
    const site = state.list('sites').find(({ target }) => target === name);
    if (site === undefined)
      return schedulesOf(state, name).length > 0
        ? []
        : [asAsked({ type: 'backup-target-remove', time, name })];
    return state
      .list('site_replicas')
      .filter((replica) => replica.site === site.name)
      .map(({ instance, points, applied }) => {
        const ids = points.flatMap(({ id }) => (id === applied ? [] : id));
        return { type: 'replica-points-remove', time, instance, ids };
      });
  });
}
