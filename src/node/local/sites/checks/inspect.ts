/**
 * Checks whether this node could start its standby instances, which are the stopped copies of the instances
 * of a paired cluster (the other site). It uses the same checks as a failover, and a trial of the guest's
 * settings (a dry start). It changes nothing.
 */

import type { Instance } from '../../../../config/model.ts';
import { fillBeParams, fillHvParams } from '../../../../config/params.ts';
import type { StandbyQuestion } from '../../../../config/sites/standby-check.ts';
import { DriverError } from '../../../../drivers/types.ts';
import { argsHash } from '../../../../ops/engine/args-hash.ts';
import { clusterOf } from '../../../../ops/opcodes/common/lookup.ts';
import type { Point } from '../../../../ops/opcodes/site/standby/settings.ts';
import { requirementsOf } from '../../../../ops/planning/requirements.ts';
import type { ActionWorld } from '../../../base/steps/types.ts';
import type { Mesh } from '../../../base/typed-mesh.ts';
import { dryStartHere } from '../../guests/dry-start.ts';
import { type BridgeSurvey, surveyBridgesNow } from '../../probes/starts/bridges.ts';
import { checkRequirement } from '../../probes/starts/check-requirement.ts';
import { needPoint, openPoints } from '../points/point-store.ts';
import { type Foreseen, foresee } from './foresee.ts';
import { RecentResults } from './recent-results.ts';
import type { Inspection, InspectNode } from './types.ts';

type World = ActionWorld & { readonly mesh: Mesh };

interface HostCheck {
  /** Identifies the check. Standbys with the same requirement have the same key, and share one result. */
  readonly key: string;
  readonly is_for_traffic?: true | undefined;
  run(): Promise<void>;
}

/** Together, these time limits stay below the time that the other site waits for a status. */
const read_budget_ms = 1_500;
const check_budget_ms = 4_000;
const answer_timeout_ms = 7_500;
const catch_up_ms = 1_500;

async function readSettings(world: World, { instance, point }: StandbyQuestion): Promise<Point> {
  const replica = world.state.get('site_replicas', instance);
  if (replica === undefined) throw new Error('it is no longer replicated');
  const series = await openPoints(world, replica, {
    signal: new AbortController().signal,
    progress: () => undefined,
  });
  const { id, instance: settings, guest } = await needPoint(series, instance, point!);
  return { id, settings, ...(guest && { guest }) };
}

function hostChecks(
  world: World,
  instance: Instance,
  bridges: () => Promise<BridgeSurvey>,
): readonly HostCheck[] {
  const { state } = world;
  const hvparams = fillHvParams(clusterOf(state), instance);
  const replica = state.get('site_replicas', instance.uuid);
  // Skip the disk checks before the first recovery point (a backup received from the other site) is written
  // to the standby, because the job that writes it may still be creating the disks.
  const is_loading = replica?.role === 'standby' && replica.applied === null && replica.error === null;
  const checks = requirementsOf(state, instance)
    .filter(({ type }) => type !== 'disk' || !is_loading)
    .map(
      (requirement): HostCheck => ({
        key: requirement.key,
        is_for_traffic: requirement.is_for_traffic,
        async run() {
          const survey = requirement.type === 'uplink' ? await bridges() : { own: {}, others: [] };
          await checkRequirement(world, { requirement, instances: [instance] }, survey);
        },
      }),
    );
  const machine = [
    hvparams,
    fillBeParams(clusterOf(state), instance),
    instance.disks.length,
    instance.nics.map(({ slot = null }) => slot),
  ];
  async function run(): Promise<void> {
    const { problem } = await dryStartHere(world, instance);
    if (problem !== null) throw new Error(problem);
  }
  return [...checks, { key: argsHash('dry-start', instance.hypervisor, machine), run }];
}

function findings(
  { instance, warnings, obstacle }: Foreseen,
  checks: readonly HostCheck[],
  results: RecentResults<void>,
): Pick<Inspection, 'obstacles' | 'warnings' | 'beparams'> {
  const reasonOf = ({ key }: HostCheck): readonly string[] => {
    const error = results.get(key);
    if (!(error instanceof Error)) return [];
    return [error instanceof DriverError && error.hint ? `${error.message} (${error.hint})` : error.message];
  };
  const needed = checks.filter(({ is_for_traffic }) => !is_for_traffic);
  // The last check is the dry start. Its error is shown only if no other check has failed, because it would
  // just repeat that a file or program is missing.
  const lacks = needed.slice(0, -1).flatMap(reasonOf);
  const cut_off = checks.filter(({ is_for_traffic }) => is_for_traffic).flatMap(reasonOf);
  return {
    obstacles: [...(obstacle ? [obstacle] : []), ...(lacks.length > 0 ? lacks : needed.flatMap(reasonOf))],
    warnings: [...cut_off.map((reason) => `it is cut off from its network: ${reason}`), ...warnings],
    beparams: instance?.beparams ?? null,
  };
}

/**
 * Serves inspection requests from other nodes, and returns a function that sends such a request. Returns
 * undefined on a simulated host, which cannot run the checks.
 */
export function serveInspections(
  world: World,
  waitApplied: (index: number, timeout_ms: number) => Promise<unknown>,
): InspectNode | undefined {
  const { env, state, mesh } = world;
  if (world.measures.requireProgram === undefined) return undefined;
  const points = new RecentResults<Point>(env);
  const results = new RecentResults<void>(env);
  const pointKey = ({ instance, point }: StandbyQuestion): string => `${instance}/${point}`;
  mesh.handle('standby.inspect', async (_from, { index, questions, max_age_ms }) => {
    const since_ms = env.now_ms() - max_age_ms;
    await waitApplied(index, catch_up_ms);
    const reads = questions
      .filter(({ point }) => point !== null)
      .map((one) => [pointKey(one), () => readSettings(world, one)] as const);
    await points.refresh(new Map(reads), since_ms, read_budget_ms);
    let survey: Promise<BridgeSurvey> | undefined;
    const bridges = (): Promise<BridgeSurvey> => (survey ??= surveyBridgesNow(world));
    const plans = questions.map((question) => {
      const point = points.get(pointKey(question));
      const foreseen = foresee(world, question, point);
      const checks = question.start && foreseen.instance ? hostChecks(world, foreseen.instance, bridges) : [];
      return { foreseen, checks, is_unread: question.point !== null && point === undefined };
    });
    const tasks = plans.flatMap(({ checks }) => checks.map(({ key, run }) => [key, run] as const));
    await results.refresh(new Map(tasks), since_ms, check_budget_ms);
    return plans.map(({ foreseen, checks, is_unread }) => ({
      ...findings(foreseen, checks, results),
      is_pending: is_unread || checks.some(({ key }) => results.timeOf(key) < since_ms),
      is_unknown: checks.some(({ key }) => !results.has(key)),
    }));
  });
  return (node, questions, max_age_ms) =>
    world.ask(
      node ?? world.node_uuid,
      'standby.inspect',
      { index: state.index, questions, max_age_ms },
      answer_timeout_ms,
    );
}
