/** Links each finding of `cluster verify` to the failure of a node that explains it. Pure. */
import type { StateView } from '../../../config/api.ts';
import type { Instance } from '../../../config/model.ts';
import { blocksGuest } from '../../planning/guest-problems.ts';
import type { LiveNode } from '../../types.ts';
import type { Finding } from './finding.ts';

/** The codes of instance findings that an unreachable node can explain. */
const absence_codes = ['EINSTANCEBADNODE', 'EINSTANCEFAULTYDISK', 'EINSTANCEDOWN'];

export function withCauses(
  state: StateView,
  findings: readonly Finding[],
  live: (node_uuid: string) => LiveNode | undefined,
): readonly Finding[] {
  const of_nodes = Map.groupBy(
    [...findings.entries()].filter(([, finding]) => finding[2] === 'node'),
    ([, finding]) => finding[3],
  );
  const firstOn = (name: string | undefined, matches: (finding: Finding) => boolean): number | undefined =>
    of_nodes.get(name ?? '')?.find(([, finding]) => matches(finding))?.[0];
  const absence = (name: string | undefined) => firstOn(name, ([, code]) => code === 'ENODERPC');
  const nameOf = (uuid: string): string | undefined => state.get('nodes', uuid)?.name;

  /**
   * Returns the index of the finding about what the guest's own node lacks. Links and storage have their own
   * checks, whose codes differ from those of the health checks (probes).
   */
  function obstacle(instance: Instance): number | undefined {
    const { node } = instance.owner;
    const problem = live(node)?.probes?.problems.find((one) => blocksGuest(state, one, instance));
    if (problem === undefined) return undefined;
    if (!problem.has_verify_check)
      return firstOn(nameOf(node), (finding) => finding[4].startsWith(problem.text));
    const is_link = problem.id.startsWith('link/');
    return firstOn(nameOf(node), ([type, code]) => type === 'ERROR' && (code === 'ENODENET') === is_link);
  }

  function causeOf([, code, kind, name]: Finding): number | undefined {
    if (code === 'ENODERPC') return absence(name);
    if (code === 'ENODEN1' && kind === 'cluster')
      return state.list('nodes').flatMap((node) => absence(node.name) ?? [])[0];
    const [instance] = kind === 'instance' ? state.find('instances', `name ${name}`) : [];
    if (instance === undefined || !absence_codes.includes(code)) return undefined;
    const replicas = instance.disks.flatMap((uuid) => state.get('disks', uuid)?.mirror?.nodes ?? []);
    const nodes = [instance.owner.node, ...(code === 'EINSTANCEFAULTYDISK' ? replicas : [])];
    return nodes.flatMap((uuid) => absence(nameOf(uuid)) ?? [])[0] ?? obstacle(instance);
  }

  return findings.map((finding, at) => {
    const [type, code, kind, name, text] = finding;
    const cause = causeOf(finding);
    return cause === undefined || cause === at ? finding : [type, code, kind, name, text, cause];
  });
}
