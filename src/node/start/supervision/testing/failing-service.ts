/**
 * A test program for the supervisor. It causes the named failures one by one in a real process, and prints
 * for each whether it would end the agent.
 */
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { InvariantError } from '../../../../consensus/invariant.ts';
import { createRealEnv } from '../../../../runtime/real-env.ts';
import { Supervisor } from '../supervisor.ts';

const env = createRealEnv('test');
const supervisor = new Supervisor(env);
const resetOnData = (socket: Socket): unknown =>
  socket.once('data', () => socket.destroy(new Error('reset')));
const taken = createServer(resetOnData).listen(0, '127.0.0.1');
await once(taken, 'listening');

function fail(): never {
  throw new Error('it failed');
}

class Driver {
  readonly #delay_ms = 1;
  poll(): void {
    setTimeout(fail, this.#delay_ms);
  }
}

const core = {
  drivers: new Map([['kvm', new Driver()]]),
  call: async (): Promise<void> => fail(),
  replica: {
    propose: (): void => void setImmediate(fail),
    pump: (): void => void Promise.resolve().then(fail),
  },
};

const failures: Readonly<Record<string, (parts: typeof core) => unknown>> = {
  timer: () => setTimeout(fail, 1),
  rejection: () => void Promise.resolve().then(fail),
  'ignored-call': (parts) => void parts.call(),
  'port-in-use': () => createServer().listen((taken.address() as AddressInfo).port, '127.0.0.1'),
  'accepted-socket'() {
    const server = createServer(resetOnData);
    server.listen(0, '127.0.0.1', () => {
      const { port } = server.address() as AddressInfo;
      supervisor.outside(() => connect(port, '127.0.0.1').end('hello'));
    });
  },
  'missing-file': () => createReadStream(`${import.meta.filename}.missing`),
  'socket-of-core': () => connect((taken.address() as AddressInfo).port, '127.0.0.1').end('hello'),
  'timer-of-core': (parts) => parts.replica.propose(),
  'timer-of-driver': (parts) => parts.drivers.get('kvm')?.poll(),
  'rejection-of-core': (parts) => parts.replica.pump(),
  invariant: () => setImmediate(() => Promise.reject(new InvariantError('two leaders'))),
};

let next = Promise.withResolvers<boolean>();
process.on('uncaughtException', (error) => next.resolve(supervisor.absorb(error)));
process.on('unhandledRejection', (error) => next.resolve(supervisor.absorb(error)));

const outcomes: Record<string, string> = {};
for (const name of process.argv.slice(2)) {
  next = Promise.withResolvers<boolean>();
  supervisor.start({ name, parts: core, start: failures[name]!, stop: () => undefined, keeps_running: true });
  const is_absorbed = await next.promise;
  const is_reported = supervisor.problems().some(({ id }) => id === name);
  outcomes[name] =
    is_absorbed && is_reported ? 'reported' : is_absorbed || is_reported ? 'inconsistent' : 'fatal';
}
process.stdout.write(JSON.stringify(outcomes), () => process.exit(0));
