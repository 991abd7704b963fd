/**
 * The monitor process of one Xen guest. Usage: xen-monitor RUN_DIR NAME. It is a child of the keeper, the
 * host's supervisor process, and is the only process that creates or resumes the guest's domain. So once the
 * keeper has frozen or killed the monitor, nothing can resume the guest. When the monitor exits, the keeper
 * destroys the domain. The exit status is 0 only if the guest has powered off.
 */
import { spawn } from 'node:child_process';
import { createBridgedNetworkDriver } from '../../../network/bridged.ts';
import { createOpenvswitchNetworkDriver } from '../../../network/openvswitch.ts';
import { createRoutedNetworkDriver } from '../../../network/routed.ts';
import { serveRequests } from '../control.ts';
import { readRecord, xenFiles } from '../guest-files.ts';
import { GuestDomain } from './guest-domain.ts';
import { type Incoming, listenForGuest } from './incoming.ts';
import { Outgoing } from './outgoing.ts';

function fail(error: Error): never {
  console.error(error.message);
  process.exit(1);
}
process.on('uncaughtException', fail);

const [run_dir = '', name = ''] = process.argv.slice(2);
const files = xenFiles(run_dir, name);
const record = (await readRecord(files)) ?? fail(new Error(`${files.record} is missing`));
const networks = new Map(
  [createBridgedNetworkDriver, createRoutedNetworkDriver, createOpenvswitchNetworkDriver]
    .map((create) => create({ onWarning: console.error }))
    .map((driver) => [driver.mode, driver]),
);
const domain = new GuestDomain(files, record, networks);
let outgoing: Outgoing | undefined;

const started: Promise<Incoming | undefined> = (async () => {
  await domain.openDisks();
  if (record.incoming === undefined) return void (await domain.boot());
  const listening = await listenForGuest(record.incoming, (stream) => domain.restore(stream));
  listening.arrived.catch(fail);
  return listening;
})().catch(fail);

async function incoming(): Promise<Incoming> {
  const found = await started;
  if (found === undefined) throw new Error(`${name} is not waiting for a migration`);
  return found;
}

serveRequests(files.control, {
  ready: async () => void (await started),
  async resume() {
    await started;
    await outgoing?.abort();
    outgoing = undefined;
    return await domain.resume();
  },
  reset: (key) => domain.reset(key).catch(fail),
  endpoint: async () => (await incoming()).endpoint,
  arrive: async () => await (await incoming()).arrived,
  send(endpoint, live) {
    if (outgoing?.key !== endpoint.key) {
      if (outgoing?.active) throw new Error(`${name} is already being migrated`);
      outgoing = new Outgoing(domain, endpoint, live);
    }
    return outgoing.result;
  },
  sentBytes: async () => outgoing?.sent_bytes ?? 0,
  async abort() {
    await outgoing?.abort();
    return await domain.state();
  },
});

// Xen fires this watch at once, and then whenever any domain shuts down or is destroyed.
spawn('xenstore-watch', ['@releaseDomain'], { stdio: ['ignore', 'pipe', 'inherit'] })
  .on('exit', () => console.error('xenstore-watch has exited, so a shutdown of the guest is noticed later'))
  .stdout.on('data', () => domain.followShutdown().catch(fail));
setInterval(() => domain.followShutdown().catch(fail), 60_000);
