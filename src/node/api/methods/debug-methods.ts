/** API methods that only an agent started for tests has. */
import * as z from 'zod';
import type { Command } from '../../../config/commands.ts';
import type { Member } from '../../member-types.ts';
import type { ApiHandler } from '../api-server.ts';
import { propose } from '../member-calls.ts';
import { methodTable } from '../method-table.ts';

const propose_schema = z.object({ command: z.custom<Command>() });
const crash_schema = z.object({
  job: z.number().int().positive(),
  entry: z.number().int().nonnegative().nullable(),
  moment: z.enum(['before', 'during', 'after']),
});

export function testMethods(member: Member): ReadonlyMap<string, ApiHandler> {
  const { methods, on } = methodTable();
  const { crash, options } = member;
  if (options.test_hooks) {
    on('test.propose', propose_schema, async ({ command }) => (await propose(member, command)).value);
    on('test.flush', z.object({}), () => member.flush().then(() => null));
  }
  if (crash)
    on('test.crash', crash_schema, async (order) => {
      const seen = crash.seen();
      crash.arm(order);
      return { seen };
    });
  return methods;
}
