/**
 * `skein cluster balance`: plans or runs the moves that balance the cluster. This file also parses
 * `skein cluster modify --balancing`.
 */
import type { Command } from 'commander';
import { parseKeyValues, parseWhole } from '../../options/key-values.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

export interface BalanceOptions extends SubmitOptions {
  readonly nodeGroup?: string;
  readonly run?: boolean;
  readonly allowRestart?: boolean;
  readonly measuredLoad?: boolean;
  readonly maxMoves: string;
  readonly minGain: string;
  readonly gainPerGib: string;
  readonly gainPerDownSecond: string;
}

export function describeBalance(command: Command): Command {
  return addSubmitOptions(
    addExamples(
      command,
      { note: 'Show the plan', line: 'skein cluster balance' },
      { note: 'Run at most five moves', line: 'skein cluster balance --run --max-moves 5' },
    ),
  )
    .description('show the instance moves that would balance the cluster, or run them')
    .option('-g, --node-group <group>', 'balance only this node group')
    .option('--run', 'run the moves one at a time, planning again after each')
    .option('--allow-restart', 'with --run: stop and restart instances that cannot be live-migrated')
    .option('--measured-load', 'weigh instances by their CPU use of the last ten minutes')
    .option('-l, --max-moves <n>', 'maximum number of moves for each node group', '50')
    .option('--min-gain <score>', 'minimum improvement of the cluster score for a move', '0.01')
    .option(
      '--gain-per-gib <score>',
      'extra improvement required for each GiB of memory that a move copies',
      '0',
    )
    .option('--gain-per-down-second <score>', 'extra improvement required for each second of downtime', '0');
}

function score(name: string, text: string): number {
  const value = Number(text);
  if (text !== '' && value >= 0 && Number.isFinite(value)) return value;
  throw usageError(`--${name}: invalid value "${text}": expected a number, 0 or above`, `--${name} 0.01`);
}

/**
 * Parses the value of `skein cluster modify --balancing`. The job checks the names and values of the
 * settings.
 */
export function balancingChange(text: string): 'on' | 'off' | Record<string, number | boolean | string> {
  if (text === 'on' || text === 'off') return text;
  const settings = Object.entries(parseKeyValues(text, '--balancing')).map(([key, value]) => {
    if (value === null || value === '')
      throw usageError(`--balancing: ${key} needs a value`, `--balancing ${key}=VALUE`);
    const words: Record<string, boolean> = { yes: true, no: false, true: true, false: false };
    const plain = typeof value === 'string' ? (words[value] ?? value) : value;
    const number = typeof plain === 'string' ? Number(plain) : Number.NaN;
    return [key.replaceAll('-', '_'), Number.isFinite(number) ? number : plain] as const;
  });
  if (settings.length === 0)
    throw usageError('--balancing needs a value: on, off or settings', '--balancing moves-per-hour=4');
  return Object.fromEntries(settings);
}

export async function balanceCommand(session: Session, options: BalanceOptions): Promise<ExitStatus> {
  const limits = {
    max_moves: parseWhole(options.maxMoves, '--max-moves', 1),
    min_gain: score('min-gain', options.minGain),
    gain_per_gib: score('gain-per-gib', options.gainPerGib),
    gain_per_down_s: score('gain-per-down-second', options.gainPerDownSecond),
    ...(options.measuredLoad && { measured_load: true }),
  };
  if (options.run) {
    const group = options.nodeGroup === undefined ? {} : { group_name: options.nodeGroup };
    const allow_restart = options.allowRestart === true;
    return submitJobs(session, [[{ OP_ID: 'OP_BALANCE_RUN', ...limits, ...group, allow_restart }]], options);
  }
  const group = options.nodeGroup === undefined ? {} : { group: options.nodeGroup };
  const { plan, lines } = await session.call('balance.plan', { ...limits, ...group });
  if (session.globals.json) session.printJson(plan);
  else for (const line of lines) session.print(line);
  return exit_status.ok;
}
