/** Previews the jobs of an evacuation, for its dry run and for the plan that users confirm. */
import type { Named } from '../../../placement/maintenance/maintenance-plan.ts';
import type { NodeEvacuation } from '../../planning/evacuation.ts';
import { moveOp, secondaryOp } from '../../planning/move-op.ts';
import { previewChild, previewMove } from '../../preview/child-moves.ts';
import type { Effect, Preview, SpaceNeed } from '../../preview/preview-types.ts';
import { OpError } from '../../types.ts';
import { needNode } from '../common/lookup.ts';
import { type Drain, opsFor } from './local-instances.ts';

interface Wishes extends Omit<Drain, 'node'> {
  readonly drain: boolean;
  readonly early_release: boolean;
}

export async function previewEvacuation(
  preview: Preview,
  { node, moves, copies, local = [] }: Omit<NodeEvacuation, 'stuck'>,
  wishes: Wishes,
): Promise<void> {
  if (wishes.drain) preview.cluster.setDrained(node.uuid, true);
  for (const { instance, to, how } of moves)
    await previewMove(preview, instance, moveOp(instance, to, how, wishes.allow_restart), wishes.to === null);
  for (const step of local) {
    try {
      await previewChild(
        preview,
        step.instance.name,
        await opsFor(preview.context, { ...wishes, node }, step),
      );
    } catch (error) {
      if (!(error instanceof OpError)) throw error;
      preview.refuse(step.instance.name, error);
    }
  }
  for (const { instance, to } of copies)
    await previewChild(preview, instance.name, secondaryOp(instance, to, wishes.early_release));
}

export interface CheckedEvacuation {
  readonly plan: NodeEvacuation;
  /** These fields are missing if the node runs release 0.3.0 or older. */
  readonly effects?: readonly Pick<Effect, 'kind' | 'instance' | 'text'>[];
  readonly space?: readonly SpaceNeed[];
  readonly warnings?: readonly string[];
}

/** Corrects a plan by its preview: a move that would fail is stuck, and one may get another target. */
export async function checkEvacuation(
  preview: Preview,
  plan: NodeEvacuation,
  wishes: Wishes,
): Promise<CheckedEvacuation> {
  // The plan shows a restart even if it is not allowed, and the caller refuses it.
  const moves_wishes = {
    ...wishes,
    allow_restart: wishes.allow_restart || plan.moves.some(({ how }) => how === 'restarts'),
  };
  await previewEvacuation(preview, plan, moves_wishes);
  const failures = new Map(preview.refusals.map(({ instance, error }) => [instance, error.message]));
  const targets = new Map(
    preview.effects.flatMap(({ kind, instance, to }) => (to && kind !== 'create' ? [[instance, to]] : [])),
  );
  const works = ({ instance }: { readonly instance: Named }): boolean => !failures.has(instance.name);
  const moves = plan.moves.filter(works).map((move) => {
    const { name, uuid } = needNode(preview.cluster.state, targets.get(move.instance.name) ?? move.to.uuid);
    return uuid === move.to.uuid ? move : { ...move, to: { name, uuid }, warning: null };
  });
  const failed = [...plan.moves, ...(plan.local ?? []), ...plan.copies].filter((step) => !works(step));
  return {
    plan: {
      ...plan,
      moves,
      copies: plan.copies.filter(works),
      ...(plan.local && { local: plan.local.filter(works) }),
      stuck: [
        ...plan.stuck,
        ...failed.map(({ instance }) => ({ instance, reason: failures.get(instance.name)! })),
      ],
    },
    effects: preview.effects.map(({ kind, instance, text }) => ({ kind, instance, text })),
    space: preview.space(),
    warnings: preview.warnings,
  };
}
