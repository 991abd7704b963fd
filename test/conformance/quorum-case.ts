/**
 * Runs one case of etcd's quorum test data against the quorum arithmetic of `src/consensus`, and formats the
 * result as the data does. Each case also checks invariants that hold for every quorum. A violation is added
 * to the output, which then differs from the expected one.
 */
import {
  majorityReached,
  majorityVote,
  quorumReached,
  quorumVote,
  type VoteResult,
} from '../../src/consensus/arithmetic.ts';
import type { MemberId } from '../../src/consensus/types.ts';
import { type Case, valuesOf } from './datadriven.ts';

/** The voters of both halves of a joint configuration. `joint` is null for a single majority. */
interface Halves {
  readonly voters: readonly MemberId[];
  readonly joint: readonly MemberId[] | null;
}

type Reached = (id: MemberId) => number | undefined;

const vote_names: Readonly<Record<VoteResult, string>> = {
  won: 'VoteWon',
  pending: 'VotePending',
  lost: 'VoteLost',
};

/** Returns the case's output with Skein's arithmetic. @throws RangeError if it is not a quorum case */
export function runQuorumCase(of: Case): string {
  const halves = halvesOf(of);
  switch (of.command) {
    case 'committed':
      return committed(halves, givenTo(halves, of, 'idx', indexOf));
    case 'vote':
      return voted(halves, givenTo(halves, of, 'votes', voteOf));
    default:
      throw new RangeError(`line ${of.line}: unknown command ${of.command}`);
  }
}

function halvesOf(of: Case): Halves {
  const unknown = of.args.find(([key]) => !['cfg', 'cfgj', 'idx', 'votes'].includes(key));
  if (unknown !== undefined) throw new RangeError(`line ${of.line}: unknown argument ${unknown[0]}`);
  const ids = (texts: readonly string[]) => texts.map((text) => numberOf(text));
  const joint = valuesOf(of, 'cfgj');
  return {
    voters: ids(valuesOf(of, 'cfg') ?? []),
    joint: joint === undefined ? null : joint[0] === 'zero' ? [] : ids(joint),
  };
}

/**
 * Maps each distinct voter, in order of appearance, to its value in the argument `key`. A voter with `_` has
 * no value.
 */
function givenTo<T>(
  { voters, joint }: Halves,
  of: Case,
  key: string,
  read: (text: string) => T,
): ReadonlyMap<MemberId, T> {
  const ids = [...new Set([...voters, ...(joint ?? [])])];
  const texts = valuesOf(of, key) ?? [];
  if (texts.length !== ids.length) {
    throw new RangeError(`line ${of.line}: ${texts.length} values for ${ids.length} voters`);
  }
  const given = new Map<MemberId, T>();
  ids.forEach((id, at) => {
    const text = texts[at]!;
    if (text !== '_') given.set(id, read(text));
  });
  return given;
}

function numberOf(text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new RangeError(`"${text}": expected a positive number`);
}

const indexOf = numberOf;

function voteOf(text: string): boolean {
  if (text === 'y' || text === 'n') return text === 'y';
  throw new RangeError(`vote "${text}": expected y, n or _`);
}

// ---------------------------------------------------------------- committed

function committed({ voters, joint }: Halves, given: ReadonlyMap<MemberId, number>): string {
  const reached: Reached = (id) => given.get(id);
  const table = describe([...new Set([...voters, ...(joint ?? [])])], reached);
  if (joint !== null) {
    const index = quorumReached({ voters, voters_outgoing: joint }, reached);
    const swapped = quorumReached({ voters: joint, voters_outgoing: voters }, reached);
    return `${table}${differing(index, swapped, 'symmetry')}${shown(index)}\n`;
  }
  const index = majorityReached(voters, reached);
  const breaches = [
    differing(index, reachedByCounting(voters, reached), 'counting'),
    differing(index, quorumReached({ voters, voters_outgoing: [] }, reached), 'zero-joint quorum'),
    differing(index, quorumReached({ voters, voters_outgoing: voters }, reached), 'self-joint quorum'),
    ...overlaid(voters, given, index),
  ];
  return `${table}${breaches.join('')}${shown(index)}\n`;
}

/** Checks that the commit index stays the same if a voter that is below it falls back further. */
function overlaid(
  voters: readonly MemberId[],
  given: ReadonlyMap<MemberId, number>,
  index: number,
): readonly string[] {
  return voters.flatMap((behind) => {
    const own = given.get(behind);
    if (own === undefined || own >= index) return [];
    return [own - 1, 0].map((lower) => {
      const lowered: Reached = (id) => (id === behind ? lower : given.get(id));
      return differing(index, majorityReached(voters, lowered), `overlay ${behind} at ${lower}`);
    });
  });
}

/**
 * Computes the commit index from its definition: the highest index that more than half of the voters have.
 */
function reachedByCounting(voters: readonly MemberId[], reached: Reached): number {
  if (voters.length === 0) return Number.POSITIVE_INFINITY;
  const candidates = [0, ...voters.map((id) => reached(id) ?? 0)];
  const have = (index: number) => voters.filter((id) => (reached(id) ?? 0) >= index).length;
  return Math.max(...candidates.filter((index) => 2 * have(index) > voters.length));
}

function differing(index: number, other: number, via: string): string {
  return other === index ? '' : `${shown(other)} <-- via ${via}\n`;
}

function shown(index: number): string {
  return index === Number.POSITIVE_INFINITY ? '∞' : String(index);
}

/**
 * Formats the table that precedes the result, with a row for each voter in the order of their IDs. A row's
 * bar is as long as the number of voters with a lower index, and is `?` if the voter's index is unknown. If
 * several voters have the same index, only the first has a bar.
 */
function describe(voters: readonly MemberId[], reached: Reached): string {
  if (voters.length === 0) return '<empty majority quorum>';
  const width = voters.length;
  const by_id = [...voters].sort((a, b) => a - b);
  const rank = (id: MemberId, index: number): number => {
    if (by_id.find((other) => reached(other) === index) !== id) return 0;
    return by_id.filter((other) => (reached(other) ?? 0) < index).length;
  };
  const rows = by_id.map((id) => {
    const index = reached(id);
    const bar =
      index === undefined ? `?${' '.repeat(width)}` : `${'x'.repeat(rank(id, index))}>`.padEnd(width + 1);
    return `${bar} ${String(index ?? 0).padStart(5)}    (id=${id.toString(16)})\n`;
  });
  return `${' '.repeat(width)}    idx\n${rows.join('')}`;
}

// ---------------------------------------------------------------- vote

function voted({ voters, joint }: Halves, given: ReadonlyMap<MemberId, boolean>): string {
  const vote = (id: MemberId) => given.get(id);
  const result =
    joint === null ? majorityVote(voters, vote) : quorumVote({ voters, voters_outgoing: joint }, vote);
  const others: readonly (readonly [via: string, VoteResult])[] =
    joint === null
      ? [
          ['zero-joint quorum', quorumVote({ voters, voters_outgoing: [] }, vote)],
          ['self-joint quorum', quorumVote({ voters, voters_outgoing: voters }, vote)],
        ]
      : [['symmetry', quorumVote({ voters: joint, voters_outgoing: voters }, vote)]];
  const breaches = others.filter(([, other]) => other !== result);
  return [
    ...breaches.map(([via, other]) => `${vote_names[other]} <-- via ${via}\n`),
    `${vote_names[result]}\n`,
  ].join('');
}
