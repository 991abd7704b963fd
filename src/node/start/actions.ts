/** Maps each verb (a type of job step, declared in src/ops/verbs) to its implementation on a node. */

import type { Actions } from '../base/steps/types.ts';
import { lackedAddresses } from '../cluster/membership/address-check.ts';
import { burninDirectory, disconnectNode } from '../local/admin/burnin.ts';
import { awaitCertificate, checkCertificate } from '../local/admin/certificate.ts';
import { verifyNode } from '../local/admin/inspect-host.ts';
import { checkNode, checkSwitch, createSwitch, delay, storageOfNode } from '../local/admin/node.ts';
import { rebootNode, runOutOfBand, testFence } from '../local/admin/power.ts';
import { runRestricted } from '../local/admin/restricted.ts';
import { saveConfig } from '../local/backups/config/files.ts';
import { createBackup } from '../local/backups/create.ts';
import { probeTarget } from '../local/backups/probe.ts';
import { awaitBoot, findBackup, loadBackup, verifyBackup } from '../local/backups/restore.ts';
import { takeOverTarget } from '../local/backups/target-owner.ts';
import { deleteBackups, listBackups } from '../local/backups/upkeep.ts';
import { adoptVolume, giveVolumeBack, inspectVolume } from '../local/disks/adoption.ts';
import { compareDisk, copyDisk, createDisk, growDisk, infoOfDisk, removeDisk } from '../local/disks/disk.ts';
import { discardDisks, makeDisk } from '../local/disks/disk-change.ts';
import { mayMirror, mirrorDisks, settleDisks } from '../local/disks/live-conversion.ts';
import { extendVolume, reopenDisks } from '../local/disks/provider-disks.ts';
import {
  checkUnused,
  clearVolumeEnds,
  dryStartPlanned,
  measureVolumes,
  readGanetiRecord,
  releaseVolumes,
} from '../local/disks/takeover.ts';
import { fitDisks, repairGroup, reportLvm, setAllocatable, tagDisk } from '../local/disks/volume-groups.ts';
import { removeBackup, restoreBackup, writeBackup } from '../local/exports/backup.ts';
import { restoreDump } from '../local/exports/export-restore.ts';
import { sendDisks } from '../local/exports/export-send.ts';
import { completeExport, describeBackup, discardExport } from '../local/exports/export-store.ts';
import {
  checkExport,
  closeImport,
  confirmImport,
  finishExport,
  listenForImport,
  prepareExport,
  receiveImport,
  sendExport,
} from '../local/exports/transfer.ts';
import { endHelper, runHelper } from '../local/guests/helper.ts';
import {
  balloonInstance,
  mayPlug,
  plugDevices,
  resizeInstance,
  unplugDevices,
} from '../local/guests/hotplug.ts';
import {
  cleanupInstance,
  createOs,
  renameOs,
  resetInstance,
  startInstance,
  stateOfInstance,
  stopInstance,
  testSecrets,
} from '../local/guests/instance.ts';
import {
  arriveInstance,
  describeInstance,
  isWholeInstance,
  receiveInstance,
  sendInstance,
  sendRest,
  stayInstance,
  unreceiveInstance,
} from '../local/guests/migration.ts';
import { awaitReady } from '../local/guests/readiness.ts';
import { enrollCertificates } from '../local/guests/secure-boot.ts';
import { runHooks } from '../local/hooks/hooks.ts';
import { copyImage, fetchChecksum, fetchImage, pruneImages } from '../local/images/images.ts';
import { ejectMedium } from '../local/images/media.ts';
import { writeOsImage } from '../local/images/os-image.ts';
import { forwardingGuests } from '../local/mirror/forwarding-guests.ts';
import { removeUnusedMarkers } from '../local/pools/default-markers.ts';
import { measureSpace } from '../local/pools/free-space.ts';
import { checkOverlap, checkPool, markPool, unmarkPool } from '../local/pools/pool-actions.ts';
import { acceptPoint } from '../local/sites/points/accept.ts';
import { compactPoint } from '../local/sites/points/compact.ts';
import { loadPoint } from '../local/sites/points/load.ts';
import { prunePoints } from '../local/sites/points/prune.ts';
import { seedPoint } from '../local/sites/points/seed.ts';
import { verifyReplica } from '../local/sites/points/verify.ts';
import { confirmPoint, createSend } from '../local/sites/transfer/send.ts';
import { uploadPoint } from '../local/sites/transfer/upload.ts';
import { cloneDisks, restoreSnapshot } from '../local/snapshots/restore.ts';
import { chooseMethod, takeSnapshot } from '../local/snapshots/take.ts';
import { copySnapshot, findSnapshot } from '../local/snapshots/transfer.ts';

