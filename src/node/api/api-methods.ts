/**
 * What the local API's methods mean on a host that is a member of a cluster. Reads are linearizable: the leader
 * confirms an index by a quorum round begun after the request, and the answer comes from this host's own replica once
 * it has applied it.
 */

import { z } from 'zod';
import type { Command } from '../../config/commands.ts';
import { horizonMs } from '../../config/ha/failover-timeout.ts';
import { disarmedLeft_s, loggedLease, timeOnlyReason } from '../../config/ha/fencing.ts';
import { tooFewHosts, tooSmallPool } from '../../config/ha/protected.ts';
import { jobKey, meta_key } from '../../config/keys.ts';
import type { Instance, Job, Node } from '../../config/model.ts';
import { shownJob } from '../../config/secrets.ts';
import { checkId } from '../../config/validate.ts';
import { findNamed, findNamedInstance } from '../../ops/engine/full-names.ts';
import { withLookedUpNames } from '../../ops/engine/looked-up-names.ts';
import { diskTroubles } from '../../ops/opcodes/disk/disk-problems.ts';
import { no_jobs } from '../../ops/opcodes/no-jobs.ts';
import { maintenance_id } from '../../ops/opcodes/node/maintenance-run.ts';
import { dryStartHere } from '../actions/dry-start.ts';
import { checkLocalConsole, localConsoleLog, openLocalConsole } from '../guests/console.ts';
import { vouchLook } from '../ha/fence-confirmation.ts';
import { hypervisorOf } from '../host/drivers.ts';
import { within } from '../host/within.ts';
import type { Member } from '../member-types.ts';
import { endWithCluster, isDestroyed } from '../membership/destroyed.ts';
import { joinSettings } from '../membership/first-settings.ts';
import { createJoinToken, join_secret_bytes, peersToJoin } from '../membership/join-token.ts';
import type { ByteStream } from '../mesh/mesh-types.ts';
import type { ConsoleCheck, PeerResult } from '../mesh/methods.ts';
import { unknownLines } from '../query/condition.ts';
import { queryMethods } from '../query/methods.ts';
import { makeToken } from '../rapi/tokens.ts';
import { type ApiContext, ApiFailure, type ApiHandler } from './api-server.ts';
import type { ApiMethods, JobEvent, RaftStatus } from './api-types.ts';
import { awaitLink } from './await-link.ts';
import { formerName } from './former-names.ts';
import { whyLines } from './instance-why.ts';
import { stepsUnderWay } from './job-why.ts';
import { queueMethods } from './queue-methods.ts';
import { readState } from './read-state.ts';
import { remoteMethods } from './remote-methods.ts';
import { reportMethods } from './report-methods.ts';

const read_timeout_ms = 10_000;
const submit_timeout_ms = 30_000;
/** For all names of one submission. */
const look_up_timeout_ms = 20_000;
/** Watchers of progress ask a new leader again after this. */
const progress_retry_ms = 500;

function parse<T>(schema: z.ZodType<T>, method: string, params: unknown): T {
  const parsed = schema.safeParse(params);
  if (parsed.success) return parsed.data;
  throw new ApiFailure('invalid', `${method}: ${z.prettifyError(parsed.error).replaceAll('\n', ' ')}`);
}

const op_status = z.enum(['queued', 'waiting', 'canceling', 'running', 'canceled', 'success', 'error']);
const reason_schema = z.array(z.tuple([z.string().max(256), z.string().max(4096), z.number()])).max(64);
const request_id = z
  .string()
  .min(8)
  .superRefine((text, context) => {
    const wrong = checkId(text);
    if (wrong !== null) context.addIssue(wrong);
  });
