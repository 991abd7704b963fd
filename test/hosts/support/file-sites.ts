/** Two sites without agents or guests. The state, the handlers, the verbs and the files are real. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { Command } from '../../../src/config/commands.ts';
import { default_site_settings } from '../../../src/config/sites/apply-site.ts';
import { newReplica, type SiteReplica } from '../../../src/config/sites/replica.ts';
import { expiredPoints } from '../../../src/config/sites/standby.ts';
import { accept, instanceAdd, now } from '../../../src/config/testing/fixtures.ts';
import { level4With } from '../../../src/config/testing/guest-networks.ts';
import { backup_store_driver } from '../../../src/drivers/backup-store/store-driver.ts';
import { CallRefused } from '../../../src/drivers/site-link/types.ts';
import type { DiskSpec } from '../../../src/drivers/storage/types.ts';
import type { ActionContext } from '../../../src/node/base/steps/types.ts';
import type { Manifest } from '../../../src/node/local/backups/manifest.ts';
import { marker_name } from '../../../src/node/local/backups/marker.ts';
import { createOpenCaptures } from '../../../src/node/local/disks/open-captures.ts';
import { site_handlers } from '../../../src/node/local/sites/handlers.ts';
import { type AskSite, site_calls } from '../../../src/node/local/sites/protocol.ts';
import type { SiteHandler, SiteWorld } from '../../../src/node/local/sites/types.ts';
import { real_actions } from '../../../src/node/start/actions.ts';
import type { SentPoint } from '../../../src/ops/verbs/replica-verbs.ts';
import { createTestEnv } from '../../../src/runtime/testing/env.ts';

export const instance = 'instance-web';
export const ctx: ActionContext = { signal: new AbortController().signal, progress: () => undefined };

type Side = 'sender' | 'receiver';

function pairing(name: string, location: string): readonly Command[] {
  mkdirSync(location);
  writeFileSync(join(location, marker_name), '');
  const [time, settings] = [now, { ...default_site_settings, target: name }];
  return [
    {
      type: 'backup-target-add',
      time,
      target: { name, kind: 'shared', location, node: null, timeout_s: 60 },
    },
    { type: 'site-add', time, name, key: 'key', settings, token_expires: null },
    { type: 'site-pair', time, name, old_key: 'key', key: 'key', cluster_uuid: name, addresses: [] },
  ];
}

/** The receiver is paired with the sender `prod`, and with a site `third`. */
export class FileSites {
  time = now;
  schedule = { every_s: 60, keep: 4 };
  /** The size of each disk in MiB, by UUID. Both sites have the same disks. */
  sizes: Readonly<Record<string, number>> = {};
  /** The number of data bytes that the sender has written over the link. */
  link_bytes = 0;
  /** The link fails when a transfer has written more than this. */
  link_limit_bytes = Number.POSITIVE_INFINITY;
  /**
   * The `patient` parameter of `replica.send`. If false, each transfer behaves like the final one of a switch
   * between sites.
   */
  patient = false;
  readonly #answers: Promise<unknown>[] = [];
  readonly #dir = mkdtempSync(join(tmpdir(), 'skein-sites-'));
  readonly folder = join(this.#dir, 'prod', 'web');
  readonly #state = level4With(...['prod', 'third'].flatMap((name) => pairing(name, join(this.#dir, name))));
  readonly receiver: SiteWorld;
  readonly sender: SiteWorld;

  constructor(t: TestContext, sizes: FileSites['sizes']) {
    t.after(() => rmSync(this.#dir, { recursive: true }));
    this.receiver = this.#world('receiver');
    this.sender = this.#world('sender');
    this.setDisks(sizes);
  }

  /**
   * Delivers a call to the receiver.
   * @param site The name by which the receiver knows the caller.
   */
  readonly ask: AskSite = async (site, call, params) => {
    if ('bytes' in params) this.link_bytes += params.bytes.length;
    if (this.link_bytes > this.link_limit_bytes) throw new CallRefused('the link has failed');
    const handler = site_handlers[call] as SiteHandler<typeof call>;
    const answer = handler(
      this.receiver,
      this.#state.get('sites', site)!,
      site_calls[call].params.parse(params) as typeof params,
    );
    this.#answers.push(answer);
    return answer;
  };

  /** Waits for the calls that a failed transfer has left under way. */
  async settle(): Promise<void> {
    await Promise.allSettled(this.#answers.splice(0));
  }

  #world(side: Side): SiteWorld {
    const state = this.#state;
    const { instance: web, disks } = instanceAdd('web', 'file');
    const primary = newReplica({ instance, site: 'prod', folder: 'web', role: 'primary', epoch: 1 });
    const get = (...[table, key]: Parameters<typeof state.get>): unknown => {
      if (table === 'instances') return { ...web, owner: { node: 'node-1' }, disks: Object.keys(this.sizes) };
      if (table === 'disks') return { ...disks[0], uuid: key, size: this.sizes[key] };
      if (table === 'site_replicas' && side === 'sender') return { ...primary, schedule: this.schedule };
      return state.get(table, key);
    };
    const find = async ({ uuid }: DiskSpec) => ({ kind: 'file', exists: true, path: this.path(side, uuid) });
    const env = { ...createTestEnv(), uuid: randomUUID, wall_s: () => this.time };
    return {
      env,
      node_uuid: 'node-1',
      state: { get, list: state.list.bind(state) },
      drivers: {
        backup_stores: backup_store_driver,
        hypervisors: new Map([['fake', { list: async () => [] }]]),
        storage: new Map([['file', { activate: find, info: find, deactivate: async () => undefined }]]),
      },
      captures: createOpenCaptures(env.after),
      // Only mirrored disks have generations.
      generations: { advance: async () => undefined },
      sites: { ask: this.ask },
      mayStart: () => null,
      catchUp: async () => undefined,
      propose: async (command: Command) => void accept(state, command),
    } as unknown as SiteWorld;
  }

  get replica(): SiteReplica {
    return this.#state.get('site_replicas', instance)!;
  }

  path(side: Side, disk: string): string {
    return join(this.#dir, `${side}-${disk}`);
  }

  setDisks(sizes: FileSites['sizes']): void {
    this.sizes = sizes;
    for (const [disk, size_mib] of Object.entries(sizes))
      for (const path of [this.path('sender', disk), this.path('receiver', disk)]) {
        if (!existsSync(path)) writeFileSync(path, '');
        truncateSync(path, size_mib * 2 ** 20);
      }
  }

  data(side: Side): Buffer {
    return Buffer.concat(Object.keys(this.sizes).map((disk) => readFileSync(this.path(side, disk))));
  }

  manifest(id: string): Manifest {
    return JSON.parse(readFileSync(join(this.folder, `${id}.json`), 'utf8'));
  }

  /** Returns the disks of a recovery point, as qemu-img reads them. */
  restored(id: string): Buffer {
    const raw = join(this.#dir, 'restored');
    const disks = this.manifest(id).chains.map((chain) => {
      execFileSync('qemu-img', ['convert', '-f', 'qcow2', join(this.folder, chain.at(-1)!.name), raw]);
      return readFileSync(raw);
    });
    return Buffer.concat(disks);
  }

  async send(): Promise<SentPoint> {
    this.link_bytes = 0;
    const sent = await real_actions['replica.send'](
      this.sender,
      { instance, wait_s: 0, urgent: false, patient: this.patient },
      ctx,
    );
    assert.ok('id' in sent);
    return sent;
  }

  /** The steps of OP_REPLICA_RECEIVE. */
  async receive(from = this.replica.applied): Promise<void> {
    const { receiver, time } = this;
    const point = { instance, id: this.replica.incoming!.id };
    try {
      const { size_bytes, compact } = await real_actions['replica.accept'](receiver, point, ctx);
      await receiver.propose({ type: 'replica-point-add', time, ...point, size_bytes });
      const ids = expiredPoints(this.replica, time).map(({ id }) => id);
      await real_actions['replica.prune'](receiver, { instance, ids }, ctx);
      await receiver.propose({ type: 'replica-points-remove', time, instance, ids });
      await receiver.propose({ type: 'replica-load-begin', time, ...point, from, created: false });
      await real_actions['replica.load'](receiver, { ...point, from }, ctx);
      await receiver.propose({ type: 'replica-load-end', time, ...point, warnings: [] });
      if (compact)
        assert.deepEqual(await real_actions['replica.compact'](receiver, point, ctx), { intact: true });
    } finally {
      await receiver.propose({ type: 'replica-received', time, ...point, error: null });
    }
  }

  async cycle(): Promise<SentPoint> {
    const sent = await this.send();
    await this.receive();
    assert.ok(this.data('receiver').equals(this.data('sender')), 'the standby differs from the original');
    return sent;
  }
}
