/** Joins a translated configuration with the content of its volumes, wherever those are. */

import { imageChain, isWithin } from '../image-chain.ts';
import {
  type Change,
  type DiskContent,
  ImportError,
  type SourceFile,
  type SourceGuest,
  type SourceRequest,
} from '../types.ts';
import { vmdkChain } from '../vmware/vmdk-chain.ts';
import { quoted } from './config.ts';
import { type Drive, formatOf } from './drives.ts';
import type { Translation } from './translate.ts';

export interface Located {
  readonly content: DiskContent;
  readonly activations?: readonly Change[];
}

/** @param isOwn Decides about the files that `--allow-path` does not cover. */
export async function imageAt(
  { host, allowed }: SourceRequest,
  drive: Drive,
  path: string,
  isOwn: (resolved: string) => boolean,
): Promise<Located> {
  const format = formatOf(drive);
  const mayRead = (file: SourceFile): boolean => isOwn(file.path) || isWithin(file.path, allowed);
  return {
    content: await (format === 'vmdk'
      ? vmdkChain(host, path, mayRead)
      : imageChain(host, [{ path, format }], mayRead)),
  };
}

/** Reads a disk that no storage assigns to the guest, if the user has allowed its path. */
export async function passedThrough(request: SourceRequest, drive: Drive, path: string): Promise<Located> {
  const file = await request.host.file(path);
  if (file !== null && isWithin(file.path, request.allowed))
    return imageAt(request, drive, path, () => false);
  throw new ImportError(
    `${quoted(path)} is passed through from the host${file === null ? ', and does not exist' : ''}`,
    '--allow-path with that path copies it, if only this guest uses it',
  );
}

/** @param lost What is left out, beyond what the configuration shows. */
export async function guestOf(
  { machine, disks, uefi_variables, tpm_state }: Translation,
  locate: (drive: Drive) => Promise<Located>,
  lost: readonly string[],
): Promise<SourceGuest> {
  const found = new Map<Drive, Located>();
  const users = new Map<string, string>();
  for (const drive of [...disks, uefi_variables, tpm_state].filter((each) => each !== null)) {
    const located = await locate(drive).catch((error: unknown) => {
      throw error instanceof ImportError
        ? new ImportError(`${drive.key}: ${error.message}`, error.hint)
        : error;
    });
    const identity = JSON.stringify(located.content);
    if (users.has(identity))
      throw new ImportError(`${users.get(identity)} and ${drive.key} lead to the same volume`);
    users.set(identity, drive.key);
    found.set(drive, located);
  }
  const contentOf = (drive: Drive): DiskContent => found.get(drive)!.content;
  return {
    machine: {
      ...machine,
      disks: machine.disks.map((disk, at) => ({ ...disk, size_bytes: contentOf(disks[at]!).size_bytes })),
      left_out: [...lost, ...machine.left_out],
    },
    content: {
      disks: disks.map(contentOf),
      ...(uefi_variables && { uefi_variables: contentOf(uefi_variables) }),
      ...(tpm_state && { tpm_state: contentOf(tpm_state) }),
    },
    activations: [...found.values()].flatMap(({ activations = [] }) => activations),
  };
}
