/**
 * Simulated BMCs on the loopback interface for tests: OpenIPMI's simulator, and a mock Redfish service. Each
 * has a power state, but no real host.
 */
import { execFileSync, spawn } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { bmc_programs } from '../../types.ts';

interface CleanUp {
  after(action: () => unknown): void;
}

export const user = 'skein';
/** This password has characters that a shell might misinterpret. */
export const password = `"s3 $c'r=t"`;

export const lacks_programs =
  ![...bmc_programs.ipmi, '/usr/bin/ipmi_sim'].every(existsSync) && 'needs ipmitool and openipmi';

export function scratch(t: CleanUp): string {
  const dir = mkdtempSync(join(tmpdir(), 'skein-bmc-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

async function freeUdpPort(): Promise<number> {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  await once(socket, 'listening');
  const { port } = socket.address();
  await once(socket.close(), 'close');
  return port;
}

/** IPMI uses a simpler password, because the simulator's configuration cannot quote every character. */
export const ipmi_password = 's3;c=ret';

/** A discrete sensor of a type of IPMI 2.0's table 42-3, with the offsets of the states that are set. */
export interface DiscreteSensor {
  readonly name: string;
  readonly type: number;
  readonly offsets: readonly number[];
}

function sensorCommands({ name, type, offsets }: DiscreteSensor, index: number): readonly string[] {
  const number = index + 1;
  const masks = [0xff, 0, 0xff, 0, 0xff, 0];
  const body = [
    0x20,
    0,
    number,
    10,
    number,
    0x67,
    0x40,
    type,
    0x6f,
    ...masks,
    0xc0,
    0,
    0,
    1,
    ...Array(7).fill(0),
  ];
  const record = [...body, 0xc0 + name.length, ...Buffer.from(name)];
  return [
    `sensor_add 0x20 0 ${number} ${type} 0x6f`,
    `sensor_set_event_support 0x20 0 ${number} enable scanning per-state ${'000000011111111 '.repeat(4)}`,
    ...offsets.map((offset) => `sensor_set_bit 0x20 0 ${number} ${offset} 1 0`),
    `main_sdr_add 0x20 ${[number, 0, 0x51, 2, record.length, ...record].join(' ')}`,
  ];
}

interface IpmiSettings {
  /** The system GUID as 32 hexadecimal digits. The default is a placeholder. */
  readonly guid?: string;
  readonly sensors?: readonly DiscreteSensor[];
}

export async function startIpmi(t: CleanUp, { guid = 'a1'.repeat(16), sensors = [] }: IpmiSettings = {}) {
  const dir = scratch(t);
  const port = await freeUdpPort();
  const power = join(dir, 'power');
  const setPower = (is_on: boolean): void => writeFileSync(power, is_on ? '1' : '0');
  setPower(true);
  const chassis = `#!/bin/sh\ncase "$1 $2" in\n'get power') echo "power:$(cat ${power})" ;;\n'set power') printf %s "$3" >${power} ;;\nesac\n`;
  writeFileSync(join(dir, 'chassis'), chassis, { mode: 0o700 });
  const auths = ['callback', 'user', 'operator', 'admin'].map((level) => `allowed_auths_${level} md5`);
  const lan = [
    'startlan 1',
    `addr 127.0.0.1 ${port}`,
    'priv_limit admin',
    ...auths,
    `guid ${guid}`,
    'endlan',
  ];
  const users = [`user 2 true "${user}" "${ipmi_password}" operator 10 md5`];
  const config = ['name "bmc"', 'set_working_mc 0x20', ...lan, `chassis_control "${dir}/chassis"`, ...users];
  writeFileSync(join(dir, 'lan.conf'), `${config.join('\n')}\n`);
  const commands = [
    'mc_setbmc 0x20',
    'mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr',
    `mc_set_guid 0x20 ${guid}`,
    'sel_enable 0x20 100 0x0a',
    ...sensors.flatMap(sensorCommands),
    'mc_enable 0x20',
  ];
  writeFileSync(join(dir, 'commands'), `${commands.join('\n')}\n`);
  const args = ['-c', join(dir, 'lan.conf'), '-f', join(dir, 'commands'), '-s', dir, '-n'];
  const child = spawn('/usr/bin/ipmi_sim', args, { stdio: 'ignore' });
  const ended = once(child, 'exit');
  async function stop(): Promise<void> {
    child.kill('SIGKILL');
    await ended;
  }
  t.after(stop);
  const listed = `:${port.toString(16).toUpperCase().padStart(4, '0')} `;
  while (!readFileSync('/proc/net/udp', 'latin1').includes(listed)) {
    if (child.exitCode !== null) throw new Error(`ipmi_sim ended with status ${child.exitCode}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  return { port, setPower, stop, isOn: () => readFileSync(power, 'utf8') === '1' };
}

/**
 * Starts a relay in front of an IPMI simulator, and returns its port.
 * @param delayOf Returns the delay of a request in milliseconds, or null to lose it. It gets the type of the
 * request's payload, and the number of encrypted commands that this client has sent before.
 */
export async function startRelay(
  t: CleanUp,
  port: number,
  delayOf: (payload_type: number, commands: number) => number | null,
): Promise<number> {
  const front = createSocket('udp4').bind(0, '127.0.0.1');
  const clients = new Map<number, { readonly socket: Socket; commands: number }>();
  const timers: NodeJS.Timeout[] = [];
  front.on('message', (packet, from) => {
    const client = clients.get(from.port) ?? {
      socket: createSocket('udp4').on('message', (reply) => front.send(reply, from.port, from.address)),
      commands: 0,
    };
    clients.set(from.port, client);
    const is_version_2 = packet[4] === 6;
    const delay_ms = is_version_2 ? delayOf(packet[5]! & 0x3f, client.commands) : 0;
    if (is_version_2 && (packet[5]! & 0x3f) === 0) client.commands += 1;
    if (delay_ms !== null)
      timers.push(setTimeout(() => client.socket.send(packet, port, '127.0.0.1'), delay_ms));
  });
  t.after(() => {
    for (const timer of timers) clearTimeout(timer);
    for (const socket of [front, ...[...clients.values()].map((client) => client.socket)]) socket.close();
  });
  await once(front, 'listening');
  return front.address().port;
}

/** Like that of a real BMC, its certificate is self-signed and does not name its address. */
export async function startRedfish(t: CleanUp, systems: readonly string[] = ['1']) {
  const dir = scratch(t);
  const [key, cert] = [join(dir, 'key'), join(dir, 'cert')];
  const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=bmc'];
  execFileSync('openssl', ['req', '-x509', ...kind, '-keyout', key, '-out', cert], { stdio: 'ignore' });
  const paths = systems.map((name) => `/redfish/v1/Systems/${name}`);
  const bmc = {
    power: 'On',
    password,
    hangs: false,
    status: 200,
    requests: 0,
    resets: [] as string[],
    /** Further properties of the systems, and further resources by their path. */
    system: {} as object,
    resources: {} as Record<string, object>,
    /** Returns where to redirect a path, or null. */
    redirect: (_path: string): string | null => null,
    /** The number of requests that are still to get `busy_answer`. */
    busy_for: 0,
    busy_answer: { status: 503, body: {} as object },
  };
  const server = createServer(
    { key: readFileSync(key), cert: readFileSync(cert) },
    async (request, response) => {
      bmc.requests += 1;
      if (bmc.hangs) return;
      const answer = (status: number, body: object) =>
        void response.writeHead(status).end(JSON.stringify(body));
      const { headers } = request;
      const location = bmc.redirect(request.url ?? '');
      if (location !== null) return void response.writeHead(308, { location }).end();
      const url = (request.url ?? '').replace(/\/$/, '');
      if (bmc.busy_for > 0) {
        bmc.busy_for -= 1;
        return answer(bmc.busy_answer.status, bmc.busy_answer.body);
      }
      if (headers.authorization !== `Basic ${Buffer.from(`${user}:${bmc.password}`).toString('base64')}`)
        return answer(401, { error: {} });
      if (url === '/redfish/v1/Systems')
        return answer(200, { Members: paths.map((path) => ({ '@odata.id': path })) });
      if (request.method === 'POST') {
        const { ResetType } = (await json(request)) as { ResetType: string };
        bmc.resets.push(ResetType);
        bmc.power = ResetType === 'ForceOff' ? 'Off' : 'On';
        return void response.writeHead(204).end();
      }
      if (bmc.resources[url]) return answer(200, bmc.resources[url]);
      answer(paths.includes(url) ? bmc.status : 404, {
        PowerState: bmc.power,
        Status: { Health: 'OK', HealthRollup: 'Warning' },
        MemorySummary: { Status: { Health: 'OK' } },
        Actions: { '#ComputerSystem.Reset': { target: `${url}/Actions/ComputerSystem.Reset` } },
        ...bmc.system,
      });
    },
  ).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const stop = (): void => void server.close().closeAllConnections();
  t.after(stop);
  const fingerprint = new X509Certificate(readFileSync(cert)).fingerprint256
    .replaceAll(':', '')
    .toLowerCase();
  return Object.assign(bmc, { port: (server.address() as AddressInfo).port, fingerprint, cert, stop });
}
