/** Has the cluster check an import with the code that will carry it out. Nothing is changed. */

import type { ImportSurvey, Store } from '../../src/config/storage/import-stores.ts';
import { reserveOf } from '../../src/drivers/storage/reserve-size.ts';
import type { Session } from '../runtime/session.ts';
import { checkDevices } from './check-devices.ts';
import { entryOf, onNodes, type Place, runOp, warningsIn } from './destination.ts';
import { type ClusterFacts, type GuestImportOptions, type GuestPlan, testCopy } from './plan.ts';
import { type Shortage, type Staged, shortages } from './space-on-the-way.ts';
import { ImportError } from './types.ts';

/** From this feature level on, every agent measures its storage for an import. */
export const survey_level = 7;
const max_allocations = 200;
/** A dry run reads no file, and adds no image. */
const stand_in = { path: '/dev/null', image: 'ovf-import-dry-run' };

export interface Candidate {
  readonly plan: GuestPlan;
  readonly staged: Staged | null;
}

export interface Outlook {
  /** The places of its instance and of its test copy, by their names. */
  readonly places: ReadonlyMap<string, Place>;
  readonly shortage: Shortage | null;
}

/** A guest is shut down only if its instance could also start. */
function opsOf(plan: GuestPlan, options: GuestImportOptions): readonly GuestPlan['op'][] {
  const real = { ...plan.op, start: Boolean(options.start || options.shutdown || options.list) };
  return options.testBoot ? [real, testCopy(plan)] : [real];
}

/** Checks one guest on its own, and returns the cluster's warnings. */
export async function checkPlan(
  session: Session,
  plan: GuestPlan,
  options: GuestImportOptions,
): Promise<readonly string[]> {
  await checkDevices(session, plan);
  const [real, test] = opsOf(plan, options);
  const { log } = await runOp(session, real!, { dry_run: true });
  if (test) await runOp(session, test, { dry_run: true });
  return warningsIn(log);
}

/**
 * Checks that the instances of all these guests can run together on any nodes, and returns the cluster's
 * warnings.
 * @throws ImportError if they cannot
 */
export async function checkFit(
  session: Session,
  plans: readonly GuestPlan[],
  options: GuestImportOptions,
): Promise<readonly string[]> {
  const ops = plans.flatMap((plan) => opsOf(plan, options));
  if (ops.length < 2) return [];
  if (ops.length > max_allocations)
    return [`the capacity is checked for at most ${max_allocations} guests together`];
  const instances = ops.map(({ pnode: _primary, snode: _secondary, ...op }) => ({ ...op, start: true }));
  const { result, log } = await runOp(
    session,
    { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances },
    { dry_run: true },
  );
  const warnings = warningsIn(log);
  if ((result as { readonly failed: readonly string[] }).failed.length > 0)
    throw new ImportError(warnings.join('; '));
  return warnings;
}

/** An upload keeps a larger reserve than the catalog does. */
const forUpload = (store: Store): Store => ({
  ...store,
  reserve_mib: Math.max(store.reserve_mib, Math.ceil(reserveOf(store.total_mib * 2 ** 20) / 2 ** 20)),
});

/**
 * Places the instances of these guests together, on the nodes that the options name, and adds up the space on
 * the way there. Returns null if the cluster cannot tell.
 * @throws ImportError if they do not fit, for another reason than that space
 */
export async function foresee(
  session: Session,
  cluster: ClusterFacts,
  candidates: readonly Candidate[],
  options: GuestImportOptions,
): Promise<readonly Outlook[] | null> {
  const ops = candidates.map(({ plan }) => opsOf(plan, options));
  if (ops.flat().length > max_allocations) return null;
  const entry = await entryOf(session, cluster);
  const request = { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances: ops.flat(), skein_import_via: entry.node };
  const answer = await runOp(session, request, { dry_run: true }).catch((error: unknown) =>
    error instanceof ImportError && cluster.feature_level < survey_level ? null : Promise.reject(error),
  );
  if (answer === null) return null;
  const { instances, catalog } = answer.result as ImportSurvey;
  const first = session.remote ? forUpload(catalog) : catalog;
  const routed = instances.map((each) => {
    const through = each.nodes[0] === entry.node ? [first] : [first, each.catalog];
    return { ...each, catalogs: entry.directly(each.nodes[0]) || each.disks.length === 0 ? [] : through };
  });
  const own = ops.map(({ length }) => routed.splice(0, length));
  // The test copy is created first.
  const found = shortages(candidates.map(({ staged }, at) => ({ staged, instances: own[at]!.toReversed() })));
  return found.map((shortage, at) => ({
    shortage,
    places: new Map(ops[at]!.map(({ instance_name }, index) => [instance_name, own[at]![index]!])),
  }));
}

/**
 * Returns a warning if the space depends on how full the disks turn out to be.
 * @param shuts_down Whether the import will stop the guest, which it does only if the space is certain.
 * @throws ImportError if there is not enough
 */
export function judgeShortage({ shortage }: Outlook, shuts_down: boolean): readonly string[] {
  if (shortage === null) return [];
  if (!shuts_down && !shortage.is_certain) return [shortage.text];
  throw new ImportError(
    shortage.text,
    shortage.is_certain
      ? 'free some space, or choose other storage with -n, -t or --pool'
      : 'free some space, choose other storage with -n, --pool or --temp-dir, or stop the guest yourself if its disks are mostly empty',
  );
}

/** Runs the jobs that will bring the disks to these places as dry runs. */
export async function checkRoutes(
  session: Session,
  cluster: ClusterFacts,
  plan: GuestPlan,
  { places }: Outlook,
  options: GuestImportOptions,
): Promise<void> {
  const entry = await entryOf(session, cluster);
  for (const op of opsOf(plan, options)) {
    const place = places.get(op.instance_name)!;
    const direct = op.disks.length === 0 ? {} : entry.directly(place.nodes[0]);
    const skein_disk_images = op.disks.map(() => (direct ? stand_in.path : ''));
    await runOp(session, { ...op, ...onNodes(place), ...direct, skein_disk_images }, { dry_run: true });
    if (direct) continue;
    const image = { image_name: stand_in.image, source: stand_in.path, project: options.project ?? null };
    await runOp(session, { OP_ID: 'OP_IMAGE_ADD', ...image, node_name: entry.node }, { dry_run: true });
  }
}