const submit_schema = z.object({
  request_id,
  jobs: z
    .array(
      z.object({
        ops: z
          .array(z.looseObject({ OP_ID: z.string().regex(/^OP_[A-Z_]+$/) }))
          .min(1)
          .max(100),
        priority: z.number().int().min(-20).max(19).optional(),
        depends: z
          .array(z.object({ job: z.number().int(), states: z.array(op_status) }))
          .max(1000)
          .optional(),
        reason: reason_schema.optional(),
      }),
    )
    .min(1)
    .max(1000),
});
const vouch_schema = z.object({
  node: z.string().min(1),
  boot: z.number().int().nonnegative().optional(),
  by: z.string().min(1).max(255),
  text: z.string().max(1_000),
});
const api_token_schema = z.object({
  name: z.string(),
  rights: z.array(z.string()),
  expires_s: z
    .int()
    .min(1)
    .max(3650 * 86_400)
    .nullable(),
});
const job_schema = z.object({ job: z.number().int().positive() });
const cancel_schema = job_schema.extend({ unless_begun: z.boolean().optional() });

function jobOf(member: Member, id: number): Job {
  const job = member.state.get('jobs', jobKey(id));
  if (job) return job;
  if (isDestroyed(member.state)) throw clusterGone(member);
  throw new ApiFailure('not-found', `job ${id} does not exist`, 'skein job list');
}

const clusterGone = (member: Member): ApiFailure =>
  new ApiFailure('no-cluster', `cluster ${member.file.cluster_name} was destroyed`, 'skein status');

