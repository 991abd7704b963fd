/** The `health` method of the local API. It answers with or without a leader. */
import * as z from 'zod';
import type { ApiHandler } from '../api/api-server.ts';
import { methodTable } from '../api/method-table.ts';
import type { Member } from '../member-types.ts';
import type { FactCollector } from './collect-facts.ts';
import type { Health, Readable } from './health-types.ts';
import { everything, summarize } from './summarize.ts';

const patterns = z.array(z.string());
const health_schema = z.object({ readable: z.object({ node: patterns, instance: patterns }).optional() });

export async function readHealth(
  member: Member,
  collector: FactCollector,
  readable: Readable = everything,
): Promise<Health> {
  const facts = await collector.read();
  const stale_s = Math.round((member.env.now_ms() - member.appliedAt()) / 1000);
  return summarize(facts, readable, facts.leader === null ? stale_s : null);
}

export function healthMethods(member: Member, collector: FactCollector): ReadonlyMap<string, ApiHandler> {
  const { methods, on } = methodTable();
  on('health', health_schema, ({ readable }) => readHealth(member, collector, readable));
  return methods;
}
