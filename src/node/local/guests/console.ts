/**
 * A guest's serial or graphical console as a byte stream, from the unix socket that its hypervisor serves on
 * this host.
 */
import { connect } from 'node:net';
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { FlowStream } from '../../../mesh/flow.ts';
import { socketStream } from '../../../mesh/socket-stream.ts';
import type { Env } from '../../../runtime/env.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { within } from '../../../runtime/within.ts';
import type { ConsoleCheck } from '../../base/peer-calls.ts';
import { SharedStreams } from './shared-stream.ts';

export { pipeStreams } from '../../../mesh/flow.ts';

const connect_timeout_ms = 5_000;
/** Less than another node waits for the answer. */
const start_timeout_ms = 8_000;
const poll_ms = 50;
const monitor_timeout_ms = 1_500;
/** Several boots of Linux, and well below the size of a message between nodes. */
const max_log_bytes = 256 * 1024;
/** A reader that does not read is dropped when this much waits for it. */
const max_unread_bytes = 4 * 1024 * 1024;

/**
 * Whether a console can be opened here at all; does not touch it. A stream from another node has no place for
 * a refusal: that would look like something the guest has said. A guest that is being started is waited for.
 *
 * @returns whether the guest was started paused and waits to be started
 * @throws Error that says why not
 */
export async function checkLocalConsole(
  env: Pick<Env, 'after'>,
  driver: Pick<HypervisorDriver, 'console' | 'list' | 'isStartedPaused'>,
  instance: string,
): Promise<ConsoleCheck> {
  let info = driver.console(instance);
  for (let waited_ms = 0; info.kind === 'starting' && waited_ms < start_timeout_ms; waited_ms += poll_ms) {
    await sleep(env, poll_ms);
    info = driver.console(instance);
  }
  if (info.kind !== 'unix') throw new Error(info.message || `${instance} has no serial console`);
  const guests = await within(env.after, driver.list(), connect_timeout_ms, 'listing guests');
  const guest = guests.find(({ name }) => name === instance);
  if (!guest) throw new Error(`${instance} is not running on its primary node`);
  if (guest.state === 'running' || !driver.isStartedPaused) return { started_paused: false };
  // The console of a guest whose monitor is busy or frozen can be opened all the same.
  const asked = within(env.after, driver.isStartedPaused(instance), monitor_timeout_ms, 'asking QEMU');
  return { started_paused: await asked.catch(() => false) };
}

/**
 * The end of a guest's console output on this host, in base64.
 * @param ended from before the guest last ended
 */
export async function localConsoleLog(
  driver: Pick<HypervisorDriver, 'name' | 'consoleLog' | 'lastWords'>,
  instance: string,
  ended = false,
): Promise<string> {
  if (ended) return Buffer.from((await driver.lastWords?.(instance)) ?? []).toString('base64');
  if (!driver.consoleLog) throw new Error(`the ${driver.name} hypervisor has no console`);
  return Buffer.from(await driver.consoleLog(instance, max_log_bytes)).toString('base64');
}

const serial_ports = new SharedStreams();

/**
 * The console's unix socket on this host, connected. All who open it see the same output, and each of them
 * can type.
 */
export function openLocalConsole(
  driver: Pick<HypervisorDriver, 'console'>,
  instance: string,
): Promise<FlowStream> {
  const info = driver.console(instance);
  if (info.kind !== 'unix')
    return Promise.reject(new Error(info.message || `${instance} has no serial console`));
  return serial_ports.open(info.path, () => connectTo(info.path, instance));
}

/** A new connection to the guest's VNC server on this host. */
export function openLocalScreen(
  driver: Pick<HypervisorDriver, 'screen'>,
  instance: string,
): Promise<FlowStream> {
  const info = driver.screen?.(instance);
  if (info?.kind === 'unix') return connectTo(info.path, instance);
  return Promise.reject(new Error(info?.message ?? `${instance} has no graphical console`));
}

function connectTo(path: string, instance: string): Promise<FlowStream> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    const failed = (error: Error) =>
      reject(new Error(`the console of ${instance} does not answer (${error.message})`));
    socket.setTimeout(connect_timeout_ms, () => socket.destroy(new Error('timeout')));
    socket.once('error', failed);
    socket.once('connect', () => {
      socket.setTimeout(0);
      socket.off('error', failed);
      // Its close, which follows, is what those who use it are told.
      socket.on('error', () => socket.destroy());
      resolve(socketStream(socket, max_unread_bytes));
    });
  });
}
