/**
 * Runs one Raft member by connecting the core, the log store, the state machine and the transport. It carries
 * out the core's batches of work (`Ready`) in order. A vote or an acknowledgement is sent only after its data
 * is durable, and an entry is applied only when it is committed and locally durable.
 *
 * The core must never act on an outdated view of the time. After the process has hung, a leader therefore
 * steps down before it does anything else. A failed disk or a broken invariant ends the process through
 * `env.fatal`.
 */
import {
  ConsensusError,
  type Predecessors,
  type ReplicaApi,
  type ReplicaEvents,
  type ReplicaStatus,
  type Timing,
} from '../api.ts';
import { closedError, notLeader, refusedBy, tooEarly } from '../consensus-errors.ts';
import { campaignDelay } from '../core/campaign-delay.ts';
import { isJoint } from '../core/configuration.ts';
import { createCore } from '../core/core.ts';
import type { Core, ProposeResult } from '../core/core-api.ts';
import { Compactor } from '../snapshot/compactor.ts';
import { installSnapshot } from '../snapshot/snapshot-installer.ts';
import { SnapshotReceiver } from '../snapshot/snapshot-receiver.ts';
import { SnapshotSender } from '../snapshot/snapshot-transfer.ts';
import type {
  Configuration,
  MemberChange,
  MemberId,
  MemberProgress,
  Message,
  Ready,
  SnapshotMeta,
} from '../types.ts';
import { decodeFrame, encodeFrame, type Frame, WireError } from '../wire.ts';
import { ApplyQueue, learnerRestMs } from './apply-queue.ts';
import { LeaderProbe } from './leader-probe.ts';
import { LogPipeline } from './log-pipeline.ts';
import { PeerSeeker } from './peer-seeker.ts';
import { ReplicaEmitter } from './replica-emitter.ts';
import { limitsOf, type ReplicaDeps, type ReplicaOptions } from './replica-options.ts';
import { startState } from './replica-start.ts';
import { type RoleView, roleView, sameLead, sameView } from './role-view.ts';
import { TickClock } from './tick-clock.ts';
import { proposal_limits, WaitingProposals } from './waiting-proposals.ts';
import { Waits } from './waits.ts';

/**
 * A new commit index waits this long for another message to carry it, before it is sent by itself. Callers
 * that wait for the entry on other members are delayed as long.
 */
const commit_wait_ms = 2;

/**
 * Opens the member, which takes part in the group from now on. It owns the log store and closes it.
 * @throws Error if the state machine and the log do not fit together
 */
export function openReplica(options: ReplicaOptions, deps: ReplicaDeps): ReplicaApi {
  return new Replica(options, deps);
}

class Replica implements ReplicaApi {
  readonly #id: MemberId;
  readonly #timing: Timing;
  readonly #limits: ReturnType<typeof limitsOf>;
  readonly #deps: ReplicaDeps;
  readonly #core: Core;
  readonly #pipeline: LogPipeline;
  readonly #apply: ApplyQueue;
  readonly #compactor: Compactor;
  readonly #sender: SnapshotSender;
  readonly #receiver: SnapshotReceiver;
  readonly #clock: TickClock;
  readonly #probe: LeaderProbe;
  readonly #seeker: PeerSeeker;
  readonly #proposals = new WaitingProposals();
  readonly #waits: Waits;
  readonly #emitter: ReplicaEmitter;
  #shown: RoleView;
  #pump_due = false;
  #apply_due = false;
  #tell_due = false;
  /** Whether a read was requested since reads were last passed to the core. */
  #reads_wait = false;
  /** The one timer, which is set for the next tick that may have an effect. */
  #alarm: { readonly at_ms: number; readonly cancel: () => void } | null = null;
  #planned_ticks = 0;
  #predecessors: (Predecessors & { readonly term: number }) | null = null;
  /** It is set while the log store is being reset. The core must then be neither advanced nor queried. */
  #held: Promise<void> | null = null;
  #installing: Promise<boolean> | null = null;
  #is_observer = false;
  #closed = false;

