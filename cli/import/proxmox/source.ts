/** Opens a Proxmox VE node, a backup or a saved configuration (docs/guide/import-proxmox.md). */

import { ImportError, type OpenSource } from '../types.ts';
import { openBackup } from './backup-source.ts';
import { openNode } from './node-source.ts';
import { openSaved } from './saved-source.ts';

export const openSource: OpenSource = async (request) => {
  const { host, path } = request;
  if (path === null) return openNode({ ...request, root: '' });
  const file = await host.file(path);
  if (file === null) throw new ImportError(`${path} does not exist, or cannot be read`);
  const vmid = /\/(\d{1,9})\.conf$/.exec(path)?.[1];
  return vmid === undefined ? openBackup(host, file) : openSaved(request, file.path, vmid);
};
