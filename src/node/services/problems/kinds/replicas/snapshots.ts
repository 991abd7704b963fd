/** Snapshots that would not survive the loss of a node. */
import { type Facts, instanceSubject, nodeName } from '../../facts.ts';
import { defineProblems, type Found, saying, usual_delay_s } from '../../problem.ts';

function find(facts: Facts): readonly Found<'snapshot-copy-missing'>[] {
  const { state } = facts;
  const ready = state.list('snapshots').filter(({ status }) => status === 'ready');
  return [...Map.groupBy(ready, (snapshot) => snapshot.instance)].flatMap(([uuid, snapshots]) => {
    const instance = state.get('instances', uuid);
    const nodes = state.get('disks', instance?.disks[0] ?? '')?.mirror?.nodes ?? [];
    const texts = snapshots.flatMap(({ name, copies }) =>
      nodes
        .filter((node) => copies[node] !== 'complete')
        .map((node) => `snapshot ${name} has no copy on node ${nodeName(facts, node)}`),
    );
    if (instance === undefined || texts.length === 0) return [];
    return {
      kind: 'snapshot-copy-missing',
      subject: instanceSubject(instance),
      text: `A snapshot of instance ${instance.name} is not on both of its nodes.`,
      ...saying(...texts),
      next: 'Copy it.',
      command: `skein instance replace-disks --auto ${instance.name}`,
    };
  });
}

export const entry = defineProblems({
  kinds: {
    'snapshot-copy-missing': {
      meaning: 'A snapshot of a mirrored instance is missing on one of its nodes.',
      remedy: 'Run `skein instance replace-disks --auto`.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'EINSTANCEMISSINGDISK',
    },
  },
  find,
});
