/**
 * The context of one running op (an opcode of a job). It turns the opcode's requests, such as calls to nodes
 * and configuration changes, into steps that are recorded in the Raft log. A new leader resumes the op by a
 * replay: it runs the opcode again, and the recorded steps return their recorded results.
 *
 * Guarantees:
 * - A step that the Raft log records as finished is never executed again.
 * - A step that has begun but not finished is called again with the same key.
 * - The op fails if a replay requests a different step than the recorded one.
 *
 * Steps are numbered in the order in which they are requested. An opcode may therefore run several steps at
 * once, as long as it requests them in the same order each time.
 *
 * After the point of no return, every step carries the undo action `keep`. It tells a later leader that
 * nothing of this op may be undone.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Command } from '../../config/commands.ts';
import type { JobCommand } from '../../config/copies/permitted.ts';
import { askAndJudge } from '../../config/copies/questions.ts';
import { type Loss, type Permit, permitWithoutProof } from '../../config/copies/rule.ts';
import { jobKey } from '../../config/keys.ts';
import type { Step } from '../../config/model.ts';
import type { ErrorInfo } from '../../errors/error-info.ts';
import type { Foretold } from '../hooks/hook-spec.ts';
import { memberText } from '../members/member-text.ts';
import type { PreviewIn } from '../preview/effect-types.ts';
import { NodeCallError, type OpContext, OpError, type Progress } from '../types.ts';
import type { NodeVerifyReport } from '../verbs/host-verbs.ts';
import { toPlain } from './args-hash.ts';
import { nodeName, runNodeStep } from './node-step.ts';
import { EngineStopped } from './op-result.ts';
import { consensusOutcome, messageOf, type Session } from './session.ts';
import { createStepJournal, refusable, type StepJournal } from './step-journal.ts';
import { tellWait } from './waiting.ts';

/** The {@link OpContext} of the shared contract, with the additional methods that opcodes need. */
export interface RunContext extends OpContext {
  /**
   * Commits a configuration change whose commands `make` builds at the last moment, with no await before the
   * proposal. Use it for commands that depend on the current knowledge of this leader, such as fencing
   * evidence. If `make` returns null, nothing is recorded and the result is null. A replay returns the
   * recorded result and does not call `make`.
   */
  commitNow(name: string, make: () => readonly JobCommand[] | null): Promise<readonly unknown[] | null>;
  /**
   * Takes shared locks without waiting, in place of those that the job has borrowed before, and returns the
   * names of those that other jobs hold exclusively. The result is not recorded, so call it inside `learn`.
   */
  borrowLocks(names: readonly string[]): readonly string[];
  /** The name of the recorded step that a replay asks for next; null if nothing is recorded from here on. */
  upcoming(): string | null;
  /** Whether the opcode has passed its point of no return. A replay knows that from its first step on. */
  isPastNoReturn(): boolean;
  /**
   * Passes decisions of the opcode that are not in its parameters on to the hooks. Call it before the first
   * change.
   */
  foretell(logged: Foretold): void;
  readonly promised: Session['promised'];
  /** Sets the result that a dry run returns instead of null. It must be plain data. */
  answerIfDry(result: unknown): void;
  /** True in a dry run and in a preview, which both end at the first change. */
  readonly is_dry: boolean;
  /**
   * Says what the opcode would move, restart, create and delete. Call it before the first change. A later
   * call replaces an earlier one, and a real run ignores it.
   */
  intend(intention: (preview: PreviewIn<RunContext>) => unknown): void;
  /**
   * Attaches a machine-readable description of problems to the result of an opcode that succeeds although it
   * has found them.
   */
  reportProblems(info: ErrorInfo): void;
  /** Waits without recording a step. Throws if cancellation was requested. */
  pause(delay_ms: number): Promise<void>;
  /**
   * Waits until `holds` returns true, without recording a step. The condition is evaluated whenever the
   * state, the reports of the nodes or the fencing evidence change. Resolves with false on timeout. Throws if
   * cancellation was requested.
   * @param timeout_ms Omit it when waiting for a person, or for jobs, which have their own timeouts.
   * @param what Completes the message "waiting for …", which watchers of the job see after a few seconds.
   * Every wait that may last so long must give it.
   */
  until(holds: () => boolean, timeout_ms?: number, what?: string): Promise<boolean>;
  /**
   * Fetches the verification report of a node, without recording a step. It needs feature level 3.
   * @throws NodeCallError
   */
  verifyNode(node_uuid: string): Promise<NodeVerifyReport>;
  /**
   * Guards the next step by waiting until the node answers (true) or is lost (false). The probe itself is not
   * recorded, so every new leader repeats it until the next step is recorded. From then on the result is
   * true. Throws if cancellation was requested.
   */
  probe(node_uuid: string): Promise<boolean>;
  /**
   * Returns the permit for the next step to give up a copy, after it has asked the hosts of the surviving
   * copies. Like {@link probe}, it is not recorded, and is repeated until the next step is.
   * @param describe Must read the current state.
   * @throws OpError with the refusal.
   */
  permit(describe: () => Loss): Promise<Permit>;
  /**
   * Waits a few seconds for a node to apply the current packet filters of its guests' NICs. Returns messages
   * that say why it has not applied them. No step is recorded.
   */
  filterProblems(node_uuid: string): Promise<readonly string[]>;
  /** This leader's own clock, for time limits; not recorded. */
  now_ms(): number;
  /**
   * Wall clock in seconds for the `time` of commands; not recorded, and no part of what a replay compares.
   */
  wall(): number;
  /**
   * Sources of randomness. Use them only inside `learn`, because random values must be recorded for the
   * replay.
   */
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
  cutShort: StepJournal['cutShort'];
  /** Resolves when no step is under way any more. */
  settle(): Promise<void>;
  /** Returns the name of the next recorded step to replay, or null if no recorded step is left. */
  upcoming(): string | null;
  /** Returns whether the replay has reached every recorded step. */
  replayedAll(): boolean;
}

