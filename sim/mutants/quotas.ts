/** Mutants (deliberate bugs) in the quotas of projects. The quota oracle O18 must detect each of them. */
import type { Edit, Mutant } from './mutant.ts';

const quota = 'src/config/projects/quota.ts';
const mutant = (name: string, danger: string, ...edits: Edit[]): Mutant => ({
  name,
  danger,
  simulator: 'quotas',
  edits,
});
const judges_all: Edit = {
  file: quota,
  find: ' || asked[resource] <= (own?.amount[resource] ?? 0)',
  replace: '',
};

export const quota_mutants: readonly Mutant[] = [
  mutant('quota-ignores-snapshots', 'A project fills the storage with snapshots.', {
    file: 'src/config/projects/usage.ts',
    find: 'temporary ? [] : volumes',
    replace: 'temporary ? [] : []',
  }),
  mutant('quota-ignores-holds', 'Concurrent jobs each get the last of a quota.', {
    file: quota,
    find: 'used[resource] + held + ',
    replace: 'used[resource] + ',
  }),
  mutant('quota-refuses-late', 'A job creates disks and unplugs devices before it is refused.', {
    file: 'src/config/projects/commands.ts',
    find: 'holdQuota(draft, trial, { job, op });',
    replace: '',
  }),
  mutant('quota-blocks-lowering', 'A project that is over its quota cannot get below it.', judges_all, {
    file: quota,
    find: 'sameData(rise, no_usage)',
    replace: 'sameData(difference, no_usage)',
  }),
  mutant('quota-blocks-failover', 'The guests of a project that is over its quota stay down.', {
    file: quota,
    find: 'if (instance?.project) add(',
    replace:
      "if (instance?.project && (sign > 0 || instance.owner === change.after.get('instances', uuid)?.owner)) add(",
  }),
];
