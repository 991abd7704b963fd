/**
 * The real implementation of `Host`. It uses directories under the agent's data directory, libp2p, and
 * measurements from the kernel.
 */

import { channel } from 'node:diagnostics_channel';
import { constants } from 'node:fs';
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { storage_probe } from '../../drivers/health/storage-probe.ts';
import { hasAddress, hostAddresses } from '../../drivers/host/addresses.ts';
import { checkHost, isOnShare } from '../../drivers/host/host-check.ts';
import { host_facts } from '../../drivers/host/host-facts.ts';
import { readHostNetwork } from '../../drivers/host/host-network.ts';
import { readLog } from '../../drivers/host/log-file.ts';
import { readMachineId } from '../../drivers/host/machine-id.ts';
import { lookUpName } from '../../drivers/network/name-lookup.ts';
import { readJson, removeDurable, writeDurableJson } from '../../drivers/process/durable-file.ts';
import { requireProgram } from '../../drivers/process/program-path.ts';
import { directorySpace } from '../../drivers/storage/directory-space.ts';
import { isOnRootFileSystem } from '../../drivers/storage/root-file-system.ts';
import { filesFor, filesIn } from '../../drivers/storage/storage-files.ts';
import { createMesh } from '../../mesh/libp2p-mesh.ts';
import { meshGeneration } from '../../mesh/mesh-generation.ts';
import type { Env } from '../../runtime/env.ts';
import type { AgentOptions } from '../base/agent-options.ts';
import type { Host, Measures, Records, Space } from '../base/host/host.ts';
import { openRealDisk } from '../base/host/real-disk.ts';
import type { Identity } from '../base/secrets/identity.ts';
import { createSealer } from '../base/secrets/sealing.ts';
import { openImage } from '../base/store/image.ts';
import { openJobArchive } from '../base/store/job-archive.ts';
import { large_entries_channel } from '../base/store/large-entries.ts';
import { typedMesh } from '../base/typed-mesh.ts';
import { createPlacementWorker } from '../cluster/leader/placement-worker.ts';

const stores = ['log', 'state', 'journal', 'archive'] as const;

export const agentLogPath = (options: AgentOptions): string => join(options.log_dir, 'agent.log');

export function createRealHost(options: AgentOptions, identity: Identity, env: Env): Host {
  const at = (name: (typeof stores)[number]) => join(options.data_dir, name);
  return {
    peer_id: identity.peer_id,
    machine_id: readMachineId(process.env),
    // The first 32 bytes of the raw key are the private seed, and the rest is the public key.
    sealer: createSealer(identity.private_key.raw.subarray(0, 32)),
    measures: createRealMeasures((message, fields) => env.log('warn', message, fields)),
    addresses: hostAddresses,
    network: readHostNetwork,
    isOnShare,
    isOnRootFileSystem,
    check: checkHost,
    readLog: (cursor, count) => readLog(agentLogPath(options), cursor, count),
    membership: recordsIn(options.data_dir),
    openLogDisk: () => openRealDisk(at('log')),
    openImage: () => openImage(at('state')),
    async openJournalRecords() {
      await mkdir(at('journal'), { recursive: true, mode: 0o700 });
      return recordsIn(at('journal'));
    },
    openJobArchive: () => openJobArchive(at('archive'), env),
    beforeLargeEntry: () => channel(large_entries_channel).publish(undefined),
    async wipe() {
      for (const name of stores) await removeDurable(at(name));
    },
    wipeLog: () => removeDurable(at('log')),
    openPlacement: () => createPlacementWorker({ env }),
    openMesh: async (self_member, cluster) =>
      typedMesh(
        await createMesh({
          private_key: identity.private_key,
          self_member,
          listen: self_member === 0 ? [] : options.listen,
          env,
          generation: meshGeneration(env),
          ...(cluster && { cluster }),
        }),
      ),
  };
}

/** Stores records as JSON files in a directory, which must exist. */
export function recordsIn(directory: string): Records {
  const pathOf = (name: string) => join(directory, name);
  return {
    list: () => readdir(directory),
    read: (name) => readJson(pathOf(name)),
    write: (name, value) => writeDurableJson(pathOf(name), value),
    remove: (name) => removeDurable(pathOf(name)),
    pathOf,
  };
}

/** @param warn Is called for a directory that cannot be read, once for each error code. */
export function createRealMeasures(
  warn: (message: string, fields: Record<string, unknown>) => void,
): Measures {
  const warned = new Map<string, string>();
  return {
    // This must be well below the lease duration, because a newly started agent renews its lease only after
    // it has measured the host.
    storage_patience_ms: 3_000,
    storage: storage_probe,
    facts: host_facts,
    async disk(directory) {
      try {
        const { total_mib, free_mib } = await directorySpace(directory);
        warned.delete(directory);
        return { total: total_mib, free: free_mib } satisfies Space;
      } catch (error) {
        // A directory that is missing or unreachable counts as having no space. The lease is still renewed,
        // because a host must not lose its guests over a stale mount.
        const { code = '', message } = error as NodeJS.ErrnoException;
        if (code !== 'ENOENT' && warned.get(directory) !== code)
          warn('cannot read a storage directory', { directory, error: message });
        warned.set(directory, code);
        return { total: 0, free: 0 };
      }
    },
    async usedBy(directory) {
      let blocks = 0;
      for (const path of await filesIn(directory).filesUnder(directory)) {
        // A file that was deleted meanwhile takes no space.
        const stat = await filesIn(directory)
          .lstat(path)
          .catch((error: NodeJS.ErrnoException) => {
            if (error.code === 'ENOENT') return { blocks: 0 };
            throw error;
          });
        blocks += stat.blocks;
      }
      return Math.ceil((blocks * 512) / (1024 * 1024));
    },
    lookUpName,
    hasAddress,
    requireProgram,
    async isProgram(path) {
      if (!path.startsWith('/')) return false;
      const files = filesFor(path);
      return files
        .access(path, constants.X_OK)
        .then(() => files.stat(path))
        .then(
          ({ is_file }) => is_file,
          () => false,
        );
    },
  };
}
