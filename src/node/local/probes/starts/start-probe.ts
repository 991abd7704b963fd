/**
 * Regularly runs the checks of a failover for every guest that may have to start on this host. Cheap checks
 * are done in every run. Checks that start a program, and checks of individual disks, are spread over several
 * runs (docs/internals/probes.md).
 */
import { isShared, runsOnAnyNode, templateOf, volumeTemplate } from '../../../../config/disk-templates.ts';
import { DriverError } from '../../../../drivers/types.ts';
import { type HostProblem, start_checks } from '../../../../ops/host-problems.ts';
import { hypervisorKey, type Requirement } from '../../../../ops/planning/requirements.ts';
import { named } from '../../../../text/names.ts';
import type { ProbeFactory, ProbeWorld } from '../probe.ts';
import { type BridgeSurvey, createBridgeSurvey, scriptProblems } from './bridges.ts';
import { checkRequirement } from './check-requirement.ts';
import { type Wanted, wantedOn } from './wanted.ts';

interface Result {
  readonly run: number;
  /** The inputs that the check depended on. The check is repeated at once when they change. */
  readonly basis: unknown;
  readonly error: Error | null;
}

type Results = Map<string, Result>;

/**
 * For each expensive type of check, how many of the checks that have already passed are repeated in one run.
 */
const turns: Partial<Record<Requirement['type'], number>> = { parameters: 50, link: 2 };
const files_per_run = 25;
/**
 * If at least this many disks were checked and all are missing, the storage as a whole is considered missing.
 */
const disks_for_verdict = 3;

/**
 * Returns the disks of one storage to check in this run: some that were missing, and those whose last check
 * is oldest.
 */
function dueDisks(
  { state }: ProbeWorld,
  oldest_first: readonly Wanted[],
  results: Results,
): readonly Wanted[] {
  const isFile = ({ requirement }: Wanted): boolean => {
    const disk = requirement.type === 'disk' ? state.get('disks', requirement.disk) : undefined;
    const pool = disk && templateOf(volumeTemplate(disk.dev_type, disk.logical_id)).pool;
    return pool === 'file-dir' || pool === 'shared-dir';
  };
  const missing = oldest_first.filter(({ requirement }) => results.get(requirement.key)?.error);
  const volumes = missing.length > 0 ? disks_for_verdict : 1;
  const take = (disks: readonly Wanted[]): readonly Wanted[] => {
    const first = disks.slice(0, files_per_run);
    return [...first.filter(isFile), ...first.filter((disk) => !isFile(disk)).slice(0, volumes)];
  };
  return [...new Set([...take(missing), ...take(oldest_first)])];
}

function toProblem(node: string, { requirement, instances }: Wanted, error: Error): HostProblem {
  const { key, type, is_for_traffic } = requirement;
  const hint = error instanceof DriverError ? error.hint : '';
  const is_only_choice = instances.some(
    ({ owner, disk_template }) => owner.node === node || !runsOnAnyNode(disk_template),
  );
  const { owner, disk_template } = instances[0]!;
  const is_verified =
    type === 'link' ||
    (type === 'disk' && owner.node === node) ||
    (type === 'storage' && isShared(disk_template));
  return {
    id: key,
    kind: 'start-check-failing',
    severity: is_only_choice ? 'critical' : 'warning',
    text: `cannot ${is_for_traffic ? 'connect' : 'start'} ${named(instances)}: ${error.message}`,
    remedy: hint
      ? `On that host: ${hint}.`
      : 'Provide what is missing on that host, or change the instances.',
    unmet: { key, reason: hint ? `${error.message} (${hint})` : error.message },
    ...(is_verified && { has_verify_check: true }),
  };
}