export const real_actions: Actions = {
  'disk.create': createDisk,
  'disk.compare': compareDisk,
  'disk.grow': growDisk,
  'disk.make': makeDisk,
  'disk.discard': discardDisks,
  'disk.may-mirror': mayMirror,
  'disk.mirror': mirrorDisks,
  'disk.settle': settleDisks,
  'disk.remove': removeDisk,
  'disk.info': infoOfDisk,
  'disk.inspect': inspectVolume,
  'disk.adopt': adoptVolume,
  'disk.give-back': giveVolumeBack,
  'disk.extend': extendVolume,
  'disk.reopen': reopenDisks,
  'disk.copy': copyDisk,
  'snapshot.method': chooseMethod,
  'snapshot.take': takeSnapshot,
  'snapshot.find': findSnapshot,
  'snapshot.copy': copySnapshot,
  'snapshot.restore': restoreSnapshot,
  'instance.clone': cloneDisks,
  'backup.write': writeBackup,
  'backup.describe': describeBackup,
  'backup.restore': restoreBackup,
  'backup.remove': removeBackup,
  'backup.probe': probeTarget,
  'backup.config': saveConfig,
  'backup.take-over': takeOverTarget,
  'backup.list': listBackups,
  'backup.find': findBackup,
  'backup.create': createBackup,
  'backup.verify': verifyBackup,
  'backup.load': loadBackup,
  'backup.await-boot': awaitBoot,
  'backup.delete': deleteBackups,
  'replica.send': createSend(uploadPoint),
  'replica.confirm': confirmPoint,
  'replica.accept': acceptPoint,
  'replica.load': loadPoint,
  'replica.compact': compactPoint,
  'replica.verify': verifyReplica,
  'replica.seed': seedPoint,
  'replica.prune': prunePoints,
  'export.discard': discardExport,
  'export.send': sendDisks,
  'export.complete': completeExport,
  'export.restore': restoreDump,
  'takeover.dry-start': dryStartPlanned,
  'takeover.record': readGanetiRecord,
  'takeover.check': checkUnused,
  'takeover.measure': measureVolumes,
  'takeover.clear-ends': clearVolumeEnds,
  'takeover.release': releaseVolumes,
  'transfer.prepare': prepareExport,
  'transfer.check': checkExport,
  'transfer.send': sendExport,
  'transfer.finish': finishExport,
  'transfer.listen': listenForImport,
  'transfer.receive': receiveImport,
  'transfer.confirm': confirmImport,
  'transfer.close': closeImport,
  'instance.eject': ejectMedium,
  'image.fetch': fetchImage,
  'image.checksum': fetchChecksum,
  'image.copy': copyImage,
  'image.prune': pruneImages,
  'os.image': writeOsImage,
  'os.create': createOs,
  'os.rename': renameOs,
  'instance.enroll-certificates': enrollCertificates,
  'instance.state': stateOfInstance,
  'instance.may-plug': mayPlug,
  'instance.plug': plugDevices,
  'instance.unplug': unplugDevices,
  'instance.resize': resizeInstance,
  'instance.balloon': balloonInstance,
  'instance.start': startInstance,
  'instance.await-ready': awaitReady,
  'instance.stop': stopInstance,
  'helper.run': runHelper,
  'helper.end': endHelper,
  'instance.reset': resetInstance,
  'instance.cleanup': cleanupInstance,
  'instance.describe': describeInstance,
  'instance.receive': receiveInstance,
  'instance.unreceive': unreceiveInstance,
  'instance.send': sendInstance,
  'instance.send-rest': sendRest,
  'instance.is-whole': isWholeInstance,
  'instance.stay': stayInstance,
  'instance.arrive': arriveInstance,
  'node.check': checkNode,
  'node.lacks-addresses': ({ measures }, { ips }) => lackedAddresses(measures, ips),
  'node.look-up': ({ measures }, { name, probe }) => measures.lookUpName(name, probe),
  'switch.check': checkSwitch,
  'switch.create': createSwitch,
  'node.storage': storageOfNode,
  'device.list': ({ devices }, { addresses }) => devices.list(addresses),
  'pool.check': checkPool,
  'pool.overlap': checkOverlap,
  'space.measure': measureSpace,
  'pool.mark': markPool,
  'pool.unmark': unmarkPool,
  'disk.fit': fitDisks,
  'disk.tag': tagDisk,
  'lvm.report': reportLvm,
  'lvm.allocatable': setAllocatable,
  'lvm.repair': repairGroup,
  'node.verify': verifyNode,
  'node.report-machines': async ({ machines }) => ({ failed: (await machines?.reportRunning()) ?? [] }),
  'node.flush': async (world) => {
    await world.flush();
    await removeUnusedMarkers(world);
    return {
      forwarding: await forwardingGuests(world),
      pausing: await forwardingGuests(world, 'pauses_on_error'),
    };
  },
  'node.certificate': awaitCertificate,
  'node.check-certificate': checkCertificate,
  'node.reboot': rebootNode,
  'node.oob': runOutOfBand,
  'node.fence-test': testFence,
  'burnin.directory': burninDirectory,
  'burnin.disconnect': disconnectNode,
  'node.hooks': runHooks,
  'node.restricted': runRestricted,
  'test.secrets': testSecrets,
  'test.delay': delay,
};