export function memberMethods(member: Member): Map<string, ApiHandler> {
  const { state, leader, env } = member;
  const methods = new Map<string, ApiHandler>();
  const on = <M extends keyof ApiMethods>(
    name: M,
    handler: (params: Record<string, unknown>, ctx: ApiContext) => Promise<ApiMethods[M]['result']>,
  ) => methods.set(name, handler);
  for (const [name, handler] of [
    ...queryMethods(member),
    ...reportMethods(member),
    ...queueMethods(member),
    ...remoteMethods(member),
  ])
    methods.set(name, handler);
  const propose = async (command: Command) =>
    (await leader.call('lead.propose', { command }, { timeout_ms: submit_timeout_ms, repeat: false })) as {
      index: number;
      value: unknown;
    };

  on('submit', async (params) => {
    const { request_id, jobs } = parse(submit_schema, 'submit', params);
    const known = new Set(member.opcodeNames);
    for (const op of jobs.flatMap((job) => job.ops)) {
      const why_not = no_jobs.get(op.OP_ID);
      if (why_not) throw new ApiFailure('invalid', `${op.OP_ID} is not used here: ${why_not}`);
      if (!known.has(op.OP_ID))
        throw new ApiFailure('invalid', `opcode ${op.OP_ID} is not known; known: ${[...known].join(', ')}`);
    }
    const full = jobs.map((job) => ({
      ops: job.ops,
      priority: job.priority ?? 0,
      depends: job.depends ?? [],
      reason: job.reason ?? [],
    }));
    const until_ms = env.now_ms() + look_up_timeout_ms;
    const named = await withLookedUpNames(full, (name) =>
      within(
        env.after,
        member.measures.lookUpName(name, false),
        Math.max(0, until_ms - env.now_ms()),
        'the resolver',
      ).catch((error: Error) => {
        throw new ApiFailure(
          'invalid',
          `${name} cannot be looked up: ${error.message}`,
          `getent ahosts ${name}`,
        );
      }),
    );
    // The request id makes this safe to repeat across leaders.
    const ids = (await leader.call(
      'lead.submit',
      { request_id, jobs: named },
      { timeout_ms: submit_timeout_ms, repeat: true },
    )) as number[];
    return { jobs: ids };
  });

  on('job.watch', async (params, ctx) => {
    const { job: id } = parse(job_schema, 'job.watch', params);
    await readState(member, false);
    if (member.archive && state.get('jobs', jobKey(id)) === undefined) {
      const [job] = await member.archive.read([id], null);
      if (job) {
        ctx.event({ type: 'job', job } satisfies JobEvent);
        return job;
      }
    }
    return watchJob(member, id, (event) => ctx.event(event), ctx.signal);
  });

  on('job.cancel', async (params) => {
    const { job, unless_begun } = parse(cancel_schema, 'job.cancel', params);
    await readState(member, false);
    const before = jobOf(member, job);
    if (before.end_timestamp !== null)
      return { canceled: false, message: `job ${job} has ended already (${before.status})` };
    // Whether it has begun is for the log to say: it may do so before this entry.
    const only = unless_begun ? { unless_begun } : {};
    const { value } = await propose({ type: 'job-cancel', time: env.wall_s(), job, ...only });
    if (value === 'running')
      return {
        canceled: false,
        message: `job ${job} is no longer waiting in the queue; to stop and undo it: skein job cancel ${job}`,
      };
    return { canceled: true, message: `job ${job} is ${value === 'canceled' ? '' : 'being '}canceled` };
  });

  on('job.priority', async (params) => {
    const { job, priority } = parse(
      job_schema.extend({ priority: z.number().int().min(-20).max(19) }),
      'job.priority',
      params,
    );
    await readState(member, false);
    jobOf(member, job);
    await propose({ type: 'job-priority', time: env.wall_s(), job, priority });
    return null;
  });

  on('job.hold', async (params) => {
    const { job, why } = parse(
      job_schema.extend({ why: z.string().min(1).max(1_000).nullable() }),
      'job.hold',
      params,
    );
    await readState(member, false);
    if (!jobOf(member, job).ops.some(({ input }) => input.OP_ID === maintenance_id))
      throw new ApiFailure('invalid', `job ${job} is no maintenance: others do not wait`, 'skein job list');
    await propose({ type: 'job-hold', time: env.wall_s(), job, why });
    return null;
  });

  on('job.archive', async (params) => {
    const { jobs } = parse(
      z.object({ jobs: z.array(z.number().int().positive()).min(1).max(10_000) }),
      'job.archive',
      params,
    );
    await readState(member, false);
    for (const job of jobs) jobOf(member, job);
    await propose({ type: 'job-archive', time: env.wall_s(), jobs });
    return { archived: jobs.length };
  });

  on('job.why', async (params) => {
    const { job } = parse(job_schema, 'job.why', params);
    await readState(member, false);
    jobOf(member, job);
    const question = { timeout_ms: read_timeout_ms, repeat: true };
    const { why, doing } = (await leader.call('lead.why', { job }, question)) as {
      why: string | null;
      /** Absent with a leader of an earlier version. */
      doing?: string | null;
    };
    return { why: why ?? stepsUnderWay(state, job) ?? doing ?? null };
  });

  on('token.create', async (params) => {
    const wanted = parse(
      z.object({
        expires_s: z
          .number()
          .int()
          .min(10)
          .max(30 * 86_400),
        group: z.string().optional(),
        master_capable: z.boolean(),
        vm_capable: z.boolean(),
        settings: z.record(z.string(), z.unknown()).optional(),
      }),
      'token.create',
      params,
    );
    await readState(member, false);
    const cluster = state.get('cluster', 'cluster');
    const group = state
      .list('groups')
      .find(
        (candidate) =>
          wanted.group === undefined || candidate.name === wanted.group || candidate.uuid === wanted.group,
      );
    if (!cluster || !group)
      throw new ApiFailure('not-found', `node group ${JSON.stringify(wanted.group)} does not exist`);
    const now_s = env.wall_s();
    const id = env.uuid();
    const expires = now_s + wanted.expires_s;
    const { text, secret_hash } = createJoinToken({
      id,
      secret: env.secret(join_secret_bytes),
      cluster_name: cluster.cluster_name,
      peers: peersToJoin(state.list('nodes')),
      expires: Math.floor(expires * 1000),
    });
    await propose({
      type: 'token-add',
      time: now_s,
      id,
      secret_hash,
      expires,
      group: group.uuid,
      master_capable: wanted.master_capable,
      vm_capable: wanted.vm_capable,
      ...(wanted.settings === undefined ? {} : { node: joinSettings(wanted.settings) }),
    });
    return { token: text, id, expires };
  });

  on('token.revoke', async (params) => {
    const { id } = parse(z.object({ id: z.string().min(1).max(64) }), 'token.revoke', params);
    await propose({ type: 'token-revoke', time: env.wall_s(), id });
    return null;
  });

  on('api-token.add', async (params) => {
    const { name, rights, expires_s } = parse(api_token_schema, 'api-token.add', params);
    const { text, secret_hash } = makeToken(name, env);
    const time = env.wall_s();
    const expires = expires_s === null ? null : time + expires_s;
    await propose({
      type: 'api-token-add',
      time,
      token: { name, uuid: env.uuid(), secret_hash, rights, expires },
    });
    return { token: text };
  });
  on('api-token.list', async () => {
    await readState(member, false);
    return { tokens: state.list('api_tokens').map(({ secret_hash: _, ...rest }) => rest) };
  });
  on('api-token.remove', async (params) => {
    const { name } = parse(z.object({ name: z.string() }), 'api-token.remove', params);
    await propose({ type: 'api-token-remove', time: env.wall_s(), name });
    return null;
  });

  on('ha.status', async () => {
    await readState(member, false);
    const disarmed = state.get('meta', meta_key)?.disarmed;
    const nodes = state
      .list('nodes')
      .toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
    return {
      too_few: tooFewHosts(nodes) || tooSmallPool(state.get('cluster', 'cluster')!),
      held: member.repairHeld(),
      disarmed: disarmed ? { left_s: disarmedLeft_s(disarmed, env.wall_s()) } : null,
      unconfirmed: nodes.filter((node) => node.disarmed !== undefined).map(({ name }) => name),
      time_only: nodes.flatMap((node) => {
        const reason = timeOnlyReason(node);
        return reason === '' ? [] : [{ node: node.name, reason }];
      }),
    };
  });
  on('ha.disarm', async (params) => {
    const { for_s } = parse(z.object({ for_s: z.int().min(1).max(86_400) }), 'ha.disarm', params);
    await propose({ type: 'ha-disarm', time: env.wall_s(), id: env.uuid(), for_s });
    return null;
  });
  on('ha.lift-brake', async () => {
    // Not repeated: a new leader has seen no storm yet, and would say that there is none.
    const lost = await leader.call('lead.lift-brake', {}, { timeout_ms: submit_timeout_ms, repeat: false });
    return { lost: lost as readonly string[] | null };
  });
  on('ha.arm', async () => {
    await readState(member, false);
    const id = state.get('meta', meta_key)?.disarmed?.id;
    if (id !== undefined) await propose({ type: 'ha-arm', time: env.wall_s(), id });
    return null;
  });

  const nodeOf = async (name: string): Promise<Node> => {
    await readState(member, false);
    const node = findNamed(state.list('nodes'), name);
    if (node) return node;
    throw new ApiFailure('not-found', `node ${JSON.stringify(name)} does not exist`, 'skein node list');
  };

  on('node.vouch-look', async (params) => {
    const { node } = parse(z.object({ node: z.string().min(1) }), 'node.vouch-look', params);
    return vouchLook(state, await nodeOf(node), env.wall_s());
  });

  on('node.vouch', async (params) => {
    const given = parse(vouch_schema, 'node.vouch', params);
    const node = await nodeOf(given.node);
    const { uuid, boot: boot_now } = node;
    const { by, text, boot = boot_now } = given;
    const vouch = { uuid, boot, by, text };
    await leader.call('lead.vouch', vouch, { timeout_ms: submit_timeout_ms, repeat: true });
    const { ha } = state.get('cluster', 'cluster')!;
    return { horizon_ms: horizonMs(ha, loggedLease(ha, node)) };
  });

  on('events', (params, ctx) => {
    const { since } = parse(z.object({ since: z.number().int().nonnegative().optional() }), 'events', params);
    return new Promise((resolve) => {
      const stop = member.events.follow(since ?? 0, (event) => ctx.event(event));
      ctx.signal.addEventListener('abort', () => {
        stop();
        resolve(null);
      });
    });
  });

  async function withOwner(name: string) {
    await readState(member, false);
    const instance = findNamedInstance(state, name);
    if (!instance)
      throw new ApiFailure('not-found', `instance "${name}" does not exist`, 'skein instance list');
    const node = state.get('nodes', instance.owner.node);
    if (!node) throw new ApiFailure('internal', `instance ${instance.name} belongs to no known node`);
    return { instance, node };
  }

  /** Answers a question about an instance on its node: by `here` if that is this one, otherwise by the mesh call `verb`. */
  async function askOwner<M extends 'console.log' | 'instance.dry-start'>(
    name: string,
    verb: M,
    here: (instance: Instance) => Promise<PeerResult<M>>,
  ) {
    const { instance, node } = await withOwner(name);
    try {
      if (node.member === member.file.member) return { node: node.name, answer: await here(instance) };
      await awaitLink(member, node.member);
      const options = { timeout_ms: owner_timeout_ms };
      const answer = await member.mesh.call(node.member, verb, { instance: instance.uuid }, options);
      return { node: node.name, answer };
    } catch (error) {
      throw new ApiFailure(
        'unavailable',
        `node ${node.name} did not answer for ${instance.name}: ${(error as Error).message}`,
        'skein node list; the node must be up and run this version of Skein',
      );
    }
  }
  const one_instance = z.object({ instance: z.string().min(1) });

  on('instance.console-log', async (params) => {
    const { instance: name } = parse(one_instance, 'instance.console-log', params);
    const { node, answer } = await askOwner(name, 'console.log', (instance) =>
      localConsoleLog(hypervisorOf(member.drivers, instance.hypervisor), instance.name),
    );
    return { node, base64: answer };
  });

  on('instance.dry-start', async (params) => {
    const { instance: name } = parse(one_instance, 'instance.dry-start', params);
    const here = (instance: Instance) => dryStartHere({ state, drivers: member.drivers }, instance);
    return (await askOwner(name, 'instance.dry-start', here)).answer;
  });

  on('instance.console', async (params, ctx) => {
    const { instance: name, attach } = parse(
      z.object({ instance: z.string().min(1), attach: z.boolean() }),
      'instance.console',
      params,
    );
    const { instance, node } = await withOwner(name);
    const message = `serial console of ${instance.name} on ${node.name}`;
    const where = { node: node.name, kind: 'serial', message };
    if (attach) {
      try {
        const { stream, started_paused } = await openConsole(member, instance, node.member);
        ctx.upgrade(stream);
        if (started_paused) return { ...where, started_paused };
      } catch (error) {
        const next = instance.admin_state === 'up' ? 'info' : 'startup';
        throw new ApiFailure(
          'unavailable',
          `no console of ${instance.name} on ${node.name}: ${(error as Error).message}`,
          `skein instance ${next} ${instance.name}`,
        );
      }
    }
    return where;
  });

  on('instance.why', async (params) => {
    const { instance: name } = parse(z.object({ instance: z.string().min(1) }), 'instance.why', params);
    await readState(member, false, true);
    const instance = findNamedInstance(state, name);
    if (!instance)
      throw new ApiFailure('not-found', `instance "${name}" does not exist`, 'skein instance list');
    const troubles = diskTroubles(state, instance, member.liveNodes().get(instance.owner.node));
    const nodeName = (uuid: string | undefined) =>
      uuid === undefined
        ? ''
        : (state.get('nodes', uuid)?.name ?? `${formerName(instance.owner_log, uuid) ?? uuid} (removed)`);
    const log = instance.owner_log.map((change) => ({
      time: change.time,
      epoch: change.epoch,
      from: nodeName(change.from?.node),
      to: nodeName(change.node),
      evidence: change.evidence,
    }));
    const [first = '', ...others] = whyLines(state, instance, env.wall_s());
    const unknown = unknownLines({ state, live: member.liveNodes(), wall_s: env.wall_s() }, instance);
    const held = [member.repairHeld()].filter((text) => text !== '');
    return { lines: [first, ...troubles.map((text) => `it ${text}`), ...others, ...unknown, ...held], log };
  });

  on(
    'raft.status',
    () =>
      leader.call('lead.standings', {}, { timeout_ms: read_timeout_ms, repeat: true }) as Promise<RaftStatus>,
  );

  on('raft.transfer', async (params) => {
    const { to } = parse(z.object({ to: z.string().optional() }), 'raft.transfer', params);
    await readState(member, false);
    const node = to === undefined ? undefined : findNamed(state.list('nodes'), to);
    if (to !== undefined && !node)
      throw new ApiFailure('not-found', `node "${to}" does not exist`, 'skein node list');
    if (node) refuseHeir(member, node);
    await leader.call(
      'lead.transfer',
      { to: node?.member ?? null },
      { timeout_ms: read_timeout_ms, repeat: false },
    );
    return null;
  });

  if (member.options.test_hooks) {
    on('test.propose', async (params) => (await propose((params as { command: Command }).command)).value);
  }
  const { crash } = member;
  if (crash) {
    on('test.crash', async (params) => {
      const seen = crash.seen();
      crash.arm(
        parse(
          z.object({
            job: z.number().int().positive(),
            entry: z.number().int().nonnegative().nullable(),
            moment: z.enum(['before', 'during', 'after']),
          }),
          'test.crash',
          params,
        ),
      );
      return { seen };
    });
  }
  return methods;
}

