/**
 * Mutants (deliberate bugs that a simulator must detect) in how the host's supervisor process fences a Xen
 * domain (docs/internals/fencing.md, "Xen domains").
 */
import type { Mutant } from './mutant.ts';

function mutant(name: string, danger: string, find: string, replace: string): Mutant {
  return {
    name,
    danger,
    simulator: 'xen',
    edits: [{ file: 'src/keeper/xen-domain.ts', find, replace }],
  };
}

export const xen_mutants: readonly Mutant[] = [
  mutant(
    'xen-without-watchdog',
    'A domain keeps running after its keeper was killed, and is started elsewhere.',
    'watchdog !== null &&',
    'watchdog === null ||',
  ),
  mutant(
    'xen-with-softdog',
    'A domain keeps running while dom0 hangs, and is started elsewhere.',
    '!/^software watchdog/i.test(watchdog.identity)',
    'true',
  ),
  mutant(
    'xen-new-domain-not-paused',
    'After a reboot, the guest counts as paused although its new domain is running.',
    '!this.#paused_ids.has(domain.id)',
    'domain.id === 1',
  ),
  mutant(
    'xen-pause-overtakes-unpause',
    'A slow xl unpause resumes a domain that counts as paused.',
    'this.#queue.then(act)',
    'act()',
  ),
  mutant(
    'xen-paused-with-writes-in-flight',
    "A write of a paused domain overwrites its successor's data.",
    'wanted() && !(await this.#tools.isDrained(id))',
    'false',
  ),
  mutant(
    'xen-dying-counts-as-gone',
    "A write of a destroyed domain overwrites its successor's data.",
    'is_final && domains.length === 0',
    'is_final && alive.length === 0',
  ),
  mutant(
    'xen-gone-before-its-monitor',
    'A guest is reported gone while its monitor is still creating a domain that opens its disks.',
    'const is_final = isMonitorGone();',
    'const is_final = true;',
  ),
  mutant(
    'xen-gone-if-xl-fails',
    'A running domain is reported gone because xl could not list it.',
    'last_error = message;',
    'return;',
  ),
];
