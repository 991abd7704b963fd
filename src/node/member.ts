import type { Command } from '../config/commands.ts';
import { default_ha } from '../config/defaults.ts';
import { isPauseOp } from '../config/ha/watcher-pause.ts';
import { meta_key } from '../config/keys.ts';
import { known_levels } from '../config/levels.ts';
import type { HaParams, OpInput } from '../config/model.ts';
import { storageDirsOf } from '../config/storage-dirs.ts';
import { openReplica } from '../consensus/index.ts';
import type { MasterIpParams } from '../drivers/master-ip/types.ts';
import { fullNames } from '../ops/engine/full-names.ts';
import { gatherJob, type SubmittedJob } from '../ops/engine/submission.ts';
import { tell_wait_every_ms } from '../ops/engine/waiting.ts';
import { opcodes } from '../ops/opcodes/registry.ts';
import type { LiveNode, Progress } from '../ops/types.ts';
import { serveBackupReads } from './actions/backup-read.ts';
import { serveCommands } from './actions/command-server.ts';
import { serveDiskReads } from './actions/disk-copy.ts';
import { serveDryStarts } from './actions/dry-start.ts';
import { createStepServer } from './actions/index.ts';
import { openJournal } from './actions/journal.ts';
import { createLeftovers } from './actions/leftovers.ts';
import { serveMigrationDoors } from './actions/migration-endpoint.ts';
import { verifyReport } from './actions/node.ts';
import { hasMarker, marker_method } from './actions/node-storage.ts';
import type { ActionWorld } from './actions/types.ts';
import type { AgentOptions } from './agent-options.ts';
import type { RaftStatus } from './api/api-types.ts';
import { createEventLog } from './api/events.ts';
import { readOwnLog } from './api/log-methods.ts';
import { serveConsoles } from './guests/console-server.ts';
import { createEndedGuests } from './guests/ended-guests.ts';
import { createFacts } from './guests/facts.ts';
import { createFullDisks } from './guests/full-disks.ts';
import { createStorageWatch } from './guests/storage-watch.ts';
import type { LeaseRenewal } from './ha/ha-types.ts';
import { createHealthWatch } from './ha/health-watch.ts';
import { createEventHooks } from './hooks/event-hooks.ts';
import { createHookRecord } from './hooks/hook-record.ts';
import { createWatcherHooks } from './hooks/watcher-hooks.ts';
import type { CrashPoint } from './host/crash-point.ts';
import type { Env } from './host/env.ts';
import { watchEventLoop } from './host/event-loop-watch.ts';
import type { Host } from './host/host.ts';
import type { HostDrivers } from './host/make-drivers.ts';
import type { KeeperClient } from './keeper/keeper-client.ts';
import { lagsOf } from './leader/lags.ts';
import { createLeaderClient } from './leader/leader-client.ts';
import { type LeaderDuties, startLeaderDuties } from './leader/leader-duties.ts';
import { createMasterRole } from './leader/master-role.ts';
import { createDisarm } from './lease/disarm.ts';
import { createGuard, type Guard } from './lease/guard.ts';
import { createLeaseLoop } from './lease/lease-loop.ts';
import { createReleaseRecord } from './lease/release-record.ts';
import { createWatchdogRecord } from './lease/watchdog-record.ts';
import { releaseUrl } from './lease/who-server.ts';
import type { Member } from './member-types.ts';
import { isDestroyed } from './membership/destroyed.ts';
import { askJoinHooks } from './membership/join-hooks.ts';
import { admitJoiner, joinIsOpen } from './membership/join-server.ts';
import type { MemberFile } from './membership/member-file.ts';
import { createAcquaintance } from './membership/peer-directory.ts';
import { beginAnew, watchOwnNumber } from './membership/rejoin.ts';
import { tellRemoved } from './membership/tell-removed.ts';
import type { ClusterGeneration } from './mesh/mesh-types.ts';
import type { StepCall } from './mesh/methods.ts';
import { serveHashes } from './mirror/compare.ts';
import { serveFollow } from './mirror/follow.ts';
import { createMirrorLoop, type MirrorLoop } from './mirror/loop.ts';
import { createStallWatch } from './mirror/stalls.ts';
import { serveSurvey } from './recovery/recover-survey.ts';
import { watchLog } from './recovery/recover-watch.ts';
import { createClusterKey } from './secrets/cluster-key.ts';
import { feedArchive } from './store/archived-jobs.ts';
import { shareArchive } from './store/shared-archive.ts';
import { openStores } from './store/storage-fault.ts';

