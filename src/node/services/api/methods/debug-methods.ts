/** API methods that only an agent started with SKEIN_TEST=1 has. */
import * as z from 'zod';
import type { Command } from '../../../../config/commands.ts';
import { propose } from '../../../base/api/member-calls.ts';
import { clusterMethod, no_params } from '../../../base/api/method.ts';
import type { Member } from '../../../base/member-types.ts';

export const test_methods = {
  'test.propose': clusterMethod({
    params: z.object({ command: z.custom<Command>() }),
    enabled: ({ options }: Member) => options.test_hooks,
    access: 'root',
    run: async (member, { command }): Promise<unknown> => (await propose(member, command)).value,
  }),
  /** Writes this agent's state to its snapshot file (the state image) now. */
  'test.flush': clusterMethod({
    params: no_params,
    enabled: ({ options }: Member) => options.test_hooks,
    access: 'root',
    run: (member) => member.flush().then(() => null),
  }),
  /**
   * Makes this agent's process crash at the `entry`-th Raft log entry that it proposes for the job. If
   * `entry` is null, it only counts entries. Returns the number of entries that were counted since the
   * previous call.
   */
  'test.crash': clusterMethod({
    params: z.object({
      job: z.number().int().positive(),
      entry: z.number().int().nonnegative().nullable(),
      moment: z.enum(['before', 'during', 'after']),
    }),
    enabled: ({ crash }: Member) => Boolean(crash),
    access: 'root',
    async run(member, order) {
      const seen = member.crash!.seen();
      member.crash!.arm(order);
      return { seen };
    },
  }),
};
