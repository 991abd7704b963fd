/**
 * Plans `ha protect`. It previews the steps of one guest after the other, so each step sees the memory and
 * the space that the earlier ones have taken.
 */
import type { StateView } from '../../../../config/api.ts';
import type { Instance } from '../../../../config/model.ts';
import { clusterOf, needInstance, needNode } from '../../../../ops/opcodes/common/lookup.ts';
import { canMigrate } from '../../../../ops/planning/can-migrate.ts';
import type { Preview } from '../../../../ops/preview/preview-types.ts';
import { OpError } from '../../../../ops/types.ts';
import { failureText } from '../../../../text/terms.ts';
import type { PredictionView } from '../../../cluster/ha/outlook.ts';
import {
  type ProtectionCause,
  predictTakeovers,
  protectionJudge,
  type TakeoverOf,
} from '../../../cluster/ha/protection.ts';
import { protectionAdvice } from '../../../cluster/ha/protection-text.ts';
import { type Guest, nextStep, type Wishes } from './next-step.ts';
import { previewStep, type StepSettings } from './protect-steps.ts';
import type { ProtectPlan, ProtectStep, ProtectStepKind, ProtectVerdict } from './protect-types.ts';

type Settings = Wishes & StepSettings;

interface Course {
  readonly steps: readonly ProtectStep[];
  readonly after: Preview;
  readonly failure?: OpError | undefined;
  readonly restart_helps?: boolean;
}

/** The step that replaces one which the cluster refuses for a running guest. */
const with_restart: Partial<Record<ProtectStepKind, ProtectStepKind>> = {
  migrate: 'restart',
  'convert-live': 'convert',
};

function guestOf(state: StateView, instance: Instance, cause: ProtectionCause): Guest {
  const { name, uuid, ctime, owner } = instance;
  return {
    name,
    uuid,
    ctime,
    can_migrate: canMigrate(clusterOf(state), instance),
    protection_cause: cause,
    protection_advice: protectionAdvice(cause, name, needNode(state, owner.node).name),
  };
}

function viewAfter(view: PredictionView, { cluster }: Preview): PredictionView {
  const live = new Map([...view.live].map(([node, report]) => [node, cluster.live(node) ?? report]));
  return { ...view, state: cluster.state, live };
}

async function planGuest(
  view: PredictionView,
  start: Preview,
  first: Guest,
  settings: Settings,
): Promise<Course> {
  const steps: ProtectStep[] = [];
  const tried = new Set<ProtectStepKind>();
  let [after, guest] = [start, first];
  let failure: OpError | undefined;
  for (;;) {
    const wanted = nextStep(guest, settings);
    // Replicas may need a sync both before and after another step. Nothing else is done twice.
    if (typeof wanted !== 'string' || (wanted === 'sync' ? steps.at(-1)?.kind === wanted : tried.has(wanted)))
      return { steps, after, failure };
    tried.add(wanted);
    let found = await previewStep(after, wanted, guest, settings);
    const other = with_restart[wanted];
    if (found instanceof OpError && other !== undefined) {
      const instead = await previewStep(after, other, guest, settings);
      if (!settings.allow_restart)
        return { steps, after, failure: found, restart_helps: !(instead instanceof OpError) };
      found = instead;
    }
    if (found instanceof OpError) return { steps, after, failure: found };
    steps.push(found.step);
    failure ??= found.obstacle;
    after = found.after;
    const instance = needInstance(after.cluster.state, guest.uuid);
    guest = guestOf(after.cluster.state, instance, protectionJudge(viewAfter(view, after))(instance));
  }
}

function verdictOf(before: Guest, after: Guest, course: Course, wishes: Wishes): ProtectVerdict {
  const { name, uuid, protection_cause: cause } = before;
  const about = { name, uuid, cause, restart_helps: course.restart_helps ?? false };
  if (course.failure !== undefined) {
    const next = course.restart_helps ? ` To allow a restart: skein ha protect --allow-restart ${name}` : '';
    return {
      ...about,
      result: 'unprotected',
      reason: `Error: ${failureText(course.failure.message)}.${next}`,
    };
  }
  const verdict = nextStep(after, wishes);
  if (typeof verdict === 'string')
    return { ...about, result: 'unprotected', reason: after.protection_advice };
  if (verdict.result !== 'protected' || course.steps.length === 0) return { ...about, ...verdict };
  return { ...about, result: 'planned', reason: before.protection_advice };
}

/** @param takeoverOf The prediction of the failovers in the cluster as it is now. */
export async function planProtection(
  view: PredictionView,
  takeoverOf: TakeoverOf,
  start: Preview,
  instances: readonly Instance[],
  wishes: Omit<Settings, 'second_host_s'>,
): Promise<ProtectPlan> {
  const joined = view.state.list('nodes').flatMap(({ vm_capable, ctime }) => (vm_capable ? ctime : []));
  const settings = { ...wishes, second_host_s: joined.sort((a, b) => a - b)[1] ?? 0 };
  const judge = protectionJudge(view, takeoverOf);
  const guests = instances.map((instance) => guestOf(view.state, instance, judge(instance)));
  const courses: Course[] = [];
  for (const guest of guests)
    courses.push(await planGuest(view, courses.at(-1)?.after ?? start, guest, settings));
  const end = courses.at(-1)?.after ?? start;
  const steps = courses.flatMap((course) => course.steps);
  // All guests are judged again, because a later one may take the capacity that an earlier one needs.
  const last = viewAfter(view, end);
  const place = end.context.ports.placement.report;
  const judgeAfter =
    steps.length === 0
      ? judge
      : protectionJudge(last, await predictTakeovers(last, (asks) => place({ type: 'failovers', asks })));
  return {
    steps,
    guests: guests.map((guest, at) => {
      const instance = last.state.get('instances', guest.uuid) ?? instances[at]!;
      return verdictOf(guest, guestOf(last.state, instance, judgeAfter(instance)), courses[at]!, settings);
    }),
    space: end.space().map((need) => ({ ...need, text: `The steps need ${need.text}.` })),
  };
}
