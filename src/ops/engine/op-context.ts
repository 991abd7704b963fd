/**
 * The context of one running op: turns what an opcode asks for into recorded steps.
 *
 * Guarantees: a step that the log calls finished is never acted on again; an open one is called again under
 * the same key; a step other than the recorded one stops the op. Steps are numbered when they are asked for,
 * so an opcode may ask for several at once as long as it asks in the same order each time. After the point of
 * no return every step carries the undo `keep`, which tells a leader that never saw this run that nothing of
 * this op is to be undone.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Command } from '../../config/commands.ts';
import { jobKey } from '../../config/keys.ts';
import type { Step } from '../../config/model.ts';
import type { ErrorInfo } from '../../errors/error-info.ts';
import type { Foretold } from '../hooks/hook-spec.ts';
import { memberText } from '../members/member-text.ts';
import { NodeCallError, type OpContext, OpError, type Progress } from '../types.ts';
import type { NodeVerifyReport } from '../verbs/host-verbs.ts';
import { toPlain } from './args-hash.ts';
import { nodeName, runNodeStep } from './node-step.ts';
import { EngineStopped } from './op-result.ts';
import { consensusOutcome, messageOf, type Session } from './session.ts';
import { createStepJournal, refusable, type StepJournal } from './step-journal.ts';
import { tellWait } from './waiting.ts';

/** What {@link OpContext} needs beyond the shared contract. */
export interface RunContext extends OpContext {
  /**
   * A configuration change whose commands are made at the last moment, from facts of this leader and this
   * moment (evidence!), without an await in between. null from `make`: not now; nothing is recorded and null
   * is returned. A replay returns what was recorded and does not call `make`.
   */
  commitNow(name: string, make: () => readonly Command[] | null): Promise<readonly unknown[] | null>;
  /** The name of the recorded step that a replay asks for next; null if nothing is recorded from here on. */
  upcoming(): string | null;
  /** Tells hooks, before the first act, what the opcode has decided that its parameters do not say. */
  foretell(told: Foretold): void;
  readonly promised: Session['promised'];
  /** What a dry run answers in place of null; plain data. */
  answerIfDry(result: unknown): void;
  /** Gives an opcode that succeeds a reason beside its result, for problems that it has found. */
  reportProblems(info: ErrorInfo): void;
  /** Not recorded: waits, or throws when cancellation was requested. */
  pause(delay_ms: number): Promise<void>;
  /**
   * Not recorded: waits until something holds of the state, of the nodes' reports or of evidence; it is asked
   * whenever one of these has changed. false: the time is up. Throws as `pause` does.
   * @param timeout_ms none where it waits for jobs, which have their own, or for people
   * @param what follows "waiting for", which watchers are told after some seconds; every wait that may last
   * so long has it
   */
  until(holds: () => boolean, timeout_ms?: number, what?: string): Promise<boolean>;
  /** Not recorded: the report of a node. It needs feature level 3. @throws NodeCallError */
  verifyNode(node_uuid: string): Promise<NodeVerifyReport>;
  /**
   * Not recorded: guards the next step by waiting until the node answers (true) or is lost (false). Every
   * leader asks again until that step is recorded, and from then on the result is true. Throws as `pause`
   * does.
   */
  probe(node_uuid: string): Promise<boolean>;
  /** Not recorded: waits a few seconds for a node to apply the present filters, and says why it has not. */
  filterProblems(node_uuid: string): Promise<readonly string[]>;
  /** This leader's own clock, for time limits; not recorded. */
  now_ms(): number;
  /**
   * Wall clock in seconds for the `time` of commands; not recorded, and no part of what a replay compares.
   */
  wall(): number;
  /** Chance, for use inside `learn` only: what is drawn must be recorded. */
  readonly draw: { uuid(): string; random(): number };
  readonly ports: OpContext['ports'];
}

