/**
 * The audit trail on one cluster member. It writes events and job results to the local disk, and sends them
 * to syslog and to the nodes that hold the whole trail (the holders). Its own failures are logged and never
 * reach the caller.
 */

import { join } from 'node:path';
import type { Change } from '../../../config/api.ts';
import { clusterParameter } from '../../../config/cluster/cluster-parameters.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Cluster } from '../../../config/model.ts';
import { SyslogSender, syslogLine } from '../../../drivers/syslog/syslog.ts';
import { projectByUuid } from '../../../ops/members/scope.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import { within } from '../../../runtime/within.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { Member } from '../../base/member-types.ts';
import { countFileAges, type FileAges } from '../../base/store/file-ages.ts';
import { Allowances, accountOf, type Spent } from './allowance.ts';
import { eventProject } from './attribution.ts';
import { subjectOf, watchChanges } from './changes.ts';
import { holdersOf, RemoteCopy } from './copies.ts';
import { endOfJob } from './describe.ts';
import { EndedJobs } from './ended-jobs.ts';
import { type JobFacts, jobFacts, jobRecords } from './job-records.ts';
import { Outbox } from './outbox.ts';
import { type Actor, type AuditEvent, type AuditRecord, type ChangeWatcher, makeRecord } from './record.ts';
import { aggregateRefusals, type Refusals } from './refusals.ts';
import type { Retention } from './retention.ts';
import { TrailFiles } from './trail-files.ts';

/** How long the answer to an API call waits for the call's audit record to be stored. */
const store_wait_ms = 500;
const catch_up_ms = 2_000;
const problem_ms = 3_600_000;
const prune_every_ms = 6 * 3_600_000;
const prune_every_records = 1_000;
const barrier_timeout_ms = 10_000;

