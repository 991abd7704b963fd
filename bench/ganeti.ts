/**
 * Compares a real Ganeti with Skein, both running on this machine at the same time. It measures commands,
 * jobs and memory. Ganeti has one node, so it replicates nothing. Skein has three nodes, two of which must
 * store each change on disk before it is acknowledged.
 */
import { readFileSync } from 'node:fs';
import type { Lab, LabNode } from '../cli/lab/lab.ts';
import { connectApi } from '../src/node/services/api/api-client.ts';
import { ganetiPrograms, type RunCommand } from '../test/conformance/ganeti/peer.ts';
import { type RealGaneti, startGaneti } from '../test/conformance/ganeti/real-ganeti.ts';
import { nowMs } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';

import { jobsTogether, oneJob, together } from './job.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { pidsOf, pssMib } from './node-cost.ts';
import { settled, withLab } from './skein-lab.ts';

interface Step {
  readonly name: string;
  readonly line: string;
  /** The goal, as the factor by which Skein should be faster. */
  readonly times: number;
}

const name = 'bench';
const looks: readonly Step[] = [
  { name: 'gnt-instance list', line: 'gnt-instance list', times: 3 },
  { name: 'gnt-cluster info', line: 'gnt-cluster info', times: 3 },
];
const life: readonly Step[] = [
  {
    name: 'instance add',
    line: `gnt-instance add -t diskless -H fake -o noop --no-nics --no-name-check --no-ip-check --no-start -n n1 ${name}`,
    times: 5,
  },
  { name: 'instance startup', line: `gnt-instance startup ${name}`, times: 5 },
  { name: 'instance shutdown', line: `gnt-instance shutdown ${name}`, times: 5 },
  { name: 'instance remove', line: `gnt-instance remove -f ${name}`, times: 5 },
];

async function timed(run: RunCommand, line: string): Promise<number> {
  const begun_ms = nowMs();
  const { code, stderr } = await run(line.split(' '));
  if (code !== 0) throw new Error(`${line}: status ${code}\n${stderr}`);
  return nowMs() - begun_ms;
}

/** Times each command on Ganeti and on Skein alternately, so that a load peak affects both. */
async function commands(
  context: BenchContext,
  theirs: RunCommand,
  ours: RunCommand,
  steps: readonly Step[],
): Promise<void> {
  const series = steps.map((step) => ({
    step,
    theirs: measureSeries(context, `ganeti/${step.name}/ganeti`, 'ms'),
    ours: measureSeries(context, `ganeti/${step.name}/skein`, 'ms'),
  }));
  for (let round = 0; round < context.trials; round++)
    for (const one of series) {
      context.signal.throwIfAborted();
      one.theirs.add(await timed(theirs, one.step.line));
      one.ours.add(await timed(ours, one.step.line));
    }
  for (const one of series) {
    const ratio = one.theirs.emit('as typed') / one.ours.emit('as typed');
    emitRatio(context, `ganeti/${one.step.name}`, ratio, { kind: 'at-least', value: one.step.times });
  }
}

/**
 * Returns the time in ms for `count` concurrent no-op jobs, submitted through Ganeti's own client library.
 */
async function theirJobs(real: RealGaneti, count: number): Promise<number> {
  const program = readFileSync(new URL('ganeti-jobs.py', import.meta.url), 'utf8');
  const argv = ['/usr/bin/python3', '-c', program, String(count)];
  const { code, stdout, stderr } = await real.run(argv, 600_000);
  if (code !== 0) throw new Error(`ganeti-jobs.py: status ${code}\n${stderr}`);
  return Number(stdout);
}

async function jobs(context: BenchContext, real: RealGaneti, node: LabNode): Promise<void> {
  const clients = await Promise.all([connectApi(node.socket), connectApi(node.socket)]);
  const kinds = [
    { name: 'no-op job', rounds: context.trials, count: 1, times: 10, ours: () => oneJob(clients[0]) },
    {
      name: `${together} no-op jobs together`,
      rounds: context.quick ? 1 : 3,
      count: together,
      times: 50,
      ours: () => jobsTogether(clients),
    },
  ];
  try {
    for (const kind of kinds) {
      const theirs = measureSeries(context, `ganeti/${kind.name}/ganeti`, 'ms');
      const ours = measureSeries(context, `ganeti/${kind.name}/skein`, 'ms');
      for (let round = 0; round < kind.rounds; round++) {
        context.signal.throwIfAborted();
        theirs.add(await theirJobs(real, kind.count));
        ours.add(await kind.ours());
      }
      const ratio = theirs.emit('submission to end') / ours.emit('submission to end, through a follower');
      emitRatio(context, `ganeti/${kind.name}`, ratio, { kind: 'at-least', value: kind.times });
    }
  } finally {
    for (const client of clients) client.close();
  }
}

function memory(context: BenchContext, real: RealGaneti, lab: Lab): void {
  const theirs = measureSeries(context, 'ganeti/memory/ganeti', 'MiB');
  const ours = measureSeries(context, 'ganeti/memory/skein', 'MiB');
  const sum = (pids: readonly number[]): number => pids.reduce((all, pid) => all + pssMib(pid), 0);
  const daemons = real.processes().filter(({ command }) => /ganeti-\w+d\b|ganeti-rapi/.test(command));
  theirs.add(sum(daemons.map(({ pid }) => pid)));
  for (const node of lab.nodes) ours.add(sum(pidsOf(node)));
  const ratio =
    ours.emit('PSS of keeper and agent, three nodes') / theirs.emit('PSS of the daemons on the master');
  emitRatio(context, 'ganeti/memory', ratio, { kind: 'below', value: 1.5 });
}

export const ganeti: Figure = {
  name: 'ganeti',
  summary:
    'commands, jobs and memory beside a real Ganeti 3.0 (Debian 12, installed for the moment and in memory)',
  root: true,
  needs: [],
  usual_trials: 10,
  async run(context) {
    const real = await startGaneti();
    try {
      await withLab(async (lab) => {
        const { followers } = await settled(lab);
        const [follower] = followers;
        if (!follower) throw new Error('a lab without followers');
        const ours = ganetiPrograms(lab, follower);
        const theirs: RunCommand = (argv) => real.run(argv);
        for (const look of looks) await Promise.all([theirs, ours].map((run) => timed(run, look.line)));
        await commands(context, theirs, ours, looks);
        await commands(context, theirs, ours, life);
        await jobs(context, real, follower);
        memory(context, real, lab);
      });
    } finally {
      await real.close();
    }
  },
};