  constructor(options: ReplicaOptions, deps: ReplicaDeps) {
    const { id, timing } = options;
    const { log, machine, transport, env, spool } = deps;
    this.#id = id;
    this.#timing = timing;
    this.#limits = limitsOf(options.limits);
    this.#deps = deps;
    const start = startState(log.initial, machine.durable);
    if (start.type === 'unfit') {
      env.fatal(start.reason);
      throw new Error(start.reason);
    }
    const core_options = {
      ...this.#limits,
      ...timing,
      id,
      defer_commit: true,
      adaptive: options.adaptive ?? (() => false),
      relayTimeoutFactor: options.relayTimeoutFactor,
      random: () => env.random(),
    };
    this.#core = createCore(core_options, start.initial);
    machine.configuration(start.applied.index, start.applied.configuration);
    this.#pipeline = new LogPipeline(log, start.initial.hard_state, {
      durable: (seq, messages) => this.#guard(() => this.#durable(seq, messages)),
      failed: (error) => this.#fatal('the Raft log could not be written', error),
    });
    this.#apply = new ApplyQueue(machine, {
      applied: (entry, result) => this.#proposals.applied(entry, result),
      configuration: (index, configuration) => this.#configurationApplied(index, configuration),
      sliceDone: (index, entries, bytes) => {
        this.#core.applied(index);
        this.#compactor.applied(entries, bytes);
      },
    });
    const { compaction, transfer: limits } = this.#limits;
    this.#compactor = new Compactor(machine, log, compaction, start.applied);
    this.#sender = new SnapshotSender({
      id,
      env,
      limits,
      snapshot: (chunk_bytes) => {
        const { meta, chunks } = machine.snapshot(chunk_bytes);
        return { meta: this.#compactor.withConfiguration(meta), chunks };
      },
      send: (frame) => this.#send(frame),
      finished: (to, ok) => this.#act(() => this.#core.snapshotSent(to, ok)),
    });
    this.#receiver = new SnapshotReceiver({
      id,
      env,
      limits,
      spool,
      send: (frame) => this.#send(frame),
      accepts: (from, term) => {
        const status = this.#core.status();
        return status.role === 'follower' && status.leader === from && status.term === term;
      },
      commit: () => this.#core.status().commit,
      install: (meta, chunks) => {
        this.#installing = this.#install(meta, chunks);
        return this.#installing;
      },
    });
    this.#waits = new Waits(env);
    this.#emitter = new ReplicaEmitter(env);
    this.#clock = new TickClock(timing, env.now_ms());
    this.#probe = new LeaderProbe(timing, transport, env);
    this.#seeker = new PeerSeeker(env, timing.tick_ms, {
      applied: () => this.#apply.index,
      ask: (peer) => {
        if (!this.#closed && this.#held === null) this.#act(() => this.#core.seekFrom(peer));
      },
    });
    this.#shown = roleView(this.#core.status(), this.#apply.term);
    if (start.reset) this.#hold(log.reset(start.initial.snapshot, start.initial.hard_state));
    this.#receive(this.#receiver.begin());
    transport.onMessage((from, bytes) => this.#onMessage(from, bytes));
    transport.onPeer((peer, up) => this.#onPeer(peer, up));
    this.#schedulePump();
  }

  propose(data: Uint8Array): Promise<{ index: number; result: unknown }> {
    if (data.length > proposal_limits.entry_bytes) {
      const limit = proposal_limits.entry_bytes;
      return Promise.reject(new RangeError(`a proposal of ${data.length} bytes; at most ${limit} expected`));
    }
    const barred = this.#barred();
    if (barred !== null) return Promise.reject(barred);
    if (!this.#proposals.admits(data.length)) {
      return Promise.reject(
        new ConsensusError('busy', 'too many proposals are waiting', 'not-proposed', this.#id),
      );
    }
    return new Promise((resolve, reject) => {
      this.#proposals.add({ data, begun_ms: this.#deps.env.now_ms(), resolve, reject });
      this.#schedulePump();
    });
  }

  readIndex(): Promise<{ index: number; term: number }> {
    const barred = this.#barred();
    if (barred !== null) return Promise.reject(barred);
    const read = this.#waits.read(2 * this.#electionMs());
    this.#reads_wait = true;
    this.#schedulePump();
    return read;
  }

  waitApplied(index: number, timeout_ms: number): Promise<void> {
    if (this.#closed) return Promise.reject(closedError());
    if (index <= this.#apply.index) return Promise.resolve();
    this.#act(() => this.#core.awaitIndex(index));
    this.#seeker.awaitIndex(index);
    return this.#waits.applied(index, timeout_ms);
  }

  seekThrough(peer: MemberId, duration_ms: number): void {
    this.#seeker.setPeer(peer, duration_ms);
  }

  changeMembers(changes: readonly MemberChange[]): Promise<void> {
    const asked = this.#ask(() => this.#core.proposeChange(changes));
    if (asked.error !== null) return Promise.reject(asked.error);
    return this.#waits.change(asked.index, 10 * this.#electionMs());
  }

  transferLeadership(to: MemberId = 0): Promise<void> {
    const asked = this.#ask(() => this.#core.transfer(to));
    if (asked.error !== null) return Promise.reject(asked.error);
    return this.#waits.transfer(2 * this.#electionMs());
  }

  stepDown(reason: string): void {
    if (this.#held === null) this.#act(() => this.#resign(reason));
  }

  markFaulty(reason: string): void {
    this.#act(() => this.#core.markFaulty(reason));
  }

  becomeObserver(): boolean {
    if (this.#held !== null || this.#core.status().faulty.some(({ id }) => id === this.#id)) return false;
    const observe = (): void => {
      if (this.#held === null) this.#act(() => this.#core.observe());
      if (!this.#closed) this.#deps.env.after(this.#timing.tick_ms, observe);
    };
    this.#is_observer = true;
    observe();
    return true;
  }

  status(): ReplicaStatus {
    this.#noticeStandstill();
    const status = this.#core.status();
    const { established } = roleView(status, this.#apply.term);
    const quorum_at_ms = status.role === 'leader' ? this.#clock.momentOf(this.#core.quorumAgeTicks()) : 0;
    const shown = { ...status, applied: this.#apply.index, established, quorum_at_ms };
    return status.role === 'leader' ? { ...shown, predecessors: this.#predecessorsOf(status.term) } : shown;
  }

  progress(): readonly MemberProgress[] {
    return this.#core.progress();
  }

  on<K extends keyof ReplicaEvents>(event: K, handler: ReplicaEvents[K]): () => void {
    return this.#emitter.on(event, handler);
  }

  async close(): Promise<void> {
    if (!this.#closed) this.#stop();
    await this.#pipeline.idle();
    await Promise.allSettled([this.#compactor.idle(), this.#installing, this.#held, this.#receiver.idle()]);
    await this.#deps.log.close();
  }

  // ---------------------------------------------------------------- incoming messages and timers

  #onMessage(from: MemberId, bytes: Uint8Array): void {
    if (this.#closed) return;
    let frame: Frame;
    try {
      frame = decodeFrame(bytes);
      if (frame.from !== from) throw new WireError(`it says it is from ${frame.from}`);
    } catch (error) {
      this.#deps.env.log('warn', 'frame dropped', { from, error: String(error) });
      return;
    }
    // Frames are dropped while the log store is being reset. That is safe, because the transport may lose
    // frames anyway.
    if (frame.to !== this.#id || this.#held !== null) return;
    switch (frame.type) {
      case 'snapshot-offer':
        if (!this.#is_observer) this.#receive(this.#receiver.onOffer(frame));
        break;
      case 'snapshot-chunk':
        this.#receive(this.#receiver.onChunk(frame));
        break;
      case 'snapshot-ack':
        this.#guard(() => this.#sender.onAck(frame));
        break;
      default:
        this.#noticeLoss(frame);
        this.#act(() => this.#core.step(frame));
    }
  }

  #noticeLoss(message: Message): void {
    const proof = this.#core.provenLoss(message);
    if (proof !== null) this.#deps.onLoss?.(proof);
  }

  #onPeer(peer: MemberId, up: boolean): void {
    if (this.#closed || this.#held !== null) return;
    this.#act(() => {
      this.#core.peer(peer, up);
      const { configuration } = this.#core.status();
      if (!up) this.#core.leaderLost(peer, campaignDelay(configuration, this.#id, peer));
    });
  }

  #setAlarm(): void {
    const { env } = this.#deps;
    this.#planned_ticks = this.#core.idleTicks();
    const at_ms = this.#clock.dueAt(this.#planned_ticks);
    if (this.#closed || this.#alarm?.at_ms === at_ms) return;
    this.#alarm?.cancel();
    const cancel = env.after(Math.max(0, Math.ceil(at_ms - env.now_ms())), () => {
      this.#alarm = null;
      this.#guard(() => this.#wake());
    });
    this.#alarm = { at_ms, cancel };
  }

  #wake(): void {
    const ticks = this.#catchUp();
    const late = ticks > 0 ? this.#core.lateLeader() : 0;
    if (late !== 0 && this.#probe.look(late)) {
      this.#deps.env.log('warn', "the leader's host is unreachable", { leader: late });
      // The other voters also find the leader unreachable within a tick, so the delay covers that tick and
      // then staggers the campaigns.
      this.#core.leaderUnreachable(1 + campaignDelay(this.#core.status().configuration, this.#id, late));
    }
    this.#pump();
  }

  /**
   * Delivers the ticks that are due to the core, and returns their number. It must run before any other input
   * reaches the core.
   */
  #catchUp(): number {
    if (this.#held !== null) return 0;
    const now_ms = this.#deps.env.now_ms();
    if (this.#clock.stoodStill(now_ms)) this.#resign('the agent hung for longer than an election timeout');
    const ticks = this.#clock.advance(now_ms, this.#planned_ticks);
    if (ticks === 0) return 0;
    this.#planned_ticks = 0;
    for (let i = 0; i < ticks; i++) this.#core.tick();
    const age_ms = this.#pipeline.age_ms(now_ms);
    if (age_ms > this.#limits.slow_append_ms)
      this.#resign(`a write to the Raft log has been pending for ${(age_ms / 1000).toFixed(1)} s`);
    this.#receive(this.#receiver.expire());
    this.#sender.expire();
    this.#proposals.expire(now_ms);
    return ticks;
  }

  /**
   * Makes a leader step down if its process has hung for an election timeout, because another leader may have
   * been elected meanwhile. This must happen before it does anything else.
   */
  #noticeStandstill(): void {
    if (this.#clock.stoodStill(this.#deps.env.now_ms()) && this.#core.status().role === 'leader')
      this.#act(() => undefined);
  }

  #resign(reason: string): void {
    if (this.#core.status().role !== 'leader') return;
    this.#deps.env.log('warn', 'stepping down as leader', { reason });
    this.#core.stepDown();
  }

  /**
   * Returns when earlier leaders last had contact with a majority, and until when they may believe that they
   * lead. Both times are computed at the first call, which is after the election. That makes them later than
   * the true times, which is the safe direction.
   */
  #predecessorsOf(term: number): Predecessors {
    if (this.#predecessors?.term !== term) {
      const { ticks, wait_ticks } = this.#core.electedAfter();
      const now_ms = this.#deps.env.now_ms();
      const { tick_ms } = this.#timing;
      this.#predecessors = {
        term,
        quorum_at_ms: now_ms - ticks * tick_ms,
        rely_until_ms: wait_ticks === 0 ? 0 : now_ms + wait_ticks * tick_ms,
      };
    }
    return this.#predecessors;
  }

  // ---------------------------------------------------------------- processing the core's output

  #act(act: () => void): void {
    if (this.#closed) return;
    this.#guard(() => {
      this.#catchUp();
      act();
      this.#schedulePump();
    });
  }

  /**
   * Schedules the processing of the core's output as a microtask, so that all input of one event-loop turn is
   * handled together.
   */
  #schedulePump(): void {
    if (this.#pump_due || this.#closed) return;
    this.#pump_due = true;
    queueMicrotask(() => {
      this.#pump_due = false;
      this.#guard(() => this.#pump());
    });
  }

  #pump(): void {
    if (this.#closed || this.#held !== null) return;
    this.#proposeWaiting();
    this.#requestReads();
    for (let ready = this.#core.ready(); ready !== null; ready = this.#core.ready()) this.#perform(ready);
    this.#applySome();
    this.#tellCommitSoon();
    this.#showChanges();
    this.#compactIfDue();
    if (this.#core.lateLeader() === 0) this.#probe.reset();
    this.#setAlarm();
  }

  /**
   * Sends a new commit index to the other members after a short delay. Usually the next append carries it
   * first. A proposer gets its result from this member anyway.
   */
  #tellCommitSoon(): void {
    const upto = this.#tell_due ? 0 : this.#core.untoldCommit();
    if (upto === 0) return;
    this.#tell_due = true;
    this.#deps.env.after(commit_wait_ms, () => {
      this.#tell_due = false;
      if (this.#held === null) this.#act(() => this.#core.tellCommit(upto));
    });
  }

  #perform(ready: Ready): void {
    for (const message of ready.messages) this.#dispatch(message);
    this.#apply.push(ready.committed);
    for (const { context, index } of ready.reads) this.#waits.readConfirmed(context, index);
    if (ready.reads_failed.length > 0)
      this.#waits.readsFailed(ready.reads_failed, notLeader(this.#core.status().leader));
    this.#pipeline.push(ready, this.#deps.env.now_ms());
  }

  #durable(seq: number, messages: readonly Message[]): void {
    if (this.#closed) return;
    for (const message of messages) this.#dispatch(message);
    if (messages.length > 0) this.#catchUp();
    this.#core.synced(seq);
    this.#schedulePump();
  }

  #dispatch(message: Message): void {
    if (message.type === 'snapshot') this.#sender.request(message.to, message.term);
    else this.#send(message);
  }

  #send(frame: Frame): void {
    // This also stops the votes and acknowledgements that were waiting for the write that failed.
    if (this.#is_observer && frame.type !== 'seek') return;
    if (!this.#closed) this.#deps.transport.send(frame.to, encodeFrame(frame));
  }

  #proposeWaiting(): void {
    const waiters = this.#proposals.takeUnproposed();
    if (waiters.length === 0) return;
    const result = this.#core.propose(waiters.map((waiter) => waiter.data));
    if (result.ok) this.#proposals.proposed(waiters, result.first_index, result.term);
    else this.#proposals.refused(waiters, refusedBy(result, this.#core.status().leader));
  }

  #requestReads(): void {
    if (!this.#reads_wait) return;
    this.#reads_wait = false;
    this.#catchUp();
    const { role, leader, term } = this.#core.status();
    const context = this.#waits.takeReads(term);
    if (context === null || this.#core.requestRead(context)) return;
    this.#waits.readsFailed([context], role === 'leader' ? tooEarly(leader) : notLeader(leader));
  }

  #applySome(): void {
    if (!this.#apply.waiting) return;
    const { env } = this.#deps;
    const { id, configuration } = this.#core.status();
    const is_learner = configuration.learners.includes(id);
    if (is_learner && this.#apply_due) return;
    const [before, begun_ms] = [this.#apply.index, env.now_ms()];
    this.#apply.step(is_learner);
    if (this.#apply.index !== before) {
      this.#waits.appliedTo(this.#apply.index);
      this.#emitter.emit('applied', this.#apply.index);
    }
    if (!this.#apply.waiting || this.#apply_due) return;
    this.#apply_due = true;
    env.after(is_learner ? learnerRestMs(env.now_ms() - begun_ms) : 0, () => {
      this.#apply_due = false;
      this.#guard(() => this.#pump());
    });
  }

  #configurationApplied(index: number, configuration: Configuration): void {
    this.#compactor.configurationChanged(index, configuration);
    if (!isJoint(configuration)) this.#waits.changeApplied(index);
    this.#emitter.emit('configuration', configuration);
  }

  #showChanges(): void {
    const status = this.#core.status();
    const next = roleView(status, this.#apply.term);
    const last = this.#shown;
    if (last.role === 'leader' && !sameLead(last, next)) {
      this.#sender.abort();
      this.#proposals.leadLost(status.commit, next.leader);
      this.#waits.leadLost(status.commit, next.leader);
    }
    if (sameView(last, next)) return;
    this.#shown = next;
    if (next.role === 'leader') this.#predecessorsOf(next.term);
    this.#deps.env.log('info', 'role', { ...next });
    this.#emitter.emit('role', next);
  }

  #compactIfDue(): void {
    const pressure = this.#deps.log.underPressure?.() === true;
    const now_ms = this.#deps.env.now_ms();
    if (this.#installing !== null || !this.#compactor.isDue(pressure, now_ms)) return;
    this.#compactor.run(this.#sender.lowest_index, pressure, now_ms).then(
      ({ meta, keep }) => {
        this.#sender.compacted(meta.index - keep);
        this.#act(() => this.#core.compacted(meta, keep));
      },
      (error: unknown) => this.#fatal('the state could not be written to disk', error),
    );
  }

  // ---------------------------------------------------------------- a snapshot from the leader

  #receive(work: Promise<void>): void {
    work.catch((error: unknown) => this.#fatal('a snapshot could not be installed', error));
  }

  async #install(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<boolean> {
    const { machine, log, env } = this.#deps;
    const parts = {
      core: this.#core,
      pipeline: this.#pipeline,
      apply: this.#apply,
      compactor: this.#compactor,
    };
    const hold = (work: Promise<void>) => this.#hold(work);
    const installed = (at: SnapshotMeta) => this.#snapshotInstalled(at);
    const closed = () => this.#closed;
    try {
      return await installSnapshot({ machine, log, env, ...parts, hold, installed, closed }, meta, chunks);
    } finally {
      this.#installing = null;
      this.#schedulePump();
    }
  }

  #snapshotInstalled(meta: SnapshotMeta): void {
    this.#waits.appliedTo(meta.index);
    if (!isJoint(meta.configuration)) this.#waits.changeApplied(meta.index);
    this.#deps.env.log('info', 'installed a Raft snapshot', { index: meta.index, term: meta.term });
    this.#emitter.emit('applied', meta.index);
    this.#emitter.emit('configuration', meta.configuration);
  }

  /** Suspends the core until `work` is done. */
  async #hold(work: Promise<void>): Promise<void> {
    const held = work.then(
      () => undefined,
      (error: unknown) => this.#fatal('the Raft log could not be reset', error),
    );
    this.#held = held;
    await held;
    this.#held = null;
    this.#clock.skip(this.#deps.env.now_ms());
    this.#schedulePump();
  }

  // ---------------------------------------------------------------- answers, errors and the end

  #electionMs(): number {
    return this.#timing.election_ticks * this.#timing.tick_ms;
  }

  /**
   * Returns the error for a request that needs the leader, or null if this member is the leader and is open.
   */
  #barred(): ConsensusError | null {
    if (this.#closed) return closedError();
    this.#noticeStandstill();
    const { role, leader } = this.#core.status();
    return role === 'leader' ? null : notLeader(leader);
  }

  /** Makes a request to the core that only a leader may make, and converts a refusal into an error. */
  #ask(
    ask: () => ProposeResult,
  ): { readonly error: ConsensusError } | { readonly error: null; readonly index: number } {
    let asked: ProposeResult | null = null;
    const barred = this.#barred();
    if (barred !== null) return { error: barred };
    this.#act(() => {
      asked = ask();
    });
    const result = asked as ProposeResult | null;
    if (result === null) return { error: closedError() };
    if (!result.ok) return { error: refusedBy(result, this.#core.status().leader) };
    return { error: null, index: result.first_index };
  }

  /**
   * Runs `act`, and treats any exception from the core or the state machine as a broken invariant, which is
   * fatal.
   */
  #guard(act: () => void): void {
    if (this.#closed) return;
    try {
      act();
    } catch (error) {
      this.#fatal('an invariant is broken', error);
    }
  }

  #fatal(what: string, error: unknown): void {
    if (this.#closed) return;
    const reason = `${what}: ${error instanceof Error ? error.message : String(error)}`;
    const stack = error instanceof Error ? error.stack : undefined;
    this.#deps.env.log('error', reason, stack === undefined ? {} : { stack });
    this.#stop();
    this.#deps.env.fatal(reason, error);
  }

  #stop(): void {
    this.#closed = true;
    this.#alarm?.cancel();
    this.#sender.abort();
    this.#proposals.close();
    this.#waits.close();
  }
}
