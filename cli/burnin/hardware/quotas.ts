/**
 * Checks that each storage pool can be written and has free space. It writes nothing itself, but reads what
 * the hosts have measured for placement. That includes their test writes, which find an exhausted quota even
 * if the file system reports free space.
 */
import type { StoragePoolRow } from '../../../src/node/services/api/api-types.ts';
import { redactUrls } from '../../../src/text/redact.ts';
import type { Host } from '../plan.ts';
import type { Run } from '../run.ts';

const labelOf = ({ name, location }: StoragePoolRow): string => `storage pool ${name ?? location}`;

function faultOf(pool: StoragePoolRow): string | null {
  if (pool.problem) return `${labelOf(pool)} cannot be used: ${pool.problem}`;
  // A volume group has no quota, and is full by design if a thin pool takes all of it.
  if (pool.kind === 'vg' || !pool.total_mib || pool.free_mib !== 0) return null;
  return `${labelOf(pool)} has no free space; raise its quota, or add space`;
}

async function checkHost(run: Run, name: string): Promise<void> {
  const [{ pools }, { problems }] = await Promise.all([
    run.ask((session) => session.call('storage.pools', {})),
    run.ask((session) => session.call('alert.list', {})),
  ]);
  const own = pools.filter(({ node, nodes }) =>
    node === null ? (nodes?.includes(name) ?? true) : node === name,
  );
  for (const pool of own)
    if (!pool.problem && !pool.total_mib)
      run.skipped.push(`the space of ${labelOf(pool)} on node ${name}, because it has not been measured`);
  const faults = own.flatMap((pool) => faultOf(pool) ?? []);
  // The list of pools does not show that one host cannot write to a default directory.
  const failing = problems
    .filter(({ kind, severity }) => kind === 'storage-failing' && severity === 'critical')
    .filter(({ subject }) => subject.type !== 'node' || subject.name === name);
  const texts = faults.length > 0 ? faults : failing.map(({ text }) => text);
  if (texts.length > 0) throw new Error(redactUrls(texts.join('; ')));
}

export async function testQuotas(run: Run, hosts: readonly Host[]): Promise<void> {
  for (const { name } of hosts)
    await run.step({ subject: 'hardware', step: 'space', nodes: [name] }, () => checkHost(run, name));
}
