/** Interprets the output of `virsh dominfo`. This module does no I/O. */

import type { Argv, GuestState, Obstacle } from '../types.ts';

const states_without_remedy = new Map([
  ['paused', 'it is paused (virsh resume continues it)'],
  ['pmsuspended', 'it is suspended to memory (virsh dompmwakeup wakes it)'],
  ['crashed', 'it has crashed, and its process still exists (virsh destroy ends it)'],
]);

/** @param command Returns the virsh command that applies these words to the domain. */
export function stateOf(dominfo: string, command: (...words: Argv) => Argv): GuestState {
  const field = (name: string): string => new RegExp(`\\n${name}: +(.*)`).exec(dominfo)?.[1] ?? '';
  const obstacles: Obstacle[] = [];
  const refuse = (reason: string): number => obstacles.push({ reason, remedy: null });
  for (const [name, ...flags] of [['Autostart'], ['Autostart Once', '--once']] as const)
    if (field(name) === 'enable')
      obstacles.push({
        reason: `it starts automatically ${flags.length > 0 ? 'at the next boot of' : 'with'} its host`,
        remedy: { argv: command('autostart', ...flags, '--disable'), undo: command('autostart', ...flags) },
      });
  if (field('Persistent') === 'no')
    refuse('it is transient, so libvirt would forget it at its shutdown (virsh define makes it persistent)');
  if (field('Managed save') === 'yes')
    refuse('it is suspended to a file, so its disks may lack data (virsh start continues it)');
  const state = field('State');
  const reason = states_without_remedy.get(state);
  const is_running = ['running', 'idle', 'in shutdown'].includes(state);
  if (reason !== undefined) refuse(reason);
  if (is_running)
    obstacles.push({
      reason: 'it is running',
      remedy: { argv: command('shutdown'), undo: command('start') },
    });
  const is_known =
    (is_running || reason !== undefined || state === 'shut off') &&
    ['Autostart', 'Persistent', 'Managed save'].every((name) =>
      /^(yes|no|enable|disable)$/.test(field(name)),
    );
  return { obstacles, unknown: is_known ? null : 'virsh dominfo does not report its whole state' };
}
