/** Reports the moves between clusters that an administrator must decide. This file does no I/O. */
import { unsettledAdvice } from '../../../config/instances/unsettled-move.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Facts, Finding } from './facts.ts';
import { aboutInstance } from './instance-problems.ts';

export function moveProblems({ state }: Facts): readonly Finding[] {
  return state.list('instances').flatMap((instance): readonly Finding[] => {
    const { name, unsettled_move: move } = instance;
    if (move === undefined || state.get('jobs', jobKey(move.job))?.end_timestamp === null) return [];
    return [
      {
        ...aboutInstance(instance),
        ...unsettledAdvice(name, move.stage),
        id: `move-unsettled/${name}`,
        kind: 'move-unsettled',
        severity: 'critical',
        detail: '',
        command: `skein job info ${move.job}`,
        since: move.time,
        alert_after_s: 0,
      },
    ];
  });
}
