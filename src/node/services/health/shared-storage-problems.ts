/** Ceph and shared directories that do not answer, on some nodes or on all of them. Pure. */
import type { Node } from '../../../config/model.ts';
import { ceph_key, sharedKeys } from '../../../ops/opcodes/disk/shared-storage.ts';
import { blocksGuest } from '../../../ops/planning/guest-problems.ts';
import { clusterSubject, type Facts, type Finding, reportOf, sentence } from './facts.ts';
import { probeProblemId } from './probe-problems.ts';

const common = {
  kind: 'storage-failing',
  command: 'skein cluster verify',
  since: null,
  alert_after_s: 30,
} as const;

/** @param node Undefined if the storage fails for all nodes. */
function failure(facts: Facts, key: string, problem: string, node?: Node): Finding {
  const is_ceph = key === ceph_key;
  const what = is_ceph ? 'Ceph' : 'a shared storage directory';
  const id = `storage-failing/${node?.name ?? 'cluster'}/${is_ceph ? key : 'share'}`;
  const next = !node
    ? `${is_ceph ? 'Run "ceph status", and repair Ceph' : 'Repair the file server'} or its network. The guests then continue by themselves.`
    : is_ceph
      ? 'Check the network between this host and all monitors and OSDs.'
      : `Repair the path to the file server. If you cannot, move the working guests with "skein instance migrate", and switch the host off by hand or with "skein node power off --ignore-status ${node.name}". The protected guests then fail over.`;
  return {
    ...common,
    id: is_ceph ? id : `${id}${key}`,
    restricted: { id, next },
    reason: is_ceph ? 'ceph-fails' : 'share-hangs',
    severity: 'critical',
    subject: node ? { type: 'node', name: node.name } : clusterSubject(facts),
    text: node ? `Node ${node.name} cannot use ${what}.` : `No node can fully use ${what}.`,
    detail: sentence('Reason', problem),
    next,
  };
}

/** Returns the IDs of the problems that the failure of this storage causes on these nodes. */
function effectsOf(facts: Facts, key: string, nodes: readonly Node[]): readonly string[] {
  const { state } = facts;
  const users = state.list('instances').filter((instance) => sharedKeys(state, instance).includes(key));
  return nodes.flatMap((node) => [
    `storage-failing/${node.name}`,
    ...(reportOf(facts, node)?.probes?.problems ?? [])
      .filter((one) => /^(storage|disk)\//.test(one.unmet?.key ?? ''))
      .filter((one) => users.some((user) => blocksGuest(state, one, user)))
      .map((one) => probeProblemId(node, one)),
    ...users.filter(({ owner }) => owner.node === node.uuid).map(({ name }) => `instance-down/${name}`),
  ]);
}

/** Adds the problems of shared storage, and names them as the cause of the findings that they explain. */
export function withSharedStorage(facts: Facts, findings: readonly Finding[]): readonly Finding[] {
  const results = facts.state.list('nodes').flatMap((node) =>
    Object.entries(reportOf(facts, node)?.shared_storage ?? {}).map(([key, result]) => ({
      node,
      key,
      ...result,
    })),
  );
  const added: Finding[] = [];
  const cause_of = new Map<string, string>();
  function add(finding: Finding, key: string, nodes: readonly Node[]): void {
    added.push(finding);
    for (const id of effectsOf(facts, key, nodes)) cause_of.set(id, finding.id);
  }
  for (const [key, all] of Map.groupBy(results, (result) => result.key)) {
    const failing = all.filter(({ problem }) => problem !== undefined);
    const general = failing.find(({ is_general }) => is_general || failing.length === all.length);
    if (general !== undefined)
      add(
        failure(facts, key, general.problem!),
        key,
        all.map(({ node }) => node),
      );
    else for (const { node, problem } of failing) add(failure(facts, key, problem!, node), key, [node]);
  }
  const warning = results.find((result) => result.warning)?.warning;
  if (warning !== undefined)
    added.push({
      ...common,
      id: 'storage-failing/cluster/osd',
      reason: 'ceph-fails',
      severity: 'warning',
      subject: clusterSubject(facts),
      text: `${warning}.`,
      detail: '',
      next: 'Run "ceph status", and start or replace the OSD.',
    });
  const withCause = (finding: Finding): Finding => {
    const causes = [finding.id, ...(finding.causes ?? [])].flatMap((id) => cause_of.get(id) ?? []);
    return causes.length === 0 ? finding : { ...finding, causes: [...causes, ...(finding.causes ?? [])] };
  };
  return [...added, ...findings.map(withCause)];
}
