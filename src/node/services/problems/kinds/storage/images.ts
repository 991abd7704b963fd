/** Images of the catalog whose files have left the cluster with their nodes. */
import { clusterSubject } from '../../facts.ts';
import { defineProblems, usual_delay_s } from '../../problem.ts';

export const entry = defineProblems({
  kinds: {
    'image-lost': {
      meaning: 'All nodes that stored an image of the catalog were removed.',
      remedy: 'Remove the image, and add it again.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'ECLUSTERCFG',
    },
  },
  find: (facts) =>
    facts.state
      .list('images')
      .filter(({ nodes }) => nodes.length > 0 && !nodes.some((node) => facts.state.get('nodes', node)))
      .map(({ name }) => ({
        id: `image-lost/${name}`,
        kind: 'image-lost',
        subject: clusterSubject(facts),
        text: `The image ${name} was stored on nodes that have been removed, so it may be lost.`,
        next: 'Remove it, and add it again.',
        command: `skein image remove ${name}`,
      })),
});
