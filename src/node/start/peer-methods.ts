/** The peer calls that every node answers about its own host, guests and disks. */

import type { Host } from '../base/host/host.ts';
import type { ActionWorld } from '../base/steps/types.ts';
import type { Mesh } from '../base/typed-mesh.ts';
import { serveCommands } from '../local/admin/command-server.ts';
import { verifyNode } from '../local/admin/inspect-host.ts';
import { serveBackupDirectories } from '../local/backups/stores.ts';
import { serveDirectReads } from '../local/disks/direct-reads.ts';
import { serveDiskReads } from '../local/disks/disk-copy.ts';
import { serveMovingReplicas } from '../local/disks/moving-replicas.ts';
import { hasMarker, marker_method } from '../local/disks/node-storage.ts';
import { observeCopies } from '../local/disks/observe-copies.ts';
import { serveBackupReads } from '../local/exports/backup-read.ts';
import { serveExports } from '../local/exports/export-server.ts';
import { serveConsoles } from '../local/guests/console-server.ts';
import { serveDryStarts } from '../local/guests/dry-start.ts';
import { serveMigrationEndpoints } from '../local/guests/migration-endpoint.ts';
import { reportGuest, reportNewGuests } from '../local/guests/secure-boot.ts';
import { serveImageFiles } from '../local/images/image-files.ts';
import { serveImageReads } from '../local/images/images.ts';
import { serveHashes } from '../local/mirror/compare.ts';
import { type FollowDeps, serveFollow } from '../local/mirror/follow.ts';
import { serveStoppedCopies } from '../local/mirror/stopped-copy.ts';
import { serveConnections } from '../local/networks/migrate-connections.ts';
import type { NetworkLoop } from '../local/networks/network-loop.ts';
import { serveFilterReports } from '../local/networks/report-server.ts';
import { bmcProblem } from '../local/power/out-of-band.ts';
import { serveRelayed } from '../local/power/routes.ts';
import { serveSnapshotReads } from '../local/snapshots/transfer.ts';
import { catch_up_timeout_ms, type StepServer } from '../local/steps/step-server.ts';
import { readOwnLog } from '../services/api/methods/log-methods.ts';

export interface NodeMethodsDeps {
  readonly world: ActionWorld;
  readonly steps: Pick<StepServer, 'serve' | 'ask'>;
  readonly mesh: Pick<Mesh, 'handle' | 'handleStream'>;
  readonly host: Pick<Host, 'readLog'>;
  /** Whether other members may run commands and write files here. */
  readonly remote_commands: boolean;
  readonly enforcedNics: NetworkLoop['enforced'];
  readonly isVerified: FollowDeps['isVerified'];
  catchUp(): Promise<void>;
  waitApplied(index: number, timeout_ms: number): Promise<void>;
}

export function serveNodeMethods({
  world,
  steps,
  mesh,
  host,
  remote_commands,
  enforcedNics,
  catchUp,
  waitApplied,
  isVerified,
}: NodeMethodsDeps): void {
  const { env, state, drivers, node_uuid, boot } = world;
  mesh.handle('node.call', (_from, call, ctx) => steps.serve(call, (progress) => ctx.note(progress)));
  mesh.handle('node.ask', async (_from, call, ctx) => ({ result: await steps.ask(call, ctx.signal) }));
  mesh.handle('node.verify', async (_from, { index = 0 }) => {
    await waitApplied(index, catch_up_timeout_ms);
    return verifyNode(world);
  });
  mesh.handle('firewall.enforced', async (_from, { index }) => {
    await waitApplied(index, catch_up_timeout_ms);
    return { nics: await enforcedNics(), problems: drivers.guest_networks?.problems.list() ?? [] };
  });
  mesh.handle('bmc.check', (_from, { node }) => catchUp().then(() => bmcProblem(world, node)));
  mesh.handle('power.relay', (_from, request) => catchUp().then(() => serveRelayed(world, request)));
  mesh.handle(marker_method, async (_from, { name, pool }) => hasMarker(world, String(name), pool));
  mesh.handle('copies.observe', (_from, question) => observeCopies(world, question));
  mesh.handle('devices.list', () => world.devices.list());
  mesh.handle('os.list', () => drivers.os.list());
  mesh.handle('storage.providers', async () =>
    (await Promise.all([...drivers.storage.values()].map((driver) => driver.providers?.() ?? []))).flat(),
  );
  mesh.handle('guest.details', async () =>
    (await Promise.all([...drivers.hypervisors.values()].map((driver) => driver.details?.() ?? []))).flat(),
  );
  mesh.handle('secure-boot.report', (_from, question) =>
    'instance' in question
      ? reportGuest(world, question.instance)
      : reportNewGuests(world, question.hypervisor),
  );
  mesh.handle('log.read', (_from, params) => readOwnLog(host, params));
  serveCommands({ env, mesh, driver: drivers.commands, allowed: remote_commands });
  const served = { handle: serveDirectReads(world, mesh), handleStream: mesh.handleStream.bind(mesh) };
  const node = { env, state, drivers, mesh: served, node_uuid, boot, catchUp, propose: world.propose };
  serveConsoles(node);
  serveDryStarts(world, node);
  serveHashes(node);
  serveImageFiles(node);
  mesh.handle('mirror.advance', (_from, { instance }) =>
    world.generations.advance(instance).then(() => null),
  );
  serveDiskReads(node);
  serveMovingReplicas(node);
  serveSnapshotReads(node);
  serveBackupReads(node);
  serveBackupDirectories(node);
  serveExports(node);
  serveImageReads(node);
  const follower = { ...node, isVerified, volumes: world.volumes };
  serveStoppedCopies(follower, serveFollow(follower));
  serveMigrationEndpoints(node);
  serveFilterReports(world, mesh);
  serveConnections(world, mesh);
}
