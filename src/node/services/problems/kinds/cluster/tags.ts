/** Tags that look like instructions to Skein, but have no effect. */
import { ignoredTags } from '../../../../../ops/planning/ignored-tags.ts';
import { ofConfiguration } from '../../cached.ts';
import { clusterSubject, type Facts } from '../../facts.ts';
import { defineProblems, type Found, saying, usual_delay_s } from '../../problem.ts';

function* ignored(facts: Pick<Facts, 'state' | 'cluster'>): Iterable<Found<'tag-ignored'>> {
  const { state, cluster } = facts;
  const tagged = [
    ['cluster', [{ name: cluster.cluster_name, tags: cluster.tags }]],
    ['group', state.list('groups')],
    ['node', state.list('nodes')],
    ['instance', state.list('instances')],
  ] as const;
  for (const [type, objects] of tagged)
    for (const { name, tags } of objects) {
      const texts = tags.length === 0 ? [] : ignoredTags(tags);
      if (texts.length === 0) continue;
      const object = type === 'group' && { object: [type, name] as const };
      yield {
        id: `tag-ignored/${type}/${name}`,
        kind: 'tag-ignored',
        subject: type === 'group' ? clusterSubject(facts) : { type, name },
        text: `A tag of ${type} ${name} has no effect.`,
        ...saying(...texts.map((what) => ({ what, has_remedy: true as const, ...object }))),
        next: 'Remove the tag, and add it as it is expected.',
      };
    }
}

export const entry = defineProblems({
  kinds: {
    'tag-ignored': {
      meaning: 'A tag looks like a rule or a repair policy, but is misspelt.',
      remedy: 'Replace the tag.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'ECLUSTERCFG',
    },
  },
  find: ofConfiguration((facts) => [...ignored(facts)]),
});
