/** `skein repair`: automatic repair, and Ganeti's tags that suspend it (docs/reference/repair.md). */

import type { OpInput } from '../../../src/config/model.ts';
import { conditionText } from '../../../src/text/terms.ts';
import { parseDuration } from '../../options/sizes.ts';
import { formatTime } from '../../output/fields.ts';
import { formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { type Target, tagsOfTarget, targetOf } from '../cluster/tag.ts';

const suspend_tag = 'ganeti:watcher:autorepair:suspend';
/**
 * The prefix of the tag that records Ganeti's `gnt-cluster watcher pause`. The end time of the pause follows
 * it. It must match the tag that src/config/ha/watcher-pause.ts reads.
 */
const pause_prefix = 'ganeti:watcher:pause:until:';

function parseTarget(words: readonly string[], verb: string): Target {
  const target = targetOf(words.length === 0 ? ['cluster'] : words);
  if (target.rest.length > 0)
    throw usageError(`unexpected argument "${target.rest[0]}"`, `skein repair ${verb} node n1`);
  return target;
}

/** Returns only the tags that suspend repair. */
const suspensions = (tags: readonly string[]): readonly string[] =>
  tags.filter((tag) => tag === suspend_tag || tag.startsWith(`${suspend_tag}:`));

const withPauses = (tags: readonly string[]): readonly string[] => [
  ...suspensions(tags),
  ...tags.filter((tag) => tag.startsWith(pause_prefix)),
];

function tagsOp(OP_ID: string, { kind, name }: Target, tags: readonly string[]): OpInput {
  return { OP_ID, kind, tags, ...(name === null ? {} : { name }) };
}

/**
 * Returns the leader's time in seconds. The leader's clock decides when a suspension ends, so the end must
 * not be computed from this host's clock. The local time is only the fallback for earlier releases that lack
 * this call.
 */
function leaderTime(session: Session): Promise<number> {
  return session.call('cluster.time', {}).then(
    ({ time }) => time,
    () => Date.now() / 1000,
  );
}

export async function suspendRepair(
  session: Session,
  words: readonly string[],
  options: SubmitOptions & { readonly for?: string; readonly pause_watcher?: true },
): Promise<ExitStatus> {
  const target = parseTarget(words, 'suspend');
  const { for: duration } = options;
  const for_s = duration === undefined ? null : parseDuration(duration, '--for');
  const until_s = for_s === null ? null : Math.ceil(await leaderTime(session)) + for_s;
  const tag = until_s === null ? suspend_tag : `${suspend_tag}:${until_s}`;
  const tags = options.pause_watcher ? [tag, `${pause_prefix}${until_s}`] : [tag];
  const before = withPauses(await tagsOfTarget(session, target)).filter((other) => !tags.includes(other));
  // Add the new tag before removing the old tags, so that repair stays suspended throughout.
  const ops = [
    tagsOp('OP_TAGS_SET', target, tags),
    ...(before.length === 0 ? [] : [tagsOp('OP_TAGS_DEL', target, before)]),
  ];
  return submitJobs(session, [ops], options);
}

export async function resumeRepair(
  session: Session,
  words: readonly string[],
  options: SubmitOptions,
): Promise<ExitStatus> {
  const target = parseTarget(words, 'resume');
  const tags = withPauses(await tagsOfTarget(session, target));
  if (tags.length > 0) return submitJobs(session, [[tagsOp('OP_TAGS_DEL', target, tags)]], options);
  session.terminal.err(`No repair suspension is set on ${target.name ?? 'the cluster'}.\n`);
  return exit_status.ok;
}

const columns = [
  { title: 'Object', align: 'left' },
  { title: 'State', align: 'left' },
] as const;

async function status(session: Session): Promise<void> {
  const rows: (readonly [string, string])[] = [];
  for (const resource of ['cluster', 'group', 'node', 'instance'] as const) {
    for (const row of await session.query(resource, [], false)) {
      const what = resource === 'cluster' ? 'cluster' : `${resource} ${row.name}`;
      for (const tag of suspensions((row.tags ?? []) as readonly string[])) {
        const until = tag.slice(suspend_tag.length + 1);
        const over = until !== '' && Number(until) <= Date.now() / 1000;
        const when = until === '' ? 'until it is resumed' : `until ${formatTime(Number(until))} UTC`;
        rows.push([what, over ? `was suspended ${when}` : `suspended ${when}`]);
      }
      if (resource === 'node' && row.health !== 'member')
        rows.push([what, `${row.health}: ${row.health_reason}`]);
    }
  }
  for (const job of await session.query('job', [], false)) {
    const [reason] = (job.reason ?? []) as readonly (readonly [string, string, number])[];
    if (reason?.[0] !== 'skein:repair' || job.end_ts !== null) continue;
    rows.push([`job ${job.id}`, `${job.status} ${job.summary}: ${reason[1]}`]);
  }
  if (session.globals.json) session.printJson(rows.map(([what, state]) => ({ what, state })));
  else if (rows.length === 0) session.print('No repairs are running or suspended.');
  else {
    // `conditionText` replaces the raw value of a node's `health` field with a word for people. Only the
    // table does that, and the JSON output keeps the raw value.
    const shown = rows.map(([what, state]) => [what, conditionText(state)]);
    session.printLines(formatTable(columns, shown, { headers: true, separator: null }));
  }
}

const what = 'cluster (the default), group NAME, node NAME or instance NAME';

export const register: Register = (program, wrap) => {
  const repair = program.command('repair').description('show, suspend and resume automatic repair');
  addSubmitOptions(
    addExamples(repair.command('suspend'), 'skein repair suspend node n3 --for 2h', {
      note: 'Suspend repair in the whole cluster until it is resumed',
      line: 'skein repair suspend',
    }),
  )
    .description(
      'suspend automatic failover and migration; crashed instances still restart on their own node',
    )
    .argument('[what...]', what)
    .option('--for <time>', 'resume automatically after this time, such as 2h')
    .action(
      wrap((session, words: string[], options: SubmitOptions & { readonly for?: string }) =>
        suspendRepair(session, words, options),
      ),
    );
  addSubmitOptions(addExamples(repair.command('resume'), 'skein repair resume node n3'))
    .description('resume automatic repair')
    .argument('[what...]', what)
    .action(
      wrap((session, words: string[], options: SubmitOptions) => resumeRepair(session, words, options)),
    );
  addExamples(repair.command('status'), 'skein repair status')
    .description('show suspensions, unhealthy nodes and running repairs')
    .action(wrap((session) => status(session)));
};
