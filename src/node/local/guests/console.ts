/**
 * Opens a guest's serial or graphical console as a byte stream, from the Unix socket that its hypervisor
 * serves on this host.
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
/**
 * How long to wait for a guest that is starting. It is shorter than the time that a calling node waits for
 * the answer.
 */
const start_timeout_ms = 8_000;
const poll_ms = 50;
const monitor_timeout_ms = 1_500;
/**
 * This is enough for the output of several Linux boots, and well below the maximum size of a message between
 * nodes.
 */
const max_log_bytes = 256 * 1024;
/** A client that does not read is disconnected when this much output is queued for it. */
const max_unread_bytes = 4 * 1024 * 1024;

/**
 * Checks that the serial console can be opened on this host, without connecting to it. The check is separate
 * because a stream to another node cannot carry an error: the message would look like output of the guest. If
 * the guest is being started, the check waits for it.
 *
 * @returns Whether the guest was started paused and has not been resumed yet.
 * @throws Error with the reason if the console cannot be opened.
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
  // The console can be opened even if the guest's monitor is busy or frozen, so a failure here is ignored.
  const asked = within(env.after, driver.isStartedPaused(instance), monitor_timeout_ms, 'asking QEMU');
  return { started_paused: await asked.catch(() => false) };
}

/**
 * Returns the last part of a guest's console output on this host, in base64.
 * @param ended If true, returns the output from just before the guest last ended.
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
 * Connects to the Unix socket of the guest's serial console on this host. All clients share one connection:
 * they see the same output, and each of them can type.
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
      // Users of the stream learn about an error through the close event that follows.
      socket.on('error', () => socket.destroy());
      resolve(socketStream(socket, max_unread_bytes));
    });
  });
}
