/** Tells the repair planner whether a node could take a guest that still runs elsewhere. */
import type { StateView } from '../../config/api.ts';
import { isReplicated } from '../../config/disk-templates.ts';
import type { Instance, Node } from '../../config/model.ts';
import { all_run_checks, guestAt, whyCannotRun } from '../../placement/can-run.ts';
import { buildTable } from '../../placement/model/table.ts';
import { soundRules } from '../../placement/rules/table-rules.ts';
import type { LiveNode } from '../types.ts';
import { noRefugeFinder } from './cut-off.ts';
import type { PlacementViewer } from './placement-view.ts';

/** Returns why the node cannot run the guest, worded to follow the node's name, or null if it can. */
export type HostCheck = (instance: Instance, node: Node) => string | null;

/** The result describes the cluster at this moment. Its cost grows with the number of instances. */
export function hostCheck(
  state: StateView,
  viewer: PlacementViewer,
  live: (node_uuid: string) => LiveNode | undefined,
): HostCheck {
  const { cluster, refusals } = viewer.view(live, []);
  const table = buildTable(cluster, { rules: soundRules(cluster) });
  const index_of = new Map(
    [cluster.nodes, cluster.instances].flatMap((rows) => rows.map(({ uuid }, at) => [uuid, at] as const)),
  );
  const findUnfit = noRefugeFinder(state, live);
  const unfit = new Map<Instance, ReadonlyMap<string, string>>();
  return (instance, node) => {
    const [guest, at] = [index_of.get(instance.uuid), index_of.get(node.uuid)];
    if (guest === undefined || at === undefined) return null;
    // A mirrored guest has no choice, so its job accepts a degraded secondary and ignores placement rules.
    const has_choice = !isReplicated(instance.disk_template);
    const checks = all_run_checks.filter((check) => has_choice || check !== 'rules');
    const standing = has_choice || refusals[at]?.code !== 'ailing' ? refusals[at] : null;
    const refusal = standing ?? whyCannotRun(table, guestAt(table, guest), at, checks);
    if (refusal !== null) return refusal.code === 'memory' ? `is too full: it ${refusal.text}` : refusal.text;
    if (!unfit.has(instance)) unfit.set(instance, new Map(findUnfit(instance)));
    return unfit.get(instance)!.get(node.uuid) ?? null;
  };
}
