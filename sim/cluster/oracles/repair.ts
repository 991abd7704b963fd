/**
 * Oracles O16 (no job delays a repair) and O17 (`ha what-if` and the field `protected` predict which guests
 * fail over). Both apply to one crash or power cut (a drill), so this file causes that fault itself. The
 * allowed exceptions are listed here independently of the job engine.
 */
import type { StateView } from '../../../src/config/api.ts';
import { hasDisks, isShared } from '../../../src/config/disk-templates.ts';
import { horizonMs } from '../../../src/config/ha/failover-timeout.ts';
import type { Instance, Job, Node, OpInput } from '../../../src/config/model.ts';
import type { WhatIf } from '../../../src/node/services/api/plan-types.ts';
import { clusterOf } from '../../../src/ops/opcodes/common/lookup.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimHost } from '../host/sim-host.ts';
import { hasDevicesFor } from './device-supply.ts';
import { isFit, latestState } from './host-fitness.ts';

const margin_ms = 15_000;
const poll_ms = 250;
/** A prediction is asked for up to this often, until the state has not changed while it was made. */
const max_questions = 10;

/** These opcodes move the instance to another node or remove it, so every repair waits for them. */
const taking_over: readonly string[] = ['OP_INSTANCE_FAILOVER', 'OP_INSTANCE_REMOVE'];
/**
 * These opcodes also move the instance, so the restart of a crashed guest may wait for them if its host is
 * alive.
 */
const moving: readonly string[] = ['OP_INSTANCE_MIGRATE', 'OP_INSTANCE_MOVE'];

interface Prediction {
  readonly what_if: WhatIf;
  readonly rows: readonly { readonly name: string; readonly protected: boolean | null }[];
  readonly is_current: boolean;
}

interface Outage {
  readonly uuid: string;
  /** The host that has died, or null if only the guest has crashed. */
  readonly dead: SimHost | null;
  readonly since_ms: number;
  /** Whether the guest can run again, as judged at the time of the fault. */
  readonly expected: boolean;
  readonly prediction: Prediction | null;
  deadline_ms: number;
}

const isUp = ({ health, offline }: Node): boolean =>
  !offline && (health === 'member' || health === 'returning');

/** Drills have only small guests, so memory is never the limit. */
function canRunWithout(cluster: SimCluster, state: StateView, instance: Instance, host: string): boolean {
  if (!instance.guarded) return false;
  const others = state
    .list('nodes')
    .filter((node) => node.name !== host && isUp(node) && isFit(cluster, node.name, instance))
    .filter((node) => hasDevicesFor(cluster, state, node, instance, true));
  const { group } = state.get('nodes', instance.owner.node)!;
  if (isShared(instance.disk_template) || !hasDisks(instance.disk_template))
    return others.some((node) => node.group === group && node.health === 'member' && !node.drained);
  return others.some(({ uuid }) =>
    instance.disks.every((disk) => state.get('disks', disk)?.mirror?.in_sync.includes(uuid)),
  );
}

const holderOf = (state: StateView, { name }: Instance): Job | undefined =>
  state.find('jobs', 'open').find(({ locks }) => locks.some((lock) => lock.name === `instance/${name}`));

const runningOp = (job: Job): OpInput | undefined =>
  job.ops.findLast(({ start_timestamp }) => start_timestamp !== null)?.input;

const openVerbs = (state: StateView, { id }: Job): readonly string[] =>
  state.list('steps').flatMap(({ job, status, verb }) => (job === id && status === 'open' ? [verb] : []));

function mayWaitFor(state: StateView, job: Job, { dead }: Outage): boolean {
  const input = runningOp(job);
  if (input === undefined || input['skein_repair'] || openVerbs(state, job).includes('node.hooks'))
    return false;
  return taking_over.includes(input.OP_ID) || (dead === null && moving.includes(input.OP_ID));
}

export function runningJobsText(state: StateView): string {
  const jobs = state
    .find('jobs', 'open')
    .filter(({ locks }) => locks.length > 0)
    .map((job) => `${job.id} ${runningOp(job)?.OP_ID} [${openVerbs(state, job)}]`);
  return `running jobs: ${jobs.join(', ') || 'none'}`;
}

async function predict({ agent }: SimHost, state: StateView, node: string): Promise<Prediction> {
  for (let asked = 1; ; asked += 1) {
    const { index } = state;
    const [what_if, answer] = await Promise.all([
      agent!.call('ha.what-if', { node }),
      agent!.call('query', { resource: 'instance', fields: ['name', 'protected'] }),
    ]);
    const is_current = state.index === index;
    if (is_current || asked === max_questions)
      return { what_if: what_if as WhatIf, rows: (answer as Pick<Prediction, 'rows'>).rows, is_current };
  }
}

export class RepairOracle {
  readonly #cluster: SimCluster;
  #pending = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Whether all injected faults have been checked. */
  get idle(): boolean {
    return this.#pending === 0;
  }

