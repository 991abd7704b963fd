/**
 * Asks the nodes for the full details of their OS definitions when a query needs them. The details are too
 * large to send to the leader with every heartbeat.
 */
import type { Cluster } from '../../../config/model.ts';
import type { OsDefinition } from '../../../drivers/os/types.ts';
import type { Member } from '../../base/member-types.ts';
import { createContext } from './context.ts';
import type { QueryWorld } from './types.ts';

const ask_timeout_ms = 2_000;

/** Returns the definitions by node UUID, for the reachable nodes that answer in time. */
export async function surveyOs(
  { mesh, env }: { readonly mesh: Pick<Member['mesh'], 'call'>; readonly env: Member['env'] },
  world: QueryWorld,
): Promise<ReadonlyMap<string, readonly OsDefinition[]>> {
  const { heard } = createContext(world);
  const asked = world.state.list('nodes').filter((node) => node.vm_capable && !node.offline && heard(node));
  const answers = await Promise.all(
    asked.map(async ({ uuid, name, member }) => {
      try {
        const found = await mesh.call(member, 'os.list', {}, { timeout_ms: ask_timeout_ms });
        return [[uuid, found] as const];
      } catch (error) {
        env.log('info', 'cannot list the OS definitions of a node', {
          name,
          error: (error as Error).message,
        });
        return [];
      }
    }),
  );
  return new Map(answers.flat());
}

/**
 * Returns the names of the valid OS definitions that are neither hidden nor blacklisted. Each variant has a
 * name of its own, such as `debootstrap+default`.
 */
export function installableOs(
  { hidden_os, blacklisted_os }: Cluster,
  rows: readonly Record<string, unknown>[],
): string[] {
  const left_out = new Set([...(hidden_os ?? []), ...(blacklisted_os ?? [])]);
  return rows
    .filter(({ name, valid }) => valid === true && !left_out.has(String(name)))
    .flatMap(({ name, variants }) => {
      const known = (variants ?? []) as readonly string[];
      return known.length === 0 ? [String(name)] : known.map((variant) => `${name}+${variant}`);
    })
    .filter((name) => !left_out.has(name))
    .sort();
}