export function createOpRun(
  session: Session,
  job: number,
  op: number,
  recorded: readonly Step[],
  borrowLocks: RunContext['borrowLocks'],
): OpRun {
  const { ports } = session;
  const journal = createStepJournal(session, job, op, recorded);
  const { begin, record, checkCanceled } = journal;
  /** The job log lines that an earlier leader has already written. A replay must not write them again. */
  const logged = [...(ports.state.get('jobs', jobKey(job))?.ops[op]?.log ?? [])];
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

  async function logOnce(kind: string, text: unknown): Promise<void> {
    const had = logged.findIndex(
      ([, , had_kind, had_text]) => had_kind === kind && isDeepStrictEqual(had_text, text),
    );
    if (had >= 0) logged.splice(had, 1);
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
    log: (text, kind = 'message') => logOnce(kind, memberText(ports.state, job, text)),
    logImport: (offer) => logOnce('remote-import', offer),
    progress: (progress) => session.progress({ job, op, step: '', progress }),
    sleep: async (name, ms) => {
      const until = await context.learn(name, () => ports.wall_s() + ms / 1000);
      // Never sleep longer than requested, even if the wall clocks of two leaders differ.
      const rest_ms = Math.min(ms, Math.max(0, (until - ports.wall_s()) * 1000));
      if (rest_ms > 0 && !journal.upcoming()) await context.pause(rest_ms);
    },
    ...cancelableWaits(session, journal, job, op),
    verifyNode: (node) => session.wait(ports.verifyNode(node, session.signal)),
    filterProblems: (node) => session.wait(ports.filterProblems(node)),
    now_ms: () => ports.now_ms(),
    upcoming: () => journal.upcoming()?.name ?? null,
    isPastNoReturn: () => journal.past_no_return,
    foretell: () => undefined,
    borrowLocks,
    promised: session.promised,
    answerIfDry: () => undefined,
    is_dry: false,
    intend: () => undefined,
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
    cutShort: journal.cutShort,
    settle: async () => {
      while (under_way.size > 0) await Promise.all([...under_way]);
    },
    upcoming: context.upcoming,
    replayedAll: journal.replayedAll,
  };
}