  /** Ends the guest of this instance, if it runs. */
  crashGuest(name: string): void {
    const { hosts, time, marks } = this.#cluster;
    for (const { kernel } of hosts) {
      const found = [...(kernel?.guests.values() ?? [])].find(
        ({ guest, running }) => running && guest.name === name,
      );
      if (found === undefined) continue;
      this.#cluster.note('drill', `${name} crashes`);
      marks.hit('drill: guest crashed');
      kernel!.end(found, null, null);
      const times = { since_ms: time.now_ms, deadline_ms: time.now_ms + margin_ms };
      this.#watch({ uuid: found.guest.uuid, dead: null, expected: true, prediction: null, ...times });
    }
  }

  /** Asks for a prediction, and then cuts the host's power. */
  killHost(host: SimHost): void {
    const leader = this.#cluster.leader();
    if (leader === null) return;
    const { state } = leader.member;
    this.#pending += 1;
    predict(leader.host, state, host.name)
      .then(
        (prediction) => this.#kill(host, state, prediction),
        (error: Error) => this.#cluster.note('drill', `no prediction: ${error.message}`),
      )
      .finally(() => {
        this.#pending -= 1;
      });
  }

  #kill(dead: SimHost, state: StateView, prediction: Prediction): void {
    if (!prediction.what_if.quorum.survives) return;
    const { time, oracles, options, marks } = this.#cluster;
    const { ha } = clusterOf(state);
    const timeout_ms = horizonMs(ha, {
      ...ha,
      kill_ms: Math.max(ha.kill_ms, options.habits.watchdog_ms ?? 0),
    });
    const guests = state.list('instances').filter(({ uuid }) => oracles.hostsRunning(uuid).has(dead.name));
    this.#cluster.note('drill', `${dead.name} dies: ${JSON.stringify(prediction.what_if)}`);
    marks.hit('drill: host died');
    dead.powerOff();
    for (const instance of guests)
      this.#watch({
        uuid: instance.uuid,
        dead,
        since_ms: time.now_ms,
        deadline_ms: time.now_ms + timeout_ms + margin_ms,
        expected: canRunWithout(this.#cluster, state, instance, dead.name),
        prediction: prediction.is_current && instance.admin_state === 'up' ? prediction : null,
      });
  }

  #watch(outage: Outage): void {
    this.#pending += 1;
    this.#cluster.time.after(poll_ms, () => {
      this.#pending -= 1;
      if (!this.#judge(outage)) this.#watch(outage);
    });
  }

  /** Checks an outage. Returns true if it needs no further check. */
  #judge(outage: Outage): boolean {
    const cluster = this.#cluster;
    const { uuid, dead, expected } = outage;
    const { now_ms } = cluster.time;
    // A job has rebooted a second host, or the first one is back. Neither is a single failure any more.
    if (cluster.hosts.some((host) => (host === dead ? host.power : host.member === null))) return true;
    const state = latestState(cluster)!;
    const instance = state.get('instances', uuid);
    // The copy that `backup verify --boot` starts belongs to its job, and its crash is that job's result.
    if (instance?.admin_state !== 'up' || instance.name.startsWith('verify.')) return true;
    if (cluster.oracles.hostsRunning(uuid).size > 0) {
      cluster.marks.hit('drill: repaired in time');
      // A migration that was nearly complete can save a guest that no failover could.
      if (instance.owner_log.at(-1)?.evidence?.kind === 'horizon') this.#compare(instance, outage, true);
      return true;
    }
    // Stop checking if a job has since removed the last node that the instance could fail over to, or has
    // provided one.
    if (dead !== null && canRunWithout(cluster, state, instance, dead.name) !== expected) return true;
    const holder = holderOf(state, instance);
    if (expected && holder !== undefined && mayWaitFor(state, holder, outage))
      outage.deadline_ms = Math.max(outage.deadline_ms, now_ms + margin_ms);
    if (now_ms < outage.deadline_ms) return false;
    if (expected) cluster.fail(this.#lateText(state, instance, outage));
    else this.#compare(instance, outage, false);
    return true;
  }

  #lateText(state: StateView, { name }: Instance, { dead, since_ms }: Outage): string {
    const seconds = Math.round((this.#cluster.time.now_ms - since_ms) / 1000);
    return `O16: ${name} is still down ${seconds} s after ${dead ? `${dead.name} died` : 'it crashed'}; ${runningJobsText(state)}`;
  }

  #compare({ name }: Instance, { dead, prediction }: Outage, runs: boolean): void {
    if (prediction === null) return;
    const cluster = this.#cluster;
    const outcome = `O17: ${name} ${runs ? 'failed over' : 'stayed down'} when ${dead!.name} died`;
    cluster.marks.hit('drill: prediction compared');
    if (prediction.what_if.restarted.some((one) => one.name === name) !== runs)
      cluster.fail(`${outcome}, and ha what-if said the opposite`);
    const is_protected = prediction.rows.find((one) => one.name === name)?.protected;
    if (typeof is_protected !== 'boolean') return;
    cluster.marks.hit('drill: protection compared');
    if (is_protected !== runs) cluster.fail(`${outcome}, and the field protected said the opposite`);
  }
}