/** Long enough for the node to probe its accelerator and start QEMU once. */
const owner_timeout_ms = 45_000;

/** The guest's console, from here or from the node that runs it. @throws Error that says why there is none */
async function openConsole(
  member: Member,
  instance: Instance,
  on: number,
): Promise<ConsoleCheck & { readonly stream: ByteStream }> {
  if (on === member.file.member) {
    const driver = hypervisorOf(member.drivers, instance.hypervisor);
    const check = await checkLocalConsole(member.env, driver, instance.name);
    return { ...check, stream: await openLocalConsole(driver, instance.name) };
  }
  const hello = { instance: instance.uuid };
  await awaitLink(member, on);
  // An older agent answers null.
  const check = await member.mesh.call(on, 'console.check', hello, { timeout_ms: read_timeout_ms });
  const started_paused = (check as ConsoleCheck | null)?.started_paused === true;
  return { started_paused, stream: await member.mesh.openStream(on, 'console', hello, read_timeout_ms) };
}

/** Refuses what consensus would, in the operator's words. */
function refuseHeir(member: Member, node: Node): void {
  const { leader, configuration } = member.replica.status();
  const refuse = (why: string) => {
    throw new ApiFailure('refused', `node ${node.name} ${why}`, 'skein node list -o name,role,voter');
  };
  if (node.member === leader) refuse('leads already');
  if (!configuration.voters.includes(node.member)) refuse('does not vote: expected one that does');
}

