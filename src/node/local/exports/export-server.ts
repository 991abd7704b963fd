/**
 * Serves the calls with which other nodes write and read an export that is stored on this node. A call is
 * answered only while a job is running a step for that export on the calling node.
 */

import type { StateView } from '../../../config/api.ts';
import type { ChunkReader } from '../../../drivers/export/types.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import { findOpenStep } from '../../base/steps/open-step.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { catchUpToJudge } from '../disks/disk-copy.ts';
import { offsetsIn, packChunk, unpackChunk } from './export-chunks.ts';

export interface ExportServerDeps {
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'backup'>;
  readonly mesh: Pick<Mesh, 'handle'>;
  readonly node_uuid: string;
  catchUp(): Promise<void>;
}

export function serveExports({ state, drivers, mesh, node_uuid, catchUp }: ExportServerDeps): void {
  const { backup } = drivers;

  async function needStep<V extends 'export.send' | 'export.restore'>(
    member: number,
    verb: V,
    matches: (args: NodeVerbs[V]['args']) => boolean,
  ): Promise<NodeVerbs[V]['args']> {
    const find = () => findOpenStep(state, member, [verb], matches);
    if (find() === undefined) await catchUpToJudge(catchUp);
    const args = find();
    if (args === undefined) throw new Error(`member ${member} has no open step ${verb} for this export`);
    return args;
  }

  const needSender = (member: number, name: string) =>
    needStep(member, 'export.send', (args) => args.to === node_uuid && args.name === name);

  mesh.handle('export.open', async (member, { name, attempt }) => {
    await needSender(member, name);
    await backup.openDraft(name, attempt);
    return null;
  });
  mesh.handle('export.put', async (member, { name, attempt, file, offset, chunk }) => {
    await needSender(member, name);
    const bytes = await unpackChunk(drivers, chunk);
    await backup.draft(name, attempt).write(file, offset, bytes);
    return null;
  });
  mesh.handle('export.finish', async (member, { name, attempt, file, size_bytes }) => {
    await needSender(member, name);
    await backup.draft(name, attempt).finish(file, size_bytes);
    return null;
  });

  async function withDump<T>(
    member: number,
    path: string,
    signal: AbortSignal,
    use: (reader: ChunkReader, size_bytes: number) => Promise<T>,
  ): Promise<T> {
    const step = await needStep(
      member,
      'export.restore',
      (args) => args.from === node_uuid && args.path === path,
    );
    return await backup.withChunks({ kind: 'file', path }, step.size_bytes, signal, (reader) =>
      use(reader, step.size_bytes),
    );
  }

  mesh.handle('export.map', (member, { path, offset }, { signal }) =>
    withDump(member, path, signal, (reader, size_bytes) => offsetsIn(reader, offset, size_bytes)),
  );
  mesh.handle('export.read', async (member, { path, offset, compress }, { signal }) => {
    const bytes = await withDump(member, path, signal, (reader) => reader.read(offset));
    return bytes && (await packChunk(drivers, bytes, compress));
  });
}