export interface MemberDeps {
  readonly options: AgentOptions;
  readonly env: Env;
  readonly host: Host;
  readonly keeper: KeeperClient;
  readonly drivers: HostDrivers;
  readonly file: MemberFile;
  readonly version: string;
  /** Tests only; null in a real agent. */
  readonly crash: CrashPoint | null;
  /** Moves a damaged state image out of the way, durably; absent: a member with one cannot start. */
  readonly setImageAside?: () => Promise<void>;
  /** Of its remote API; absent: it has none. */
  readonly certificate?: ActionWorld['certificate'];
  /** This host was removed from the cluster, or the cluster is no more. */
  left(reason: string): void;
  /** This life of the agent is to end and another to begin; the guests go on. */
  restart(reason: string): void;
  /** Absent: that a later generation of the cluster was heard of is only logged. Called each time. */
  superseded?(theirs: ClusterGeneration): void;
}

/** @throws an error with code `invalid` that names the parameter, its value and what was expected. */
function checkOpcode(op: OpInput): void {
  try {
    opcodes.get(op.OP_ID)?.parse(op);
  } catch (error) {
    const { message } = error as Error;
    const text = message.startsWith(`${op.OP_ID}:`) ? message : `${op.OP_ID}: ${message}`;
    throw Object.assign(new Error(text), { code: 'invalid' });
  }
}

/** @throws an error with code `invalid` that says what is wrong */
function readJob(job: SubmittedJob): SubmittedJob {
  for (const op of job.ops) checkOpcode(op);
  try {
    return gatherJob(job);
  } catch (error) {
    throw Object.assign(new Error((error as Error).message), { code: 'invalid' });
  }
}

/** Of what one node asks another for a step. */
const ask_timeout_ms = 10_000;
/** Of what this host itself asks the log for. */
const propose_timeout_ms = 8_000;
const catch_up_timeout_ms = 5_000;
/** For one run of an out-of-band program, as Ganeti's. */
const power_off_timeout_ms = 60_000;
/** For so long it is passed on that repair is held back. */
const held_fresh_ms = 5_000;

class NotLeader extends Error {
  readonly code = 'not-leader';
}

