/**
 * The relay, a program that passes messages between QEMU and swtpm, the TPM emulator. If a TPM command has
 * changed the permanent state, the relay writes that state through QEMU to the guest's small TPM state disk,
 * before the guest gets the response. The write is thus replicated and fenced like any other.
 *
 * swtpm cannot be given the disk itself: it maps the file into memory, overwrites its only copy in place, and
 * truncates the file. Its writes would also bypass QEMU's mirror and stay in the host's page cache.
 *
 * Arguments: the guest's directory and the path of swtpm.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { NbdConnection } from '../../../nbd/nbd-connection.ts';
import { type TpmFiles, tpmFiles } from './tpm-files.ts';
import { newestState, slotFor, tpm_store_bytes } from './tpm-store.ts';

const qemu_timeout_ms = 30_000;
/**
 * How long to wait for QEMU's NBD export of the state disk. After a migration, the agent creates that export
 * only just after the guest has resumed.
 */
const export_timeout_ms = 5_000;
const retry_ms = 10;
const header_bytes = 10;
const max_message_bytes = 4096;
const get_capability = Buffer.from([0, 0, 0, 1]);
const control_success = Buffer.alloc(4);
/**
 * The TPM response with the error TPM_RC_NV_UNAVAILABLE, which the guest gets if the state cannot be saved.
 */
const not_saved = Buffer.from('80010000000a00000923', 'hex');
/**
 * The TPM response with the error TPM_RC_COMMAND_SIZE, which the guest gets for a command of the wrong
 * length.
 */
const wrong_size = Buffer.from('80010000000a00000142', 'hex');

interface PipeHandle {
  readonly constructor: new (type: number) => PipeHandle;
  pendingHandle?: PipeHandle | null;
}

const handleOf = (socket: Socket): PipeHandle => (socket as unknown as { _handle: PipeHandle })._handle;
const socketOf = (handle: PipeHandle): Socket => new Socket({ handle, manualStart: true } as object);
/**
 * The type of a pipe handle that accepts file descriptors. Node has no public interface for receiving them.
 */
const ipc_pipe = 2;

async function whenReady<T>(timeout_ms: number, connect: () => Promise<T>): Promise<T> {
  for (let waited_ms = 0; ; waited_ms += retry_ms) {
    try {
      return await connect();
    } catch (error) {
      if (waited_ms >= timeout_ms) throw error;
    }
    await sleep(retry_ms);
  }
}

/** Returns a function that resolves when swtpm's present state is durable. */
function stateSaver(files: TpmFiles): () => Promise<void> {
  const current = (): Buffer => (existsSync(files.state) ? readFileSync(files.state) : Buffer.alloc(0));
  /** The state that was last saved. It is null after a failed write, whose outcome is unknown. */
  let saved: Buffer | null = current();
  let sequence: number | undefined;
  return async () => {
    const state = current();
    if (state.length === 0 || saved?.equals(state)) return;
    saved = null;
    const disk = await whenReady(export_timeout_ms, () =>
      NbdConnection.open({ socket: files.disk, name: '' }),
    );
    try {
      if (sequence === undefined) {
        const store = Buffer.alloc(tpm_store_bytes);
        await disk.read(store, 0);
        sequence = newestState(store)?.sequence ?? 0;
      }
      const { offset, bytes } = slotFor({ sequence: sequence + 1, state });
      // The write has no timeout. Like any disk write, it waits while a replica stalls.
      await disk.write(bytes, offset, { durable: true });
      sequence += 1;
      saved = state;
    } catch (error) {
      writeFileSync(files.failed, '');
      throw error;
    } finally {
      disk.close();
    }
  };
}

/** QEMU and swtpm both send one message with one write, and then wait for the other side. */
async function relayCommands(qemu: Socket, swtpm: Socket, files: TpmFiles, save: () => Promise<void>) {
  const responses: AsyncIterator<Buffer> = swtpm[Symbol.asyncIterator]();
  const execute = async (command: Buffer): Promise<Buffer> => {
    // The guest chooses the length field, and swtpm would wait for the bytes that it announces.
    const is_whole = command.length >= header_bytes && command.readUInt32BE(2) === command.length;
    if (!is_whole || command.length > max_message_bytes) return wrong_size;
    swtpm.write(command);
    const response = await responses.next();
    if (response.done) throw new Error('swtpm closed the connection');
    return await save().then(
      () => response.value,
      (error: Error) => {
        console.error(`skein-tpm: cannot save the TPM state: ${error.message}`);
        return not_saved;
      },
    );
  };
  for await (const command of qemu) {
    writeFileSync(files.busy, '');
    qemu.write(await execute(command));
    rmSync(files.busy);
  }
}

function fail(error: Error): never {
  console.error(`skein-tpm: ${error.message}`);
  process.exit(1);
}

async function main(guest_directory: string, program: string): Promise<void> {
  const files = tpmFiles(guest_directory);
  const save = stateSaver(files);
  // swtpm finds its directory by ".", because it cannot parse a path with a comma.
  const options = [
    '--tpm2',
    '--tpmstate',
    'dir=.,mode=0600',
    '--ctrl',
    'type=unixio,clientfd=3',
    '--fd',
    '4',
  ];
  const swtpm = spawn('setpriv', ['--pdeathsig', 'KILL', '--', program, 'socket', ...options], {
    cwd: files.directory,
    stdio: ['ignore', 'inherit', 'inherit', 'pipe', 'pipe'],
  });
  swtpm.on('error', fail);
  const [control, data] = swtpm.stdio.slice(3) as [Socket, Socket];
  control.on('close', () => process.exit());
  // QEMU gives the TPM only a second for its first response, so swtpm must be running before QEMU continues.
  control.write(get_capability);
  await once(control, 'data');
  const Pipe = handleOf(control).constructor;
  const qemu = await whenReady(qemu_timeout_ms, async () => {
    const socket = socketOf(new Pipe(ipc_pipe)).connect(files.control);
    await once(socket, 'connect');
    return socket;
  });
  const handle = handleOf(qemu);
  qemu.on('close', () => process.exit());
  qemu.on('data', (bytes) => {
    const received = handle.pendingHandle;
    if (!received) return void control.write(bytes);
    // This is CMD_SET_DATAFD, the only message that carries a file descriptor.
    handle.pendingHandle = null;
    relayCommands(socketOf(received), data, files, save).catch(fail);
    qemu.write(control_success);
  });
  control.pipe(qemu);
}

process.on('uncaughtException', fail);
main(process.argv[2]!, process.argv[3]!).catch(fail);