export interface OpRun {
  readonly context: RunContext;
  /** Everything recorded so far, by step number. */
  readonly records: ReadonlyMap<number, Step>;
  readonly past_no_return: boolean;
  /** What the opcode has passed to `reportProblems`. */
  readonly problems: ErrorInfo | undefined;
  /** Called when cancellation was requested: interrupts what can be interrupted. */
  cancel(): void;
  /** Resolves when no step is under way any more. */
  settle(): Promise<void>;
  /** Name of the recorded step that is to be asked for next; null: nothing is recorded from here on. */
  upcoming(): string | null;
  /** Whether every recorded step was asked for again. */
  replayedAll(): boolean;
}

export function createOpRun(session: Session, job: number, op: number, recorded: readonly Step[]): OpRun {
  const { ports } = session;
  const journal = createStepJournal(session, job, op, recorded);
  const { begin, record, checkCanceled } = journal;
  /** Lines of an earlier leader: each is told once. */
  const told = [...(ports.state.get('jobs', jobKey(job))?.ops[op]?.log ?? [])];
  const under_way = new Set<Promise<boolean>>();
  let problems: ErrorInfo | undefined;

  function track<T>(work: Promise<T>): Promise<T> {
    const settled: Promise<boolean> = work.then(
      () => under_way.delete(settled),
      () => under_way.delete(settled),
    );
    under_way.add(settled);
    return work;
  }

  async function learn<T>(name: string, fn: () => T | Promise<T>): Promise<T> {
    const learnt = await record(begin(name, '', 'learn', null, null), async () => {
      try {
        return { result: toPlain(await session.wait(Promise.resolve(fn()))), commands: [] };
      } catch (error) {
        const fate = consensusOutcome(error);
        if (fate === null) throw error;
        session.halt(fate === 'unknown', `${name}: ${messageOf(error)}`);
        throw new EngineStopped();
      }
    });
    return learnt!.result as T;
  }

  async function tell(kind: string, text: unknown): Promise<void> {
    const had = told.findIndex(
      ([, , had_kind, had_text]) => had_kind === kind && isDeepStrictEqual(had_text, text),
    );
    if (had >= 0) told.splice(had, 1);
    if (had >= 0 || journal.upcoming()) return;
    await refusable(session.propose({ type: 'op-log', time: ports.wall_s(), job, op, kind, text }));
  }

  const context: RunContext = {
    job,
    op,
    state: ports.state,
    ports: sessionPorts(session),
    step: (name, node, verb, args, options = {}) => {
      const asked = begin(name, node, verb, args, options.undo ?? null);
      return track(runNodeStep(session, journal, asked, verb, options));
    },
    commit: (name, commands, undo, extra = []) => {
      const data = undo && undo.length > 0 ? { verb: 'commit', args: { commands: undo } } : null;
      const asked = begin(name, '', 'commit', { commands: commands.map(timeless) }, data);
      const work = record(asked, () => Promise.resolve({ result: null, commands: [...commands, ...extra] }));
      return track(work.then((done) => valuesOf(done?.value, commands.length)));
    },
    commitNow: (name, make) => {
      const asked = begin(name, '', 'commit-now', null, null);
      const work = record(asked, () => {
        const commands = make();
        return Promise.resolve(commands && { result: null, commands });
      });
      return track(work.then((done) => done && valuesOf(done.value, 0)));
    },
    learn: (name, fn) => track(learn(name, fn)),
    pointOfNoReturn: journal.pointOfNoReturn,
    time: () => context.learn('time', () => ports.wall_s()),
    uuid: (name) => context.learn(name, () => ports.uuid()),
    log: (text, kind = 'message') => tell(kind, memberText(ports.state, job, text)),
    logImport: (offer) => tell('remote-import', offer),
    progress: (progress) => session.progress({ job, op, step: '', progress }),
    sleep: async (name, ms) => {
      const until = await context.learn(name, () => ports.wall_s() + ms / 1000);
      // Never longer than asked for, whatever became of the wall clock between two leaders.
      const rest_ms = Math.min(ms, Math.max(0, (until - ports.wall_s()) * 1000));
      if (rest_ms > 0 && !journal.upcoming()) await context.pause(rest_ms);
    },
    ...cancelableWaits(session, journal, job, op),
    verifyNode: (node) => session.wait(ports.verifyNode(node, session.signal)),
    filterProblems: (node) => session.wait(ports.filterProblems(node)),
    now_ms: () => ports.now_ms(),
    upcoming: () => journal.upcoming()?.name ?? null,
    foretell: () => undefined,
    promised: session.promised,
    answerIfDry: () => undefined,
    reportProblems(info) {
      problems = info;
    },
    wall: () => ports.wall_s(),
    draw: { uuid: () => ports.uuid(), random: () => ports.random() },
    checkCanceled,
  };

  return {
    context,
    records: journal.records,
    get past_no_return() {
      return journal.past_no_return;
    },
    get problems() {
      return problems;
    },
    cancel: journal.cancel,
    settle: async () => {
      while (under_way.size > 0) await Promise.all([...under_way]);
    },
    upcoming: context.upcoming,
    replayedAll: journal.replayedAll,
  };
}