export class Audit {
  readonly #member: Member;
  readonly #files: TrailFiles;
  readonly #refusals: Refusals;
  readonly #allowances = new Allowances();
  readonly #open_jobs = new Map<string, JobFacts>();
  readonly #copies = new Map<number, RemoteCopy>();
  readonly #problems = new Map<string, { readonly text: string; readonly until_ms: number }>();
  readonly #syslog = new SyslogSender((error) => this.#warn('cannot forward audit records to syslog', error));
  readonly #local = new Outbox(
    (records) => this.#write(records),
    (error) => this.#warn('cannot store audit records', error),
  );
  readonly #ended: EndedJobs;
  readonly #unwatch: readonly (() => void)[];
  readonly #countAges: FileAges;
  readonly #pruning: Task;
  #unpruned = 0;
  #is_holder = false;

  constructor(member: Member) {
    const { env, mesh, options, file } = member;
    this.#member = member;
    this.#ended = new EndedJobs(env);
    // Each cluster has its own directory, so that a host that joins another cluster does not bring these
    // records along.
    const dir = join(options.data_dir, 'audit', file.cluster_uuid);
    this.#files = new TrailFiles(dir, () => this.#retention());
    this.#countAges = countFileAges(join(dir, 'ages.json'), env.now_ms);
    this.#refusals = aggregateRefusals(env.after, (event) => void this.#publish(event));
    this.#pruning = startTask(env, 'audit-pruning', {
      first_ms: 60_000,
      every_ms: prune_every_ms,
      on_failure: (error) => this.#warn('cannot delete old audit records', error),
      no_problem: 'It also fails while there is no leader, and readers of the trail are told of it.',
      run: () => this.#prune(),
    });
    mesh.handle('audit.add', (_from, { records }) => this.#write(records));
    mesh.handle('audit.files', () => this.#files.summaries());
    mesh.handle('audit.read', async (_from, filter, { signal }) => {
      await this.#briefly(this.#ended.settled.then(() => this.#local.settled));
      const recent = [...this.#problems.values()].filter(({ until_ms }) => until_ms > env.now_ms());
      return { records: await this.#files.read(filter, signal), problems: recent.map(({ text }) => text) };
    });
    this.#unwatch = [
      member.onChanges((_index, changes, is_snapshot = false) =>
        this.#guarded(() => this.#follow(changes, is_snapshot)),
      ),
      mesh.onPeer((peer, up) => {
        if (up && (this.#is_holder || mesh.isStanding(peer))) this.#copies.get(peer)?.compareIn();
      }),
    ];
    this.#guarded(() => this.#chooseHolders());
  }

  /**
   * Records an event, and never rejects. After {@link stop} it still writes to this host's disk, because a
   * cluster recovery may fail after that call and must be recorded.
   */
  async record(given: AuditEvent): Promise<void> {
    const project = eventProject(this.#member.state, given);
    const event = { ...given, sources: [], project: project && { name: project.name, uuid: project.uuid } };
    // Each member of a project may fill only a share of the trail per day (allowance.ts). Logins and changes
    // to one's own account are allowed even after that share is used up. They are then aggregated like
    // refusals, into a few records a minute.
    const is_flood = given.sources === undefined && this.hasUsedAllowance(given);
    if (event.kind === 'refusal' || is_flood) return this.#refusals.add(event);
    const stored = this.#briefly(this.#publish(event));
    // A job's record need not be awaited. The holders learn of the job from the Raft log, even if this host
    // dies now.
    if (event.kind !== 'job') await stored;
  }

  /**
   * Prepares to record the old and new values of a call. It catches up with the leader before each reading,
   * because a method may answer before this node has applied its change. If that fails, no values are
   * recorded.
   */
  async watchCall(method: string, params: object): ReturnType<ChangeWatcher> {
    const { state, readBarrier } = this.#member;
    const isCurrent = (): Promise<boolean> =>
      readBarrier(catch_up_ms, false).then(
        () => true,
        () => false,
      );
    if (subjectOf(method, params) === undefined || !(await isCurrent())) return undefined;
    const finish = watchChanges(state, method, params);
    return async () => ((await isCurrent()) ? finish() : undefined);
  }

  hasUsedAllowance({ user, member_of }: Actor): boolean {
    const account = accountOf({ user, project: member_of?.[0], time: this.#member.env.wall_s() });
    return this.#allowances.isUsedUp(account, this.#retention());
  }

  async stop(): Promise<void> {
    this.#refusals.flush();
    for (const unwatch of this.#unwatch) unwatch();
    this.#ended.finish();
    const copies = [...this.#copies.values()];
    this.#copies.clear();
    for (const copy of copies) copy.stop();
    await this.#briefly(Promise.all([this.#local.settled, ...copies.map(({ outbox }) => outbox.settled)]));
    this.#pruning.stop();
    this.#syslog.close();
  }

  #cluster(): Partial<Cluster> {
    return this.#member.state.get('cluster', cluster_key) ?? {};
  }

  #retention(): Retention {
    const cluster = this.#cluster();
    return {
      days: clusterParameter(cluster, 'audit_days'),
      bytes: clusterParameter(cluster, 'audit_size') * bytes_per_mib,
    };
  }

  /**
   * Waits for `act` for a short time at most. Errors are ignored, because the outboxes report their own
   * failures.
   */
  async #briefly(act: Promise<unknown>): Promise<void> {
    await Promise.allSettled([within(this.#member.env.after, act, store_wait_ms, 'storing a record')]);
  }

  #guarded(act: () => void): void {
    try {
      act();
    } catch (error) {
      this.#warn('cannot record jobs in the audit trail', error as Error);
    }
  }

  #warn(what: string, { message }: Error): void {
    const { env } = this.#member;
    if (env.now_ms() < (this.#problems.get(what)?.until_ms ?? 0)) return;
    this.#problems.set(what, {
      text: `${what} (seen in the last hour): ${message}`,
      until_ms: env.now_ms() + problem_ms,
    });
    env.log('warn', what, { error: message });
  }

  async #publish(event: AuditEvent): Promise<void> {
    const { env } = this.#member;
    const record = makeRecord(event, env.uuid(), env.wall_s(), this.#nodeName());
    const outboxes = [this.#local, ...[...this.#copies.values()].map(({ outbox }) => outbox)];
    this.#forward(record);
    await Promise.all(outboxes.map((outbox) => outbox.add(record)));
  }

  #forward(record: AuditRecord): void {
    const url = clusterParameter(this.#cluster(), 'audit_syslog');
    if (url === '') this.#syslog.close();
    else this.#syslog.send(url, syslogLine(this.#nodeName(), record));
  }

  #nodeName(): string {
    const { state, node_uuid, options } = this.#member;
    return state.get('nodes', node_uuid)?.name ?? options.name;
  }

  async #write(records: readonly AuditRecord[]): Promise<Spent> {
    this.#unpruned += records.length;
    if (this.#unpruned >= prune_every_records) this.#pruning.wake();
    return this.#allowances.count(await this.#files.add(records));
  }

  async #prune(): Promise<void> {
    const { env, readBarrier } = this.#member;
    this.#unpruned = 0;
    // Catch up with the leader before deleting, because an outdated copy of the state may still have lower
    // retention limits.
    await this.#files.prune(env.wall_s(), () => readBarrier(barrier_timeout_ms, false), this.#countAges);
  }

  #follow(changes: readonly Change[], is_snapshot: boolean): void {
    const { state, replica } = this.#member;
    if (changes.some(({ table }) => table === 'nodes')) this.#chooseHolders();
    this.#recordLostTokens(changes);
    for (const { table, key } of changes) {
      if (table !== 'jobs') continue;
      const job = state.get('jobs', key);
      const facts = job && jobFacts(state, job, this.#open_jobs.get(key));
      if (facts) facts.changes.follow(state, job, is_snapshot);
      if (facts && job.end_timestamp === null) this.#open_jobs.set(key, facts);
      else this.#open_jobs.delete(key);
      if (!facts || job.end_timestamp === null) continue;
      const leads = replica.status().role === 'leader';
      if (!leads && !this.#is_holder) continue;
      const is_holder = this.#is_holder;
      this.#ended.add(job.ops.length, () =>
        this.#guarded(() => {
          for (const record of jobRecords(job, facts)) {
            if (is_holder) void this.#local.add(record);
            if (leads) this.#forward(record);
          }
        }),
      );
    }
  }

  /**
   * Records the API tokens that were removed automatically because their creator lost rights. Only a leader
   * that has caught up with the Raft log (`established`) does this, so replayed entries are not recorded
   * again.
   */
  #recordLostTokens(changes: readonly Change[]): void {
    if (!changes.some(({ table }) => ['external_users', 'realms', 'projects'].includes(table))) return;
    const { role, established } = this.#member.replica.status();
    const objects = changes.flatMap(({ table, key, value }) =>
      table === 'api_tokens' && value === null ? key : [],
    );
    if (role !== 'leader' || !established || objects.length === 0) return;
    void this.#publish({
      kind: 'change',
      user: 'cluster access',
      address: '',
      action: 'api-token.remove',
      objects,
      result: 'success',
    });
  }

  #chooseHolders(): void {
    const { env, mesh, state, file } = this.#member;
    const others = new Set(holdersOf(state.list('nodes')).map(({ member }) => member));
    const was_holder = this.#is_holder;
    this.#is_holder = others.delete(file.member);
    for (const [member, copy] of this.#copies) {
      if (others.delete(member)) continue;
      copy.stop();
      this.#copies.delete(member);
    }
    const deps = {
      env,
      mesh,
      files: this.#files,
      allowances: this.#allowances,
      retention: () => this.#retention(),
    };
    for (const member of others) this.#copies.set(member, new RemoteCopy(deps, member));
    if (was_holder || !this.#is_holder) return;
    // A new holder records the jobs that have already ended. Only a job's own `project` field is used,
    // because the names in an old job may refer to other objects by now.
    for (const job of state.list('jobs').filter(({ end_timestamp }) => end_timestamp !== null)) {
      const project = projectByUuid(state, job.project);
      this.#ended.add(job.ops.length, () =>
        this.#guarded(() => void this.#local.add(endOfJob(job, project))),
      );
    }
  }
}
