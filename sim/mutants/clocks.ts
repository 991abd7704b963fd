/**
 * Mutants (deliberate bugs) that make the code trust the wall clock. Oracle O28 (lifetimes) or O3 (no
 * acknowledged change is lost) must detect each of them.
 */
import type { Edit, Mutant } from './mutant.ts';

const lifetime = 'src/config/lifetimes/lifetime.ts';
const commands = 'src/config/lifetimes/commands.ts';
const duties = 'src/node/cluster/ha/node-duties.ts';
const mutant = (name: string, danger: string, ...edits: Edit[]): Mutant => ({
  name,
  danger,
  simulator: 'clocks',
  edits,
});

export const clock_mutants: readonly Mutant[] = [
  mutant('clock-deletes-sessions', 'One login under a clock that is ahead logs everybody out.', {
    file: 'src/config/access/apply-user.ts',
    find: 'if (!countsLifetimes(draft)) endSessions',
    replace: 'endSessions',
  }),
  mutant('clock-deletes-join-tokens', 'A clock that is ahead deletes join tokens that are still valid.', {
    file: 'src/config/access/apply-token.ts',
    find: ' && !countsLifetimes(draft)',
    replace: '',
  }),
  mutant('clock-ends-lifetimes', 'A leader whose clock is ahead removes sessions and suspensions.', {
    file: commands,
    find: 'lifetime.passed_s >= keptFor(lifetime)',
    replace: '(time >= record.expires || lifetime.passed_s >= keptFor(lifetime))',
  }),
  mutant('expiry-time-ignored', 'A token that expired while the cluster was off is accepted.', {
    file: lifetime,
    find: 'expires <= wall_s || ',
    replace: '',
  }),
  mutant('counted-end-ignored', 'A clock that goes back a little revives an expired token.', {
    file: lifetime,
    find: ' || (lifetime && isOver(lifetime))',
    replace: '',
  }),
  mutant('early-clock-accepted', 'A clock that is years behind revives a token that expired in an outage.', {
    file: lifetime,
    find: "? 'early' : 'valid'",
    replace: "? 'valid' : 'valid'",
  }),
  mutant('timed-tag-stays', 'A suspension that was set under a fast clock prevents failovers for years.', {
    file: 'src/config/lifetimes/timed-records.ts',
    find: 'removeTag(draft, tag, time) }',
    replace: 'undefined }',
  }),
  mutant('clock-arms-ha', 'A new leader whose clock is ahead arms HA during maintenance.', {
    file: duties,
    find: 'lifetime ? 0 : ',
    replace: '',
  }),
  mutant('disarm-restarts-with-each-leader', 'Under a wrong clock, HA stays disarmed while leaders change.', {
    file: duties,
    find: ' && !(lifetime && isOver(lifetime))',
    replace: '',
  }),
  mutant('clock-archives-jobs', 'A leader whose clock is ahead takes all ended jobs out of the queue.', {
    file: 'src/ops/engine/archiver.ts',
    find: 'deps.now_ms() - at_ms >= archive_after_s * 1000',
    replace: 'endedBefore(deps.state, time - archive_after_s).length > 0',
  }),
  mutant('every-clock-blamed', 'The health check blames the hosts whose clocks are right.', {
    file: 'src/ops/clocks-apart.ts',
    find: 'differing.length > others.length / 2',
    replace: 'differing.length > 0',
  }),
];
