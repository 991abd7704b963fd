/** Instances that violate the instance policy of their group, and test guests that a burn-in has left. */
import { supervisors } from '../../../../../ops/opcodes/burnin/runs.ts';
import { violators } from '../../../../../ops/planning/policy-check.ts';
import { ofConfiguration } from '../../cached.ts';
import { type Facts, instanceSubject } from '../../facts.ts';
import { defineProblems, type Found, saying, usual_delay_s } from '../../problem.ts';

const violations = ofConfiguration(({ state, cluster }) =>
  [...violators(state, cluster)].map(
    ([name, texts]): Found<'policy-violated'> => ({
      kind: 'policy-violated',
      subject: { type: 'instance', name },
      text: `Instance ${name} is outside the instance policy of its node group.`,
      ...saying(`violates its instance policy: ${texts.join('; ')}`),
      next: 'Change the instance, or widen the policy.',
      command: 'skein group info',
    }),
  ),
);

function testGuests({ state }: Facts): readonly Found<'test-guest-left'>[] {
  const guests = state.list('instances').filter(({ burnin }) => burnin !== undefined);
  if (guests.length === 0 || supervisors(state).length > 0) return [];
  const what = 'is a test guest of an earlier burn-in, and is neither backed up nor replicated';
  return guests.map((instance) => ({
    kind: 'test-guest-left',
    subject: instanceSubject(instance),
    text: `Instance ${instance.name} ${what}.`,
    verify: [{ what }],
    next: 'Remove it.',
    command: 'skein cluster burnin --clean-up',
  }));
}

/** These are only warnings, because such instances keep running. */
const common = { severity: 'warning', alert_after_s: usual_delay_s, code: 'EINSTANCEPOLICY' } as const;

export const entry = defineProblems({
  kinds: {
    'policy-violated': {
      ...common,
      meaning: 'An instance violates the instance policy of its node group.',
      remedy: 'Change the instance or the policy.',
    },
    'test-guest-left': {
      ...common,
      meaning: 'A burn-in has left a test guest behind.',
      remedy: 'Run `skein cluster burnin --clean-up`.',
    },
  },
  find: (facts) => [...violations(facts), ...testGuests(facts)],
});