/** Resolves with the job when it has ended; shows each change, and the leader's notes of progress, meanwhile. */
async function watchJob(
  member: Member,
  id: number,
  show: (event: JobEvent) => void,
  signal: AbortSignal,
): Promise<Job> {
  let shown: Job | null = null;
  jobOf(member, id);
  const progress = new AbortController();
  const follow = () => {
    if (progress.signal.aborted) return;
    member.leader
      .call(
        'lead.progress',
        { job: id },
        {
          timeout_ms: 24 * 3600 * 1000,
          repeat: true,
          onNote: (note) =>
            show({ type: 'progress', ...(note as Omit<Extract<JobEvent, { type: 'progress' }>, 'type'>) }),
          signal: progress.signal,
        },
      )
      // Answered: that leader leads no more.
      .then(
        () => 'the lead has changed',
        (error: Error) => error.message,
      )
      .then((reason) => {
        if (progress.signal.aborted) return;
        member.env.log('debug', 'progress of a job', { job: id, reason });
        member.env.after(progress_retry_ms, follow);
      });
  };
  try {
    return await new Promise<Job>((resolve, reject) => {
      const look = () => {
        const job = member.state.get('jobs', jobKey(id));
        if (!job) {
          stop();
          const destroyed = isDestroyed(member.state);
          // Archived while we watched: what was shown last is its end.
          const last = shown && destroyed ? endWithCluster(shown, member.env.wall_s()) : shown;
          if (last) resolve(shownJob(last));
          else if (destroyed) reject(clusterGone(member));
          else reject(new ApiFailure('not-found', `job ${id} does not exist`));
          return;
        }
        if (job === shown) return;
        shown = job;
        show({ type: 'job', job: shownJob(job) });
        if (job.end_timestamp !== null) {
          stop();
          resolve(shownJob(job));
        }
      };
      const stop = member.onApplied(look);
      signal.addEventListener('abort', () => {
        stop();
        reject(new Error('the client went away'));
      });
      look();
      if (shown && (shown as Job).end_timestamp === null) follow();
    });
  } finally {
    progress.abort();
  }
}