/** The ports as an opcode gets them: every wait ends with the session. */
function sessionPorts(session: Session): OpContext['ports'] {
  const { ports } = session;
  return {
    placement: {
      choose: (ask, choiceOf) => session.wait(ports.placement.choose(ask, choiceOf)),
      forget: (id) => ports.placement.forget(id),
      report: (ask, supposed) => session.wait(ports.placement.report(ask, supposed)),
    },
    // The others are called only inside `learn`, which ends with the session.
    sites: ports.sites && {
      ...ports.sites,
      checkHere: (questions) => session.wait(ports.sites!.checkHere(questions)),
    },
    query: (question) => session.wait(ports.query(question)),
    live: (node) => ports.live(node),
    evidence: (node, instance) => ports.evidence(node, instance),
    barLease: (node) => session.barLease(node),
    measuredLoad: async () => session.wait(ports.measuredLoad?.() ?? Promise.resolve({})),
    removeMember: (member) => session.wait(ports.removeMember(member)),
    ...(ports.forecast && { forecast: (nodes) => session.wait(ports.forecast!(nodes)) }),
    voters: () => ports.voters(),
    leader: () => ports.leader(),
  };
}

/** Waits that are not recorded, and that a cancellation ends. */
function cancelableWaits(
  session: Session,
  journal: StepJournal,
  job: number,
  op: number,
): Pick<RunContext, 'pause' | 'until' | 'probe'> {
  const { ports } = session;
  const { checkCanceled } = journal;
  const notify = (progress: Progress) => session.progress({ job, op, step: 'wait', progress });
  return {
    probe: async (node) => {
      if (journal.upcoming()) return true;
      const what = `${nodeName(ports.state, node)} to answer`;
      const hush = tellWait(ports, { what, timeout_ms: Number.POSITIVE_INFINITY }, notify);
      const signal = journal.past_no_return
        ? session.signal
        : AbortSignal.any([session.signal, journal.canceled]);
      try {
        await session.wait(ports.ping(node, signal));
        return true;
      } catch (error) {
        checkCanceled();
        if (!(error instanceof NodeCallError)) throw error;
        if (error.code === 'node-lost') return false;
        throw new OpError('OpExecError', `waiting for ${what} failed: ${error.message}`, 'environment_error');
      } finally {
        hush();
      }
    },
    pause: async (delay_ms) => {
      checkCanceled();
      await session.pause(delay_ms, journal.past_no_return ? undefined : journal.canceled);
      checkCanceled();
    },
    until: async (holds, timeout_ms = Number.POSITIVE_INFINITY, what) => {
      const hush = what === undefined ? undefined : tellWait(ports, { what, timeout_ms }, notify);
      try {
        return await session.until(() => {
          if (holds()) return true;
          // A cancellation is a change, too.
          checkCanceled();
          return false;
        }, timeout_ms);
      } finally {
        hush?.();
      }
    },
  };
}

/** Commands as a replay compares them: their time is the proposer's and differs. */
function timeless(command: Command): unknown {
  return { ...command, time: 0 };
}

function valuesOf(value: unknown, count: number): readonly unknown[] {
  return Array.isArray(value) ? value : Array.from({ length: count }, () => null);
}
