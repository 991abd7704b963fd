/** Ceph and shared directories that do not answer, on some nodes or on all of them. Pure. */
import type { Node } from '../../../../../config/model.ts';
import { ceph_key, sharedKeys } from '../../../../../ops/opcodes/disk/shared-storage.ts';
import { blocksGuest } from '../../../../../ops/planning/guest-problems.ts';
import { clusterSubject, type Facts, nodeSubject, reportOf, reports } from '../../facts.ts';
import { probeProblemId, storageFaultIds } from '../../ids.ts';
import { type Finding, type Found, sentence } from '../../problem.ts';

interface SharedFailure {
  readonly finding: Found<'storage-failing'> & { readonly id: string };
  /** Names the storage, as in the nodes' reports. */
  readonly key: string;
  /** The nodes whose other problems it explains. */
  readonly nodes: readonly Node[];
}

interface Result {
  readonly node: Node;
  readonly problem?: string;
}

const common = { kind: 'storage-failing', command: 'skein cluster verify', alert_after_s: 30 } as const;

function failureId(key: string, node?: Node): string {
  return `storage-failing/${node?.name ?? 'cluster'}/${key === ceph_key ? key : `share${key}`}`;
}

/** The IDs under which the node's failure to use a shared directory, or else Ceph, may be reported. */
export const sharedFailureIds = (node: Node, path: string = ceph_key): readonly string[] => [
  failureId(path),
  failureId(path, node),
];

/** @param node Undefined if the storage fails for all nodes. */
function failure(
  facts: Facts,
  key: string,
  failing: readonly Result[],
  node?: Node,
): SharedFailure['finding'] {
  const is_ceph = key === ceph_key;
  const what = is_ceph ? 'Ceph' : 'a shared storage directory';
  const next = !node
    ? `${is_ceph ? 'Run "ceph status", and repair Ceph' : 'Repair the file server'} or its network. The guests then continue by themselves.`
    : is_ceph
      ? 'Check the network between this host and all monitors and OSDs.'
      : `Repair the path to the file server. If you cannot, move the working guests with "skein instance migrate", and switch the host off by hand or with "skein node power off --ignore-status ${node.name}". The protected guests then fail over.`;
  return {
    ...common,
    id: failureId(key, node),
    restricted: { id: failureId(is_ceph ? key : '', node) },
    reason: is_ceph ? 'ceph-fails' : 'share-hangs',
    subject: node ? nodeSubject(node) : clusterSubject(facts),
    text: node ? `Node ${node.name} cannot use ${what}.` : `No node can fully use ${what}.`,
    detail: sentence('Reason', failing[0]!.problem!),
    verify: failing.map((one) => ({
      object: ['node', one.node.name],
      what: one.problem!,
      is_fallback: !is_ceph,
    })),
    next,
  };
}

export function sharedFailures(facts: Facts): readonly SharedFailure[] {
  const results = reports(facts).flatMap(({ node, report }) =>
    Object.entries(report.shared_storage ?? {}).map(([key, result]) => ({ node, key, ...result })),
  );
  const failures = [...Map.groupBy(results, ({ key }) => key)].flatMap(([key, all]): SharedFailure[] => {
    const failing = all
      .filter(({ problem }) => problem !== undefined)
      .sort((a, b) => Number(b.is_general === true) - Number(a.is_general === true));
    if (failing[0]?.is_general || failing.length === all.length)
      return [{ finding: failure(facts, key, failing), key, nodes: all.map(({ node }) => node) }];
    return failing.map((one) => ({ finding: failure(facts, key, [one], one.node), key, nodes: [one.node] }));
  });
  const warning = results.find((result) => result.warning)?.warning;
  if (warning === undefined) return failures;
  const finding = {
    ...common,
    id: 'storage-failing/cluster/osd',
    reason: 'ceph-fails',
    severity: 'warning',
    subject: clusterSubject(facts),
    text: `${warning}.`,
    next: 'Run "ceph status", and start or replace the OSD.',
  } as const;
  return [...failures, { finding, key: ceph_key, nodes: [] }];
}

/** Returns the IDs of the problems that the failure of this storage causes. */
function effectsOf(facts: Facts, { key, nodes }: SharedFailure): readonly string[] {
  const { state } = facts;
  const users = state.list('instances').filter((instance) => sharedKeys(state, instance).includes(key));
  return nodes.flatMap((node) => [
    ...storageFaultIds(node),
    ...(reportOf(facts, node)?.probes?.problems ?? [])
      .filter((one) => /^(storage|disk)\//.test(one.unmet?.key ?? ''))
      .filter((one) => users.some((user) => blocksGuest(state, one, user)))
      .map((one) => probeProblemId(node, one)),
    ...users.filter(({ owner }) => owner.node === node.uuid).map(({ name }) => `instance-down/${name}`),
  ]);
}

/** Names the failures of shared storage as the cause of the findings that they explain. */
export function withStorageCauses(facts: Facts, findings: readonly Finding[]): readonly Finding[] {
  const cause_of = new Map(
    sharedFailures(facts).flatMap((one) => effectsOf(facts, one).map((id) => [id, one.finding.id])),
  );
  if (cause_of.size === 0) return findings;
  return findings.map((finding) => {
    const causes = [finding.id, ...(finding.causes ?? [])].flatMap((id) => cause_of.get(id) ?? []);
    return causes.length === 0 ? finding : { ...finding, causes: [...causes, ...(finding.causes ?? [])] };
  });
}
