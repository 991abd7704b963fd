/**
 * Looks at this host's copies for another host or a job that wants to give up one of its own
 * (docs/internals/deletion.md). The answer comes from the storage, never from a record or a cache.
 */

import { dirname } from 'node:path';
import type { CopyQuestion } from '../../../config/copies/questions.ts';
import type { Answer, Place } from '../../../config/copies/rule.ts';
import { isReplicated, usesProviders } from '../../../config/disk-templates.ts';
import { recordedGeneration } from '../../../config/disks/generations.ts';
import { within } from '../../../runtime/within.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { exportProblem } from '../exports/export-proof.ts';
import { hostVolumes, missingVolume } from '../snapshots/volumes.ts';

export type ObserveDeps = Pick<ActionWorld, 'env' | 'state' | 'drivers' | 'measures' | 'node_uuid'>;
type Finding = Pick<Answer, 'generation' | 'problem'>;

/** It is shorter than the caller's timeout, so that hung storage is not taken for a dead host. */
const look_timeout_ms = 8_000;

const unusable = (problem: string): Finding => ({ generation: 0, problem });

async function lookAtVolume(
  { state, drivers, measures, node_uuid }: ObserveDeps,
  { template, spec }: Extract<Place, { kind: 'volume' }>,
): Promise<Finding> {
  const storage = storageOf(drivers, template);
  const { exists, path, size } = await storage.info(spec);
  if (!exists) return unusable(`is missing (${path})`);
  if (size < spec.size) return unusable(`has only ${Math.floor(size)} of its ${spec.size} MiB (${path})`);
  // The kernel answers for a file from its cache, even if the device or the server is gone.
  const is_file = path.startsWith('/') && !path.startsWith('/dev/');
  const problem = is_file ? await measures.storage?.problemOf(dirname(path)) : null;
  if (problem) return unusable(`is in a directory that ${problem.text}`);
  // The failure of a replica is recorded in the state. A provider's volume can be read only after it was
  // opened, which could take it away from a guest.
  if (!isReplicated(template) && !usesProviders(template))
    for (const offset of [0, spec.size * bytes_per_mib - 1]) await storage.read(spec, offset, 1);
  const recorded = recordedGeneration(state, spec.uuid, node_uuid);
  const stored = recorded && (await storage.generations?.read(spec));
  const is_own = typeof stored === 'object' && stored?.id === recorded?.id;
  return { generation: is_own ? stored!.number : 0, problem: null };
}

async function lookAtSnapshot(deps: ObserveDeps, uuid: string): Promise<Finding> {
  const snapshot = deps.state.get('snapshots', uuid);
  if (snapshot?.copies[deps.node_uuid] !== 'complete') return unusable('is not complete');
  for (const volume of hostVolumes(deps, snapshot)) {
    const path = await missingVolume(snapshot, volume);
    if (path !== null) return unusable(`is missing (${path})`);
  }
  return { generation: 0, problem: null };
}

async function lookAtImage({ drivers }: ObserveDeps, uuid: string): Promise<Finding> {
  return (await drivers.images?.cache.has(uuid)) ? { generation: 0, problem: null } : unusable('is missing');
}

function lookAt(deps: ObserveDeps, id: string, place: Place): Promise<Finding> {
  switch (place.kind) {
    case 'volume':
      return lookAtVolume(deps, place);
    case 'export':
      return exportProblem(deps, place).then((problem) => ({ generation: 0, problem }));
    case 'reported':
      return Promise.resolve(unusable('cannot be checked by a host'));
    case 'snapshot':
      return lookAtSnapshot(deps, id);
    case 'image':
      return lookAtImage(deps, id);
    case 'backup':
      return Promise.resolve(unusable('can only be checked by the job that has locked its folder'));
  }
}

export function observeCopies(
  deps: ObserveDeps,
  { instance, copies }: CopyQuestion,
): Promise<readonly Answer[]> {
  const { env, state, node_uuid: node } = deps;
  return Promise.all(
    copies.map(async ({ id, place }): Promise<Answer> => {
      const found = await within(env.after, lookAt(deps, id, place), look_timeout_ms, 'the storage').catch(
        ({ message }: Error) => unusable(`cannot be checked (${message})`),
      );
      return { id, node, owner_epoch: state.get('instances', instance)?.owner.epoch ?? 0, ...found };
    }),
  );
}
