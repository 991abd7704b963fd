/** Reports the moves between clusters that an administrator must decide. */
import { unsettledAdvice } from '../../../../../config/instances/unsettled-move.ts';
import { jobKey } from '../../../../../config/keys.ts';
import { aboutInstance, type Facts } from '../../facts.ts';
import { defineProblems, type Found } from '../../problem.ts';

function find({ state }: Facts): readonly Found<'move-unsettled'>[] {
  return state.list('instances').flatMap((instance): readonly Found<'move-unsettled'>[] => {
    const { name, unsettled_move: move } = instance;
    if (move === undefined || state.get('jobs', jobKey(move.job))?.end_timestamp === null) return [];
    return [
      {
        ...aboutInstance(instance),
        ...unsettledAdvice(name, move.stage),
        kind: 'move-unsettled',
        command: `skein job info ${move.job}`,
        since: move.time,
      },
    ];
  });
}

export const entry = defineProblems({
  kinds: {
    'move-unsettled': {
      meaning:
        'An instance stays offline until you [decide its move between clusters](../guide/move-instance.md#if-the-move-fails).',
      remedy: 'Keep the instance in one of the two clusters.',
      severity: 'critical',
      alert_after_s: 0,
      code: 'EINSTANCEDOWN',
    },
  },
  find,
});
