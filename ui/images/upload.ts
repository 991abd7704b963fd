/**
 * Sends files to the node in parts. A transfer continues while the user visits other pages of the interface.
 */
import { signal } from '@preact/signals';
import { ApiError, get, path, request, send, sleep } from '../api/client.ts';
import { resync } from '../api/events.ts';
import { toast } from '../components/toast.tsx';
import { toastWarningsOf } from '../components/warnings.tsx';

export interface Upload {
  readonly id: string;
  readonly name: string;
  readonly project?: string | null;
  readonly size_bytes: number;
  readonly offset: number;
  readonly checksum: string | null;
  readonly fingerprint: string | null;
  readonly status: 'incomplete' | 'complete' | 'adding' | 'added' | 'failed';
  readonly job: number | null;
  readonly expires: number;
}

export interface Transfer {
  readonly upload: Upload;
  readonly file: File;
  /** `lost` means that the node which answers now does not have the upload. */
  readonly state: 'sending' | 'retrying' | 'stopped' | 'lost';
  readonly error?: string;
}

export const uploads_url = '/skein/v1/uploads';
export const uploadUrl = ({ id }: Upload): string => uploads_url + path`/${id}`;
export const fingerprintOf = ({ name, size, lastModified }: File): string =>
  `${name} ${size} ${lastModified}`;
export const isActive = ({ state }: Transfer): boolean => state === 'sending' || state === 'retrying';

const first_part_bytes = 256 << 10;
const max_part_bytes = 32 << 20;
/** This is longer than the 30 s after which the node itself ends a request. */
const part_timeout_ms = 40_000;
const retry_ms = 1_500;
const give_up_ms = 10 * 60_000;

/** The transfers of this tab, by the ID of their upload. */
export const transfers = signal<ReadonlyMap<string, Transfer>>(new Map());

function show(transfer: Transfer): void {
  transfers.value = new Map(transfers.value).set(transfer.upload.id, transfer);
}

/** Removes a transfer from the list. If it is running, it stops after its current part. */
export function forgetTransfer({ id }: Upload): void {
  transfers.value = new Map([...transfers.value].filter(([each]) => each !== id));
}

async function sendPart(upload: Upload, file: File, length: number): Promise<Upload> {
  // If fetch read the file itself, a changed file would look like a broken connection.
  const body = await file
    .slice(upload.offset, upload.offset + length)
    .arrayBuffer()
    .catch(() => {
      throw new Error(`${file.name} has changed or can no longer be read.`);
    });
  const signal = AbortSignal.timeout(part_timeout_ms);
  const response = await request(`${uploadUrl(upload)}?offset=${upload.offset}`, {
    method: 'PUT',
    body,
    signal,
  });
  return response.json().catch(() => get(uploadUrl(upload)));
}

/** Asks the node what it has, and sends the rest. Parts grow until one takes about a second. */
async function sendRest(known: Upload, file: File): Promise<void> {
  let upload = await get<Upload>(uploadUrl(known));
  let length = first_part_bytes;
  while (transfers.value.has(upload.id)) {
    if (upload.offset > known.offset) show({ upload, file, state: 'sending' });
    if (upload.offset === upload.size_bytes)
      return toastWarningsOf(await send('POST', `${uploadUrl(upload)}/finish`), `Upload ${upload.name}`);
    const started = performance.now();
    upload = await sendPart(upload, file, length);
    if (performance.now() - started < 1_000) length = Math.min(max_part_bytes, 2 * length);
  }
}

function stateAfter(error: Error, stalled_ms: number): Transfer['state'] {
  if (!(error instanceof ApiError)) return 'stopped';
  if (error.status === 410) return 'lost';
  return (error.temporary || [408, 409].includes(error.status)) && stalled_ms < give_up_ms
    ? 'retrying'
    : 'stopped';
}

/** Continues an upload until it is complete. Errors are shown, not thrown. */
export async function transfer(first: Upload, file: File): Promise<void> {
  show({ upload: first, file, state: 'sending' });
  let [upload, progressed_at] = [first, Date.now()];
  for (;;) {
    const error = await sendRest(upload, file).then(
      () => null,
      (reason: Error) => reason,
    );
    const latest = transfers.value.get(upload.id)?.upload;
    if (error === null || latest === undefined) break;
    if (latest.offset > upload.offset) [upload, progressed_at] = [latest, Date.now()];
    const state = stateAfter(error, Date.now() - progressed_at);
    show({ upload, file, state, error: error.message });
    if (state !== 'retrying') return toast(`The upload of ${upload.name} has stopped.`, 'bad');
    await sleep(retry_ms);
  }
  forgetTransfer(upload);
  resync();
}

/** Resolves when the node has accepted the upload. @throws ApiError */
export async function beginUpload(
  file: File,
  name: string,
  checksum: string | null,
  project: Upload['project'],
): Promise<void> {
  const body = {
    name,
    size_bytes: file.size,
    checksum,
    fingerprint: fingerprintOf(file),
    ...(project && { project }),
  };
  void transfer(await send<Upload>('POST', uploads_url, body), file);
}

addEventListener('beforeunload', (event) => {
  if ([...transfers.value.values()].some(isActive)) event.preventDefault();
});
