/** Collects the facts that no single host reports: the space in the shared directory, and the other sites. */
import { poolOf } from '../../../config/disk-templates.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Cluster } from '../../../config/model.ts';
import { within } from '../../../runtime/within.ts';
import type { Member } from '../../base/member-types.ts';
import { spaceOfPool } from '../../local/guests/pools.ts';
import { surveySites } from '../../local/sites/status/survey.ts';
import type { Facts } from '../problems/facts.ts';
import type { Unchecked, VerifyView } from '../problems/verify-view.ts';

export type SharedFacts = Required<Pick<VerifyView, 'sites' | 'shared_directory' | 'unchecked'>>;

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

/** Collects them now, for `cluster verify`. A fact that cannot be determined is null, and is `unchecked`. */
export async function sharedFacts(
  world: Pick<Member, 'state' | 'drivers'> & Parameters<typeof surveySites>[0],
): Promise<SharedFacts> {
  const unchecked: Unchecked[] = [];
  const attempt = <T>(code: string, what: string, fact: Promise<T>, timeout_ms: number): Promise<T | null> =>
    within(world.env.after, fact, timeout_ms, 'the check').catch((error: Error) => {
      unchecked.push({ code, what, why: error.message });
      return null;
    });
  const [shared_directory, sites] = await Promise.all([
    attempt(
      'EPOOLSPACE',
      'the space in the shared directory',
      sharedDirectorySpace(world),
      directory_timeout_ms,
    ),
    world.state.count('sites') > 0
      ? attempt('ESITE', 'the other sites', surveySites(world), sites_timeout_ms)
      : null,
  ]);
  for (const [name, { check_error }] of sites ?? [])
    if (check_error !== undefined)
      unchecked.push({
        code: 'ESITE',
        what: `whether the standbys from site ${name} can start`,
        why: check_error,
      });
  return { shared_directory, sites, unchecked };
}
