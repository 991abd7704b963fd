/** `skein ha what-if` and `skein ha history`: what a node's failure would do, and what past failures did. */
import type { Command } from 'commander';
import type { FailoverReport, WhatIf } from '../../../src/node/services/api/api-types.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Register } from '../../runtime/register.ts';

export function whatIfLines({
  node,
  quorum,
  quorum_reason,
  restarted,
  stay_down,
  stopped,
  lose_replica,
  stalled = [],
  checks = [],
}: WhatIf): string[] {
  const voters = `${quorum.voters_left} of ${quorum.voters} voters would be left${quorum_reason ? `, and ${quorum_reason}` : ''}`;
  const stalls = new Set(stalled.map(({ name }) => name));
  return [
    `If ${node} failed now:`,
    quorum.survives
      ? `  The cluster would keep its quorum: ${voters}.`
      : `  The cluster would lose its quorum: ${voters}. Nothing could be changed or repaired.`,
    ...restarted.map(
      ({ name, to, warning }) => `  ${name} would restart on ${to}${warning ? ` (${warning})` : ''}.`,
    ),
    ...stay_down.map(({ name, reason }) => `  ${name} would stay down: ${reason}.`),
    ...stopped.map((name) => `  ${name} is stopped, and would stay on ${node}.`),
    ...stalled.map(({ name, reason }) => `  ${name} would stall: ${reason}.`),
    ...lose_replica
      .filter((name) => !stalls.has(name))
      .map((name) => `  ${name} would lose its secondary replica.`),
    ...checks.map(({ node: target, age_s }) =>
      age_s === null
        ? `  ${target} has no current result of its start checks; run skein cluster verify.`
        : `  ${target} ran its start checks ${age_s} s ago.`,
    ),
  ];
}

const utc = (time: number): string => new Date(time * 1000).toISOString().slice(0, 19).replace('T', ' ');

export function historyLines(failovers: readonly FailoverReport[]): string[] {
  if (failovers.length === 0) return ['No node failure has been recorded.'];
  return failovers.flatMap((failover) => [
    `Failure of ${failover.node} (times in UTC)`,
    ...failover.timeline.map(
      ({ time, title, detail }) => `  ${utc(time)}  ${title}${detail === null ? '' : `: ${detail}`}`,
    ),
    ...failover.instances
      .filter(({ start }) => start === null)
      .map(({ name }) => `  ${name} was not restarted`),
  ]);
}

export function addFailureCommands(ha: Command, wrap: Parameters<Register>[1]): void {
  addExamples(ha.command('what-if'), 'skein ha what-if host3')
    .description('show where the instances of a node would restart if it failed; changes nothing')
    .argument('<node>')
    .action(
      wrap(async (session, node: string) => {
        const answer = await session.call('ha.what-if', { node });
        if (session.globals.json) session.printJson(answer);
        else session.printLines(whatIfLines(answer));
      }),
    );
  addExamples(ha.command('history'), 'skein ha history')
    .description('show a timeline of each recent node failure, newest first')
    .action(
      wrap(async (session) => {
        const { failovers } = await session.call('ha.history', {});
        if (session.globals.json) session.printJson(failovers);
        else session.printLines(historyLines(failovers));
      }),
    );
}
