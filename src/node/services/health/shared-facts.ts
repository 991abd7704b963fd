/** Collects the facts that no single host reports: the space in the shared directory, and the other sites. */
import { poolOf } from '../../../config/disk-templates.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Cluster } from '../../../config/model.ts';
import { within } from '../../../runtime/within.ts';
import type { Member } from '../../base/member-types.ts';
import { spaceOfPool } from '../../local/guests/pools.ts';
import { surveySites } from '../../local/sites/status/survey.ts';
import type { Facts } from '../problems/facts.ts';

export type SharedFacts = Required<Pick<Facts, 'sites' | 'shared_directory'>>;

/** A share that hangs is reported by the hosts, so its space is not worth a long wait. */
const directory_timeout_ms = 2_000;
const sites_timeout_ms = 30_000;

const usesSharedDirectory = ({ enabled_disk_templates }: Cluster): boolean =>
  enabled_disk_templates.some((name) => poolOf(name)?.setting === 'shared_file_storage_dir');

export async function sharedDirectorySpace(
  world: Pick<Member, 'state' | 'drivers'>,
): Promise<Facts['shared_directory']> {
  const cluster = world.state.get('cluster', cluster_key);
  if (cluster === undefined || !usesSharedDirectory(cluster)) return null;
  const location = cluster.shared_file_storage_dir;
  const { total_mib, free_mib, problem } = await spaceOfPool(world, location);
  if (problem !== undefined) throw new Error(problem);
  return { location, total_mib, free_mib };
}

/** Collects them now, for `cluster verify`. A fact that cannot be determined is null. */
export async function sharedFacts(
  world: Pick<Member, 'state' | 'drivers'> & Parameters<typeof surveySites>[0],
): Promise<SharedFacts> {
  const orNull = <T>(fact: Promise<T>, timeout_ms: number): Promise<T | null> =>
    within(world.env.after, fact, timeout_ms, 'the check').catch(() => null);
  const [shared_directory, sites] = await Promise.all([
    orNull(sharedDirectorySpace(world), directory_timeout_ms),
    world.state.count('sites') > 0 ? orNull(surveySites(world), sites_timeout_ms) : null,
  ]);
  return { shared_directory, sites };
}