export async function startMember(deps: MemberDeps): Promise<Member> {
  const { options, env, host, keeper, drivers } = deps;
  const file = await beginAnew(host, deps.file);
  const opened = await openStores({ host, env, setImageAside: deps.setImageAside });
  const { machine } = opened;
  const { log, last } = watchLog(opened.log);
  const { state } = machine;
  const journal = await openJournal(await host.openJournalRecords());
  const mesh = await host.openMesh(file.member, {
    own() {
      const recovery = state.get('meta', meta_key)?.recovery;
      const recovered_by = recovery ? (state.get('nodes', recovery.node)?.name ?? '') : '';
      return { generation: file.generation, recovered_s: Math.floor(recovery?.time ?? 0), recovered_by };
    },
    other(from, theirs) {
      const later = theirs.generation > file.generation;
      const fields = { member: from, theirs: theirs.generation, own: file.generation };
      if (later) env.log('error', 'a member of a later generation of the cluster was heard', fields);
      else env.log('debug', 'a member of an earlier generation of the cluster is not let in', fields);
      if (later) deps.superseded?.(theirs);
    },
  });

  const mesh_since_ms = env.now_ms();
  const placement = host.openPlacement();
  // Before the replica: it hands its frames to the peers that the mesh knows.
  const who = createAcquaintance({
    env,
    mesh,
    state,
    remembered: file.peers,
    status: () => replica.status(),
    ownNumber: (member) => own_number.take(member),
  });
  const { peers } = who;

  // Before the log is replayed: what the last agent had not written yet may leave the state once more.
  const archive = host.openJobArchive?.() ?? null;
  if (archive) machine.onChanges(feedArchive(state, archive));

  const replica = await openReplica(
    { id: file.member, timing: options.timing, limits: options.raft_limits ?? {} },
    { log, machine, transport: mesh.raft, env, spool: opened.spool },
  );
  const surveyRecovery = serveSurvey({ env, mesh, replica, state, file, last });
  const leftovers = createLeftovers({
    ...{ env, journal, state, drivers, node_uuid: file.node_uuid },
    isCurrent: () => lease.mayStart() === null,
  });
  const own_number = watchOwnNumber({ env, host, replica, state, file, peers, restart: deps.restart });
  const leader = createLeaderClient({
    mesh,
    replica,
    now_ms: env.now_ms,
    after: env.after,
    random: env.random,
  });
  const nodeName = (uuid: string) => state.get('nodes', uuid)?.name ?? uuid;
  const events = createEventLog(nodeName, {
    nodes: state.list('nodes'),
    instances: state.list('instances'),
    disks: state.list('disks'),
    jobs: state.list('jobs'),
  });
  const applied_handlers = new Set<() => void>();
  const onApplied: Member['onApplied'] = (handler) => {
    applied_handlers.add(handler);
    return () => applied_handlers.delete(handler);
  };
  let applied_at_ms = env.now_ms();
  let live_from_leader: ReadonlyMap<string, LiveNode> = new Map();
  let lags_from_leader: ReadonlyMap<number, number> = new Map();
  let held_from_leader = { text: '', until_ms: 0 };
  let duties: LeaderDuties | null = null;
  let closing = false;
  let guard: Guard | null = null;
  let mirrors: MirrorLoop | null = null;

  const ha = (): HaParams => state.get('cluster', 'cluster')?.ha ?? default_ha;
  const ended_guests = createEndedGuests();
  const health = createHealthWatch({
    env,
    driver: drivers.health,
    name: () => nodeName(file.node_uuid),
    directories: () => ['/', options.data_dir, state.get('cluster', 'cluster')?.file_storage_dir || '/'],
    leaseMs: () => ha().lease_ms,
  });
  const storage = createStorageWatch({
    env,
    probe: host.measures.storage,
    directories: () => storageDirsOf(state, file.node_uuid),
    onChange: (text) => events.note(state.index, env.wall_s(), 'storage', nodeName(file.node_uuid), text),
  });
  const markStalled = createStallWatch(env.now_ms);
  const facts = createFacts(
    env,
    host.measures,
    drivers.hypervisors,
    drivers.os,
    drivers.backup,
    health.ailing,
    ended_guests.look,
  );

  const tryFullDisks = createFullDisks({
    ...{ env, state, drivers, node_uuid: file.node_uuid, boot: keeper.boot },
    mayStart: () => lease.mayStart(),
  });

  let lease_changed: () => void = () => undefined;
  const lease = createLeaseLoop({
    env,
    replica,
    mesh,
    node_uuid: file.node_uuid,
    boot: keeper.boot,
    self_member: file.member,
    peers: () => peers().map((peer) => peer.member),
    applied: () => replica.status().applied,
    ha,
    async facts() {
      const dir = state.get('cluster', 'cluster')?.file_storage_dir ?? options.data_dir;
      const progress = markStalled(mirrors?.progress() ?? []);
      const storage_problems = storage.problems();
      const { reboot_program } = options;
      const can_reboot = await host.measures.isProgram(reboot_program);
      const found = {
        ...(await facts.collect(dir)),
        levels: env.levels ?? known_levels,
        ...(!can_reboot && { no_reboot_program: reboot_program }),
        ...(storage_problems.length > 0 && { storage_problems }),
      };
      void tryFullDisks(found.guests);
      return progress.length === 0 ? found : { ...found, mirrors: progress };
    },
    setLease: (deadline_ms, slack_ms) => keeper.setLease(deadline_ms, slack_ms, false),
    changed: () => lease_changed(),
  });

  const watchdog = createWatchdogRecord({
    ...{ env, state, keeper, node_uuid: file.node_uuid },
    isCurrent: () => lease.mayStart() === null,
    propose: (command) => world.propose(command),
  });
  const lookForHooks = createHookRecord({
    ...{ env, state, driver: drivers.hooks, node_uuid: file.node_uuid },
    isCurrent: () => lease.mayStart() === null,
    propose: (command) => world.propose(command),
  });
  const runWatcherHooks = createWatcherHooks(env, state, drivers.hooks);
  const disarm = createDisarm({
    ...{ env, state, keeper, node_uuid: file.node_uuid },
    isCurrent: () => lease.mayStart() === null,
    propose: (command) => world.propose(command),
  });
  const releases = createReleaseRecord({
    ...{ env, state, keeper, node_uuid: file.node_uuid },
    isCurrent: () => lease.mayStart() === null,
    propose: (command) => world.propose(command),
  });
  const tellPeers = () => {
    const others = state.list('nodes').filter(({ uuid }) => uuid !== file.node_uuid);
    keeper.setPeers(
      file.node_uuid,
      others.map(({ primary_ip }) => releaseUrl(primary_ip)),
    );
  };
  tellPeers();
  const secrets = createClusterKey({
    ...{ env, state, sealer: host.sealer, node_uuid: file.node_uuid },
    propose: (command) => world.propose(command),
  });
  const mayStart = () => lease.mayStart() ?? watchdog.refusal();

  const world: ActionWorld = {
    env,
    state,
    drivers,
    measures: host.measures,
    node_uuid: file.node_uuid,
    boot: keeper.boot,
    log_dir: options.log_dir,
    version: deps.version,
    mayStart,
    outdated_keeper: keeper.is_outdated === true,
    fenceTest: () => keeper.fenceTest(),
    adopt: (pid) => keeper.adopt(pid),
    stopping: ended_guests.stopping,
    watchEnd: ended_guests.watch,
    unseal: secrets.unseal,
    certificate: deps.certificate ?? (async () => null),
    async ask(uuid, method, params) {
      const node = state.get('nodes', uuid);
      if (!node) throw new Error(`node ${uuid} is not in the configuration`);
      return mesh.call(node.member, method, params, { timeout_ms: ask_timeout_ms });
    },
    async propose(command) {
      const options = { timeout_ms: propose_timeout_ms, repeat: false };
      const { index } = (await leader.call('lead.propose', { command }, options)) as { index: number };
      await replica.waitApplied(index, propose_timeout_ms);
    },
    masterIpProblem: () => master.check(),
    flush: () => machine.flush(),
    hash: () => ({ index: state.index, hash: state.hash() }),
  };
  mirrors = createMirrorLoop({
    ...{ env, state, drivers, node_uuid: file.node_uuid, boot: keeper.boot },
    mayStart: () => lease.mayStart(),
    ask: world.ask,
    propose: world.propose,
  });
  drivers.follow(state, (tag) => {
    const [uuid = '', epoch] = tag.split(':');
    const { owner, migration } = state.get('instances', uuid) ?? {};
    // Its own, or the copy of a guest that is to come here.
    const ours = [owner, migration].some(
      (given) =>
        given?.node === file.node_uuid && given.boot === keeper.boot && given.epoch === Number(epoch),
    );
    return ours ? mayStart() : `${tag} is not given to this node and boot by the configuration`;
  });
  const warmUp = () => drivers.warmUp?.(state.get('cluster', 'cluster')?.enabled_hypervisors ?? []);
  warmUp();
  const steps = createStepServer({
    world,
    journal,
    term: () => replica.status().term,
    waitApplied: (index, timeout_ms) => replica.waitApplied(index, timeout_ms),
    acted() {
      lease.renewSoon();
      guard?.acted();
    },
  });

  guard = createGuard({
    env,
    state,
    drivers,
    node_uuid: file.node_uuid,
    boot: keeper.boot,
    stage: () => lease.stage(),
    left_ms: () => lease.left_ms(),
    nextHarm_ms: () => lease.nextHarm_ms(),
    mayStart: () => lease.mayStart(),
    isProtected: (instance) => instance.guarded,
    isArmed: () => disarm.isArmed(),
    setPaused: (name, proven) => keeper.setPaused(`guest/${name}`, proven),
    hold: (name) => keeper.hold(`guest/${name}`),
    letGo: (name) => keeper.letGo(`guest/${name}`),
    changed: () => lease.renewSoon(),
  });
  lease_changed = () => {
    guard?.wake();
    watchdog.wake();
    secrets.wake();
    lookForHooks();
    runWatcherHooks();
    releases.wake();
    disarm.wake();
    if (lease.stage() === 'kill' && disarm.isArmed()) steps.leaseLost();
  };
  keeper.onExit((exit) => {
    ended_guests.exited(exit);
    env.log('info', 'a process ended', {
      name: exit.name,
      code: exit.code,
      signal: exit.signal,
      log: exit.log_tail,
    });
    lease.renewSoon();
  });

  const election_ms = options.timing.tick_ms * options.timing.election_ticks;
  const masterParams = (): MasterIpParams | null => {
    const cluster = state.get('cluster', 'cluster');
    if (!cluster || cluster.master_ip === '' || cluster.master_ip_down === true) return null;
    return {
      netdev: cluster.master_netdev,
      ip: cluster.master_ip,
      netmask: cluster.master_netmask,
      family: cluster.master_ip.includes(':') ? 6 : 4,
      script: cluster.use_external_mip_script ? options.master_ip_script : '',
    };
  };
  const hook_deps = {
    ...{ env, state, driver: drivers.hooks, leader, node_uuid: file.node_uuid },
    leaderName: () =>
      state.list('nodes').find(({ member }) => member === replica.status().leader)?.name ?? '',
    async catchUp() {
      const options = { timeout_ms: propose_timeout_ms, repeat: true };
      const { index } = (await leader.call('lead.read', { with_live: false }, options)) as { index: number };
      await replica.waitApplied(index, propose_timeout_ms);
    },
    onApplied,
  };
  const event_hooks = createEventHooks(hook_deps);
  let held_address: MasterIpParams | null = null;
  const master = createMasterRole({
    env,
    driver: drivers.master_ip,
    setMaster: (deadline_ms, params) => keeper.setMaster(deadline_ms, params),
    extendMaster: (deadline_ms, params) => keeper.extendMaster(deadline_ms, params),
    deadline() {
      const status = replica.status();
      if (closing || status.role !== 'leader' || !status.established) return null;
      if (duties?.awaitsPeer() ?? status.configuration.voters.length === 1) return null;
      const deadline_ms = status.quorum_at_ms + election_ms;
      return deadline_ms > env.now_ms() ? deadline_ms : null;
    },
    params: masterParams,
    beforeStart: event_hooks.beforeTurnup,
    beforeStop: event_hooks.beforeTurndown,
    onChange(held) {
      const text = held ? 'holds the master IP' : 'let go of the master IP';
      events.note(state.index, env.wall_s(), 'master-ip', nodeName(file.node_uuid), text);
      if (held) held_address = masterParams();
      if (held_address !== null) event_hooks.masterIp(held, held_address);
    },
  });
  keeper.onMasterDropped(() => master.dropped());

  async function proposePendingInit(): Promise<void> {
    if (file.pending_init === null || state.get('cluster', 'cluster') || isDestroyed(state)) return;
    await duties?.propose(file.pending_init);
    event_hooks.founded();
  }

  /** Once: what follows ends this process. */
  let ended = false;
  function endWithCluster(): void {
    if (ended || closing || !isDestroyed(state)) return;
    ended = true;
    env.after(0, () => deps.left(`cluster ${file.cluster_name} was destroyed`));
  }

  /** In this order on losing the lead: no more grants, then the address, before anything else. */
  function tendRole(): void {
    const status = replica.status();
    const leads = !closing && status.role === 'leader' && status.established;
    if (duties && (!leads || duties.term !== status.term)) {
      duties.stop();
      duties = null;
      env.log('info', 'leader no more', { term: status.term, leader: status.leader });
    }
    master.wake();
    if (leads && !duties) {
      duties = startLeaderDuties(
        {
          env,
          machine,
          replica,
          mesh,
          self_member: file.member,
          self_boot: keeper.boot,
          placement,
          mesh_since_ms,
          memberRemoved: (member) => tellRemoved({ env, mesh }, member),
          isPowered: (program, node) => drivers.power.isPowered(program, node),
          async powerOff(program, node) {
            await drivers.power.outOfBand(program, 'power-off', node, power_off_timeout_ms);
          },
          crash: deps.crash,
        },
        status.term,
      );
      // Whether one that votes alone may have the address, only its duties know.
      master.wake();
      env.log('info', 'leader', { term: status.term });
      proposePendingInit().catch((error: Error) =>
        env.log('error', 'the cluster could not be founded', { error: error.message }),
      );
    }
  }
  const led = (): LeaderDuties => {
    if (!duties) throw new NotLeader(`${options.name} does not lead`);
    return duties;
  };

  let last_leader = 0;
  replica.on('role', ({ leader: leading, term }) => {
    tendRole();
    if (leading !== last_leader && leading !== 0) {
      const name = state.list('nodes').find((node) => node.member === leading)?.name ?? `member ${leading}`;
      events.note(state.index, env.wall_s(), 'leader', name, `leads in term ${term}`);
    }
    last_leader = leading;
  });

  machine.onChanges((index, changes) => {
    applied_at_ms = env.now_ms();
    const now_s = env.wall_s();
    let nodes_changed = false;
    for (const change of changes) {
      events.add(index, now_s, change);
      if (change.table === 'nodes') nodes_changed = true;
      if (change.table !== 'cluster') continue;
      master.wake();
      warmUp();
    }
    if (nodes_changed) {
      who.wake();
      secrets.wake();
      own_number.wake();
      tellPeers();
    }
    duties?.wake();
    guard?.wake();
    watchdog.wake();
    releases.wake();
    disarm.wake();
    mirrors?.wake();
    steps.wake();
    for (const handler of applied_handlers) handler();
    endWithCluster();
    leftovers.tidy();
  });

  const liveRows = () => [...(duties?.live() ?? new Map<string, LiveNode>())];

  mesh.handle('lead.read', async (_from, params) => {
    const { with_live } = params as { with_live: boolean };
    led();
    const { index } = await replica.readIndex();
    return {
      index,
      live: with_live ? liveRows() : null,
      held: duties?.held() ?? '',
      lags: with_live ? [...lagsOf(replica.status().commit, replica.progress())] : [],
    };
  });
  mesh.handle('lead.propose', (_from, params) => led().propose((params as { command: Command }).command));
  mesh.handle('lead.lift-brake', () => led().liftBrake());
  mesh.handle('lead.vouch', async (_from, params) => {
    const { uuid, ...vouch } = params as { uuid: string; boot: number; by: string; text: string };
    await led().vouch(uuid, vouch);
    return null;
  });
  mesh.handle('lead.submit', async (_from, params) => {
    const { request_id, jobs } = params as Pick<
      Extract<Command, { type: 'job-submit' }>,
      'request_id' | 'jobs'
    >;
    const inFull = fullNames(
      state,
      jobs.flatMap(({ ops }) => ops),
    );
    // Before anything is looked at: it may take an entry of the log, and the lead and the queue may change meanwhile.
    const sealed = await secrets.sealJobs(jobs.map((job) => readJob({ ...job, ops: job.ops.map(inFull) })));
    const is_known = state.get('requests', request_id) !== undefined;
    const is_pause = jobs.every(({ ops }) => ops.every(isPauseOp));
    if (state.get('meta', meta_key)?.queue_drained === true && !is_known && !is_pause)
      throw Object.assign(new Error('the job queue is drained: it takes no new jobs'), { code: 'denied' });
    const { value } = await led().propose({
      type: 'job-submit',
      time: env.wall_s(),
      request_id,
      jobs: sealed,
    });
    return value as readonly number[];
  });
  mesh.handle('lead.renew', (_from, params) =>
    led().granter.renew((params as { renewal: LeaseRenewal }).renewal),
  );
  mesh.handle('relay.renew', (from, params) => {
    const status = replica.status();
    if (status.leader === 0 || status.leader === from)
      throw new NotLeader('this relay knows no other leader');
    return mesh.call(status.leader, 'lead.renew', params, { timeout_ms: ha().lease_ms });
  });
  mesh.handle('lead.why', async (_from, params) => {
    const { job } = params as { job: number };
    return { why: led().engine.why(job), doing: led().engine.doing(job) };
  });
  mesh.handle('lead.standings', async () => {
    const { term, standings, votersReason } = led();
    return {
      term,
      leader: nodeName(file.node_uuid),
      waits_for: votersReason(),
      members: standings(),
    } satisfies RaftStatus;
  });
  mesh.handle('lead.transfer', async (_from, params) => {
    const { to } = params as { to: number | null };
    led();
    await replica.transferLeadership(to ?? undefined);
    return null;
  });
  mesh.handle('lead.progress', (_from, params, ctx) => {
    const { job } = params as { job: number };
    const { engine } = led();
    if (ctx.signal.aborted) return Promise.resolve(null);
    return new Promise((resolve) => {
      const off = engine.onProgress((note) => {
        if (note.job === job) ctx.note({ op: note.op, step: note.step, ...note.progress });
      });
      // A job that has not begun has no steps to tell of.
      const tellQueued = (): void => {
        const text = engine.why(job)?.replace(/^waits /, 'waiting ');
        if (text) ctx.note({ op: 0, step: '', text, done: null, total: null, unit: '', eta_s: null });
        hush = env.after(tell_wait_every_ms, tellQueued);
      };
      let hush = env.after(tell_wait_every_ms, tellQueued);
      const offRole = replica.on('role', () => {
        // Duties of a later term have another engine: the caller asks again.
        if (duties?.engine !== engine) finish();
      });
      function finish(): void {
        off();
        hush();
        offRole();
        resolve(null);
      }
      ctx.signal.addEventListener('abort', finish);
    });
  });
  mesh.handle('node.call', (_from, params, ctx) =>
    steps.serve(params as StepCall, (progress: Progress) => ctx.note(progress)),
  );
  mesh.handle('node.verify', () => verifyReport(world));
  mesh.handle(marker_method, async (_from, params) =>
    hasMarker(world, String((params as { name: unknown }).name)),
  );
  mesh.handle('os.list', () => drivers.os.list());
  mesh.handle('member.removed', async (from) => {
    // Only the leader says so, and only after the change was committed.
    if (from !== replica.status().leader && replica.status().leader !== 0)
      throw new Error('only the leader removes');
    env.after(50, () => deps.left(`removed from cluster ${file.cluster_name}`));
    return null;
  });
  const readBarrier: Member['readBarrier'] = async (timeout_ms, with_live) => {
    const answer = (await leader.call('lead.read', { with_live }, { timeout_ms, repeat: true })) as {
      index: number;
      live: [string, LiveNode][] | null;
      // Not from a leader of an older version.
      lags?: [number, number][];
      held?: string;
    };
    held_from_leader = { text: answer.held ?? '', until_ms: env.now_ms() + held_fresh_ms };
    if (answer.lags) lags_from_leader = new Map(answer.lags);
    if (answer.live) live_from_leader = new Map(answer.live);
    await replica.waitApplied(answer.index, timeout_ms);
    applied_at_ms = env.now_ms();
  };
  const catchUp = () => readBarrier(catch_up_timeout_ms, false);

  mesh.handle('log.read', (_from, params) => readOwnLog(host, params));
  serveCommands({ env, mesh, driver: drivers.commands, allowed: options.remote_commands });
  serveConsoles({ env, state, drivers, mesh });
  serveDryStarts({ state, drivers, mesh, catchUp });
  serveHashes({ state, drivers, mesh, node_uuid: file.node_uuid });
  serveDiskReads({ state, drivers, mesh, catchUp, node_uuid: file.node_uuid });
  serveBackupReads({ state, drivers, mesh, catchUp, node_uuid: file.node_uuid });
  serveFollow({ env, state, drivers, mesh, node_uuid: file.node_uuid });
  serveMigrationDoors({ state, drivers, mesh, node_uuid: file.node_uuid, boot: keeper.boot });
  mesh.serveJoin(
    () => joinIsOpen(state, env.wall_s()),
    async (peer_id, request) => {
      const answer = await admitJoiner(
        { state, leader, env, askHooks: (join) => askJoinHooks(hook_deps, join) },
        peer_id,
        request,
      );
      event_hooks.joined(answer);
      return answer;
    },
  );
  tendRole();
  // It may have died on its way out.
  endWithCluster();
  const unwatch = watchEventLoop({
    now_ms: env.now_ms,
    after: env.after,
    stalled(lag_ms) {
      if (replica.status().role !== 'leader') return;
      env.log('error', 'the event loop does not keep up: giving up the lead', { lag_ms: Math.round(lag_ms) });
      replica.stepDown(`the event loop lags by ${Math.round(lag_ms)} ms`);
    },
  });

  return {
    options,
    env,
    drivers,
    mesh,
    replica,
    leader,
    state,
    events,
    lease,
    master,
    releases,
    get file() {
      // The name may have changed since this host joined.
      return { ...file, cluster_name: state.get('cluster', 'cluster')?.cluster_name ?? file.cluster_name };
    },
    node_uuid: file.node_uuid,
    placement,
    archive: archive && shareArchive(archive, { state, mesh, env, member: file.member }),
    measures: host.measures,
    opcodeNames: [...opcodes.keys()],
    crash: deps.crash,
    storageWarnings: () => [
      ...storage.problems(),
      ...[...(duties?.live() ?? [])].flatMap(([uuid, { storage_problems = [] }]) =>
        uuid === file.node_uuid ? [] : storage_problems.map((text) => `node ${nodeName(uuid)}: ${text}`),
      ),
    ],
    liveNodes: () => (duties ? duties.live() : live_from_leader),
    repairHeld: () =>
      duties?.held() ?? (env.now_ms() < held_from_leader.until_ms ? held_from_leader.text : ''),
    lags: () => (duties ? lagsOf(replica.status().commit, replica.progress()) : lags_from_leader),
    readBarrier,
    appliedAt: () => applied_at_ms,
    onApplied,
    unseal: secrets.unseal,
    surveyRecovery,
    stateHash: () => ({ index: state.index, hash: state.hash() }),
    async retire(reason) {
      who.stop();
      await own_number.stop();
      guard?.stop();
      await steps.close(reason);
    },
    async close(hand_over) {
      if (
        hand_over &&
        replica.status().role === 'leader' &&
        replica.status().configuration.voters.length > 1
      ) {
        await replica
          .transferLeadership()
          .catch((error: Error) => env.log('info', 'the lead was not handed over', { error: error.message }));
      }
      closing = true;
      unwatch();
      who.stop();
      const written = own_number.stop();
      leftovers.stop();
      watchdog.stop();
      secrets.stop();
      releases.stop();
      disarm.stop();
      mirrors?.stop();
      tendRole();
      await master.close();
      lease.stop();
      health.stop();
      storage.stop();
      guard?.stop();
      await written;
      await placement.close();
      await replica.close();
      await mesh.close();
      await machine.close();
      if (archive) await archive.close();
    },
  };
}
