/**
 * One temporary test guest of `skein cluster burnin`: its instance, its console, and what it is known to have
 * written.
 */
import { randomInt } from 'node:crypto';
import { burninName } from '../../src/config/burnin/names.ts';
import { hasDisks, isReplicated } from '../../src/config/disk-templates.ts';
import type { Job, OpInput } from '../../src/config/model.ts';
import type { Row } from '../output/fields.ts';
import { GuestClient, GuestFault, type GuestStatus } from './guest/client.ts';
import type { Route } from './plan.ts';
import type { Run } from './run.ts';
import { guest_hypervisor } from './settings.ts';

const silence_ms = 20_000;
const answer_timeout_ms = 90_000;

export class TestGuest {
  readonly run: Run;
  readonly route: Route;
  readonly name: string;
  /**
   * The guest generates its test data from this number, so another guest's data cannot be mistaken for it.
   */
  readonly seed: number = randomInt(1, 2 ** 31);
  /** The UUID of the instance, or an empty string until the instance exists. */
  uuid = '';
  macs: readonly string[] = [];
  /**
   * The guest keeps writing numbered records to its disk. This is the last number that it has reported as
   * durable.
   */
  record = 0;
  node: string;

  constructor(run: Run, route: Route) {
    this.run = run;
    this.route = route;
    this.node = route.home;
    this.name = `burnin-${run.uuid.slice(0, 8)}-${route.template}-${++run.guest_count}`;
  }

  /** Whether the guest has a disk. A guest without a disk has no test program, and runs only its firmware. */
  get has_disk(): boolean {
    return hasDisks(this.route.template);
  }

  /** Of the two nodes of the route, the node on which the guest does not currently run. */
  get other_node(): string {
    return this.node === this.route.home ? this.route.next! : this.route.home;
  }

  /**
   * The shutdown timeout in seconds. A guest without a disk runs only its firmware and ignores a shutdown
   * request, so there is no point in waiting for it.
   */
  get shutdown_timeout(): number {
    return this.has_disk ? 10 : 0;
  }

  /**
   * Builds an opcode for this guest. It uses the UUID, because another instance could later take the name.
   */
  op(id: string, params: object = {}): OpInput {
    return { OP_ID: id, instance_name: this.uuid, ...params };
  }

  job(id: string, params: object = {}): Promise<Job> {
    return this.run.job(this.op(id, params));
  }

  async fields(...names: readonly string[]): Promise<Row> {
    const [row] = await this.run.query('instance', [this.uuid || this.name], names);
    if (row === undefined) throw new Error(`instance ${this.name} no longer exists`);
    return row;
  }

  /** @param more Further parameters of the opcode, which have precedence. */
  async create(nics: readonly object[] = [], more: object = {}): Promise<void> {
    const { run, route, has_disk } = this;
    const { disk_mib, disk_params, memory_mib, vcpus, hvparams } = run.settings;
    await run.job({
      OP_ID: 'OP_INSTANCE_CREATE',
      mode: 'create',
      instance_name: this.name,
      skein_burnin: run.uuid,
      disk_template: route.template,
      disks: has_disk ? [{ ...disk_params, size: disk_mib }] : [],
      nics,
      no_install: true,
      skein_disk_images: has_disk ? [burninName(run.uuid)] : [],
      start: true,
      pnode: route.home,
      snode: isReplicated(route.template) ? route.next : null,
      hypervisor: guest_hypervisor,
      hvparams,
      ignore_ipolicy: true,
      name_check: false,
      ip_check: false,
      // With `auto_balance` off, the balancer does not move the guest and no capacity is reserved for it.
      // With the low priority tag, a repair starts all other guests first.
      beparams: {
        minmem: memory_mib,
        maxmem: memory_mib,
        vcpus,
        auto_balance: false,
        always_failover: false,
      },
      tags: ['skein:priority:-100'],
      skein_description: 'A temporary guest of skein cluster burnin.',
      ...more,
    });
    const row = await this.fields('uuid', 'nic.macs');
    this.uuid = row['uuid'] as string;
    this.macs = row['nic.macs'] as string[];
    await this.needRunning();
    if (has_disk) await this.status();
  }

  /**
   * Removes the instance and ignores errors. After a failure, the supervising job tries again and reports any
   * leftovers.
   */
  async remove(): Promise<void> {
    if (this.uuid === '' || this.run.settings.keepInstances) return;
    await this.job('OP_INSTANCE_REMOVE', { shutdown_timeout: 0 }).catch(() => null);
  }

  needRunning(): Promise<void> {
    return this.run.retry(answer_timeout_ms, async () => {
      const { pnode, status } = await this.fields('pnode', 'status');
      if (pnode !== this.node || status !== 'running')
        throw new Error(`instance ${this.name} should run on ${this.node}, but is ${status} on ${pnode}`);
    });
  }

  /** Talks to the guest over one connection to its console. */
  askOnce<T>(talk: (client: GuestClient) => Promise<T>, timeout_ms = silence_ms): Promise<T> {
    return this.run.withSession(async (session) => {
      const { stream } = await (await session.connect()).attachConsole(this.uuid, timeout_ms);
      return talk(new GuestClient(stream, timeout_ms));
    });
  }

  /**
   * Like `askOnce`, but retries while the guest cannot be reached. A fault that the guest reports is not
   * retried.
   */
  ask<T>(talk: (client: GuestClient) => Promise<T>): Promise<T> {
    return this.run.retry(
      answer_timeout_ms,
      () => this.askOnce(talk),
      (error) => error instanceof GuestFault,
    );
  }

  /**
   * Checks that the guest runs on the expected node, that its whole disk is intact and has every record, and
   * that it still writes.
   */
  async verify(): Promise<void> {
    await this.needRunning();
    if (!this.has_disk) return;
    const { seed, record } = await this.needSameBoot();
    if (seed !== this.seed) throw new Error('the disk no longer has the data of this guest');
    await this.ask((client) => client.check());
    await this.awaitRecord(record + 1);
  }

  /**
   * Returns the guest's status, and throws if durable records were lost. It sets a mark in the guest's
   * memory, so a guest without the mark has booted since the last call.
   */
  async status(): Promise<GuestStatus> {
    const status = await this.ask((client) => client.status());
    const has_booted = status.mark !== this.seed;
    const found = has_booted ? status.boot_record : status.record;
    if (found < this.record)
      throw new Error(
        `writes were lost: the guest had stored record ${this.record}, but its disk ends with record ${found}`,
      );
    if (has_booted) await this.ask((client) => client.setMark(this.seed));
    this.record = status.record;
    return status;
  }

  /**
   * Returns the guest's status, and throws if the guest has rebooted. The cluster restarts a guest that has
   * crashed, and that restart must not hide the crash.
   */
  async needSameBoot(): Promise<GuestStatus> {
    const status = await this.status();
    if (status.mark !== this.seed) throw new Error('the guest has restarted, and has lost its memory');
    return status;
  }

  async awaitRecord(wanted: number): Promise<void> {
    await this.run.retry(answer_timeout_ms, async () => {
      const { record } = await this.askOnce((client) => client.status());
      if (record < wanted) throw new Error(`the guest has stopped writing after record ${record}`);
    });
    await this.needSameBoot();
  }
}
