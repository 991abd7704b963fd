/**
 * Node actions that move an instance to or from another cluster. The messages between the clusters are signed
 * with the cluster domain secret, which only this file reads. The disks are sent directly from node to node
 * (src/drivers/transfer).
 */

import { unfitSource } from '../../../config/ha/good-replica.ts';
import { cluster_key } from '../../../config/keys.ts';
import {
  checkHandshake,
  makeHandshake,
  readCertificate,
  readName,
  readTarget,
  signCertificate,
  signName,
  signTarget,
} from '../../../drivers/transfer/domain-secret.ts';
import {
  SourceNeverConnected,
  type TransferDisk,
  type TransferOptions,
} from '../../../drivers/transfer/types.ts';
import type { ExportTarget } from '../../../ops/verbs/export-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { type ActionContext, type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { copying } from '../disks/copy-control.ts';
import { activateDisk } from '../guests/disk-activation.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { withFencedStorage } from '../steps/fence-program.ts';

/** The OS names for which Ganeti sends raw disks. The empty string means that the instance has no OS. */
const raw_os: ReadonlySet<string> = new Set(['', 'noop']);

function domainSecret({ state, unseal }: ActionWorld): string {
  const sealed = state.get('cluster', cluster_key)?.cluster_domain_secret;
  if (sealed !== undefined) return unseal(sealed);
  throw new Error(
    'this cluster has no domain secret; install the secret of the other cluster with: skein cluster renew-crypto --cluster-domain-secret FILE',
  );
}

function disksOf(world: ActionWorld, uuid: string): readonly TransferDisk[] {
  const instance = instanceOf(world, uuid);
  const storage = storageOf(world.drivers, instance.disk_template);
  return diskSpecs(world.state, instance).map((disk) => ({ storage, disk }));
}

function optionsOf(
  world: ActionWorld,
  ctx: ActionContext,
  text: string,
  disks: readonly TransferDisk[],
  compress: boolean,
): TransferOptions {
  const total = disks.reduce((sum, { disk }) => sum + disk.size * bytes_per_mib, 0);
  return { compress, ...copying(world, ctx, text, total) };
}

export const prepareExport: Actions['transfer.prepare'] = async (world, { note }) => {
  const secret = domainSecret(world);
  const { name, cert } = await world.drivers.transfer.addKey(note);
  return {
    handshake: makeHandshake(secret),
    x509_key_name: signName(secret, name),
    x509_ca: signCertificate(secret, cert),
  };
};

function readExport(world: ActionWorld, { x509_key_name, destination_x509_ca, disks }: ExportTarget) {
  const secret = domainSecret(world);
  return {
    key_name: readName(secret, x509_key_name),
    peer_cert: readCertificate(secret, destination_x509_ca),
    targets: disks.map((target, index) => readTarget(secret, index, target)),
  };
}

export const checkExport: Actions['transfer.check'] = async (world, target) => {
  await world.drivers.transfer.needKey(readExport(world, target).key_name);
  return null;
};

export const sendExport: Actions['transfer.send'] = async (world, args, ctx) => {
  const { instance, compress, hold_end, ...target } = args;
  const { transfer } = world.drivers;
  const { key_name, peer_cert, targets } = readExport(world, target);
  const disks = disksOf(world, instance);
  if (disks.length !== targets.length)
    throw new Error(
      `the number of disks differs: the instance has ${disks.length}, the target cluster expects ${targets.length}`,
    );
  // Check again, because the disk may have failed while the guest was being stopped for the transfer.
  const unfit = unfitSource(world.state, instanceOf(world, instance));
  if (unfit !== null) throw new Error(unfit);
  const template = instanceOf(world, instance).disk_template;
  for (const { disk } of disks) await activateDisk(world, { template, spec: disk });
  const sent = disks.map((disk, at) => ({ ...disk, to: targets[at]! }));
  const options = optionsOf(world, ctx, 'sending disks', disks, compress);
  if (hold_end) {
    await transfer.sendUntilEnd(instance, key_name, peer_cert, sent, options);
    return 'held';
  }
  await transfer.send(key_name, peer_cert, sent, options);
  await transfer.removeKey(key_name);
  return null;
};

export const finishExport: Actions['transfer.finish'] = async (world, { instance, x509_key_name }, ctx) => {
  const { transfer } = world.drivers;
  const key_name = readName(domainSecret(world), x509_key_name);
  const delivery = await transfer.sendEnd(instance, ctx.signal);
  // A failure must not hide the answer, and the key expires anyway.
  if (!('text' in delivery)) await transfer.removeKey(key_name).catch(() => undefined);
  return delivery;
};

export const listenForImport: Actions['transfer.listen'] = async (world, args) => {
  const { instance, disks, os, source_handshake, source_x509_ca, timeout_ms } = args;
  const { transfer } = world.drivers;
  const secret = domainSecret(world);
  checkHandshake(secret, source_handshake);
  const peer_cert = readCertificate(secret, source_x509_ca);
  // Refuse now, because Ganeti would have removed its own disks by the time the received data turns out to be
  // unusable.
  if (!transfer.isSkeins(peer_cert) && !raw_os.has(os.split('+')[0]!))
    throw new Error(
      `Ganeti would send the output of the export script of ${os} instead of raw disks; on the Ganeti cluster, set the OS to noop: gnt-instance modify --os-type=noop NAME`,
    );
  const host = world.state.get('nodes', world.node_uuid)!.primary_ip;
  const { cert, ports } = await transfer.listen(instance, {
    host,
    disks,
    peer_cert,
    timeout_ms,
  });
  return {
    disks: ports.map((port, index) => signTarget(secret, index, { host, ...port })),
    x509_ca: signCertificate(secret, cert),
    ...(!transfer.isSkeins(peer_cert) && { from_ganeti: true }),
  };
};

export const receiveImport: Actions['transfer.receive'] = async (world, args, ctx) => {
  const { instance, compress, hold_receipt, report_unsent } = args;
  const disks = disksOf(world, instance);
  // A rollback removes the instance, or turns it into a reservation again.
  const isGivenUp = (): boolean => {
    const found = world.state.get('instances', instance);
    return found === undefined || found.forthcoming === true;
  };
  const options = {
    ...optionsOf(world, ctx, 'receiving disks', disks, compress),
    ...(hold_receipt && { hold: { isGivenUp } }),
  };
  const { disk_template } = instanceOf(world, instance);
  const specs = disks.map(({ disk }) => disk);
  try {
    const sizes_mib = await withFencedStorage(world, disk_template, specs, ctx.signal, (storage) => {
      const fenced = disks.map(({ disk }) => ({ storage, disk }));
      return world.drivers.transfer.receive(instance, fenced, options);
    });
    return { sizes_mib, ...(hold_receipt && { held: true }) };
  } catch (error) {
    if (report_unsent && error instanceof SourceNeverConnected)
      return { sizes_mib: [], unsent: error.message };
    throw error;
  }
};

export const confirmImport: Actions['transfer.confirm'] = async (world, { instance }) => ({
  is_sent: await world.drivers.transfer.confirm(instance),
});

export const closeImport: Actions['transfer.close'] = async (world, { instance }) => {
  world.drivers.transfer.close(instance);
  return null;
};