/**
 * Wraps the engine's interfaces to the cluster for use by an opcode, so that every wait ends when this
 * leader's job engine stops.
 */
function sessionPorts(session: Session): OpContext['ports'] {
  const { ports } = session;
  return {
    placement: {
      choose: (ask, choiceOf) => session.wait(ports.placement.choose(ask, choiceOf)),
      claim: (choice, check) => ports.placement.claim(choice, check),
      forget: (id) => ports.placement.forget(id),
      report: (ask, supposed) => session.wait(ports.placement.report(ask, supposed)),
    },
    // The other methods of `sites` need no wrapper. They are only called inside `learn`, whose wait ends with
    // the session.
    sites: ports.sites && {
      ...ports.sites,
      checkHere: (questions) => session.wait(ports.sites!.checkHere(questions)),
    },
    query: (question) => session.wait(ports.query(question)),
    live: (node) => ports.live(node),
    evidence: (node, instance) => ports.evidence(node, instance),
    barLease: (node) => session.barLease(node),
    measuredLoad: async () => session.wait(ports.measuredLoad?.() ?? Promise.resolve({})),
    periodLoads: async () => session.wait(ports.periodLoads?.() ?? Promise.resolve({})),
    removeMember: (member) => session.wait(ports.removeMember(member)),
    ...(ports.forecast && { forecast: (nodes) => session.wait(ports.forecast!(nodes)) }),
    problems: (ask) => session.wait(ports.problems(ask)),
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
): Pick<RunContext, 'pause' | 'until' | 'probe' | 'permit'> {
  const { ports } = session;
  const { checkMayWait } = journal;
  const notify = (progress: Progress) => session.progress({ job, op, step: 'wait', progress });
  /** Resolves to null if the node is lost. */
  async function answerOf<T>(node: string, ask: (signal: AbortSignal) => Promise<T>): Promise<T | null> {
    const what = `${nodeName(ports.state, node)} to answer`;
    const stopNotice = tellWait(ports, { what, timeout_ms: Number.POSITIVE_INFINITY }, notify);
    const signal = AbortSignal.any([session.signal, journal.interrupted]);
    try {
      return await session.wait(ask(signal));
    } catch (error) {
      checkMayWait();
      if (!(error instanceof NodeCallError)) throw error;
      if (error.code === 'node-lost') return null;
      throw new OpError('OpExecError', `waiting for ${what} failed: ${error.message}`, 'environment_error');
    } finally {
      stopNotice();
    }
  }
  return {
    probe: async (node) =>
      Boolean(journal.upcoming()) || (await answerOf(node, (signal) => ports.ping(node, signal))) !== null,
    permit: async (describe) => {
      if (journal.upcoming()) return permitWithoutProof('asked', 'what an earlier leader has given up');
      const verdict = await askAndJudge(describe(), (node, question) =>
        answerOf(node, (signal) => ports.observe(node, question, signal)),
      );
      if (verdict.kind === 'permit') return verdict;
      throw new OpError('OpPrereqError', verdict.message, 'wrong_state', verdict.info);
    },
    pause: async (delay_ms) => {
      checkMayWait();
      await session.pause(delay_ms, journal.interrupted);
      checkMayWait();
    },
    until: async (holds, timeout_ms = Number.POSITIVE_INFINITY, what) => {
      const stopNotice = what === undefined ? undefined : tellWait(ports, { what, timeout_ms }, notify);
      try {
        return await session.until(() => {
          if (holds()) return true;
          // A cancellation request changes the state, so it also triggers this callback.
          checkMayWait();
          return false;
        }, timeout_ms);
      } finally {
        stopNotice?.();
      }
    },
  };
}

/**
 * Clears the time of a command, so that a replay can compare it with the recorded command. The time differs
 * on each run.
 */
function timeless(command: Command): unknown {
  return { ...command, time: 0 };
}

function valuesOf(value: unknown, count: number): readonly unknown[] {
  return Array.isArray(value) ? value : Array.from({ length: count }, () => null);
}
