/** `skein watch`: prints the cluster's events as they happen, and reconnects if the connection breaks. */

import type { ClusterEvent } from '../../../src/node/base/api/api-data.ts';
import { ApiCallError } from '../../../src/node/services/api/api-client.ts';
import { eventText } from '../../../src/text/terms.ts';
import { parseWhole } from '../../options/key-values.ts';
import { formatTime } from '../../output/fields.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import { retry_pauses_ms, type Session } from '../../runtime/session.ts';

interface WatchOptions {
  readonly since: string;
  readonly seconds?: string;
}

export function eventLine(event: ClusterEvent): string {
  return `${formatTime(event.time)} ${event.kind.padEnd(8)} ${event.name === '' ? '' : `${event.name}: `}${eventText(event)}`;
}

async function follow(session: Session, since: number, state: { readonly ended: boolean }): Promise<void> {
  session.terminal.endWithOutput?.();
  let next = since;
  // Events are numbered by their Raft log index. Get the current index, so that another node can continue
  // from there if the answering node dies before the first event. A job query is used because every caller
  // has the right to make it.
  if (since === 0 && session.remote)
    next = (
      await session.call('query2', { what: 'job', fields: ['id'], filter: ['==', 'status', 'running'] })
    ).index;
  for (let attempt = 0; !state.ended; attempt++) {
    try {
      const onEvent = (value: unknown): void => {
        const event = value as ClusterEvent;
        attempt = 0;
        next = Math.max(next, event.index);
        if (session.globals.json) session.print(JSON.stringify(event));
        else session.print(eventLine(event));
      };
      await session.call('events', next === 0 ? {} : { since: next }, { timeout_ms: null, onEvent });
      return;
    } catch (error) {
      if (state.ended) return;
      const pause_ms = retry_pauses_ms[attempt];
      const lost =
        error instanceof ApiCallError &&
        (error.code === 'unknown-outcome' ||
          (['unavailable', 'no-quorum'].includes(error.code) && attempt > 0));
      if (!lost || pause_ms === undefined) throw error;
      session.terminal.err(`skein: ${error.message}; reconnecting in ${pause_ms / 1000} s\n`);
      await session.disconnect();
      await new Promise((resolve) => setTimeout(resolve, pause_ms));
    }
  }
}

export const register: Register = (program, wrap) => {
  addExamples(program.command('watch'), 'skein watch', 'skein watch --seconds 60 --json')
    .description('print cluster events as they happen, until Ctrl-C')
    .option('--since <index>', 'start at this Raft log index; 0 means now', '0')
    .option('--seconds <n>', 'stop after this many seconds')
    .action(
      wrap(async (session, options: WatchOptions) => {
        const since = parseWhole(options.since, '--since');
        const seconds = options.seconds === undefined ? null : Number(options.seconds);
        if (seconds !== null && !(seconds > 0))
          throw usageError(
            `invalid --seconds "${options.seconds}": expected a positive number`,
            '--seconds 5',
          );
        const state = { ended: false };
        const over = Promise.withResolvers<void>();
        const end = (): void => {
          state.ended = true;
          over.resolve();
        };
        const undo = session.terminal.onInterrupt(end);
        const timer = seconds === null ? null : setTimeout(end, seconds * 1000);
        try {
          await Promise.race([follow(session, since, state), over.promise]);
        } finally {
          undo();
          if (timer) clearTimeout(timer);
        }
      }),
    );
};