export const startProbe: ProbeFactory = (world) => {
  const { state, node_uuid } = world;
  if (world.measures.requireProgram === undefined) return null;
  const surveyBridges = createBridgeSurvey(world);
  const results: Results = new Map();
  let runs = 0;
  let reported: readonly HostProblem[] = [];
  let bridges: BridgeSurvey = { own: {}, others: [] };

  function basisOf(requirement: Requirement): unknown {
    if (requirement.type === 'link') return JSON.stringify(bridges.own[requirement.nic.link]);
    if (requirement.type !== 'parameters') return undefined;
    const { hvparams, os_hvp } = state.get('cluster', 'cluster')!;
    return JSON.stringify([hvparams, os_hvp]);
  }

  function isNew({ requirement }: Wanted): boolean {
    const result = results.get(requirement.key);
    return result === undefined || result.basis !== basisOf(requirement);
  }

  const errorOf = ({ requirement }: Wanted): Error | null => results.get(requirement.key)?.error ?? null;
  const lastRun = ({ requirement }: Wanted): number => results.get(requirement.key)?.run ?? 0;

  async function check(due: readonly Wanted[]): Promise<void> {
    for (const wanted of due) {
      const basis = basisOf(wanted.requirement);
      const error = await checkRequirement(world, wanted, bridges).then(
        () => null,
        (failure: Error) => failure,
      );
      results.set(wanted.requirement.key, { run: runs, basis, error });
    }
  }

  /**
   * Checks the disks on one storage. Storage that is not mounted is reported as one problem, and not as one
   * for each of its disks.
   */
  async function checkDisks(storage: Wanted, disks: readonly Wanted[]): Promise<void> {
    if (errorOf(storage) === null) {
      const due = dueDisks(world, disks, results);
      await check(due);
      if (due.length < disks_for_verdict || !due.every(errorOf)) return;
      results.set(storage.requirement.key, results.get(due[0]!.requirement.key)!);
    }
    // Keep the failed results of the first few disks, so that the next run reaches the same conclusion.
    for (const { requirement } of disks.filter(errorOf).slice(disks_for_verdict))
      results.delete(requirement.key);
  }

  async function run(is_requested: boolean): Promise<readonly HostProblem[]> {
    runs += 1;
    const wanted = wantedOn(state, node_uuid);
    for (const key of results.keys()) if (!wanted.has(key)) results.delete(key);
    const oldest_first = [...wanted.values()].sort((a, b) => lastRun(a) - lastRun(b));
    const { disk: disks = [], ...others } = Object.groupBy(
      oldest_first,
      ({ requirement }) => requirement.type,
    );
    if (others.link !== undefined) bridges = await surveyBridges();
    const isDue = (one: Wanted, at: number): boolean =>
      is_requested || at < (turns[one.requirement.type] ?? Infinity) || isNew(one) || errorOf(one) !== null;
    for (const group of Object.values(others)) await check(group.filter(isDue));
    const storageFor = (one: Wanted): Wanted =>
      one.requirement.type === 'disk' ? wanted.get(one.requirement.storage)! : one;
    for (const [storage, its_disks] of Map.groupBy(disks, storageFor)) await checkDisks(storage, its_disks);
    const hasWiderCause = (one: Wanted): boolean =>
      one.requirement.type === 'parameters'
        ? Boolean(results.get(hypervisorKey(one.requirement.hypervisor))?.error)
        : one.requirement.type === 'disk' && errorOf(storageFor(one)) !== null;
    reported = [...wanted.values()]
      .filter((one) => errorOf(one) !== null && !hasWiderCause(one))
      .map((one) => toProblem(node_uuid, one, errorOf(one)!));
    return [...reported, ...(others.uplink ? scriptProblems(bridges) : [])];
  }

  function isOutdated(): boolean {
    const wanted = wantedOn(state, node_uuid);
    if (reported.some(({ id }) => !wanted.has(id))) return true;
    return wanted.values().some((one) => one.requirement.type !== 'disk' && isNew(one));
  }

  return { name: start_checks, every_ms: 60_000, follows_others: true, run, isOutdated };
};
