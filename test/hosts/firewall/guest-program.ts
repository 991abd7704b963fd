/**
 * A program that plays a guest in a network namespace. It runs echo servers on the ports in its arguments,
 * and sends the traffic that its parent process requests.
 */
import { createSocket } from 'node:dgram';
import { connect, createServer } from 'node:net';

const received = new Set();
const answered = new Set();
const opened = new Map();
const accepted = new Map();
const ignore = () => undefined;
const record = (set, data) => {
  for (const token of String(data).split(';')) set.add(token);
};

for (const port of process.argv.slice(2).map(Number)) {
  createServer((socket) => {
    socket.on('error', ignore).once('data', (data) => accepted.set(String(data), socket));
    socket.on('data', (data) => record(received, data)).pipe(socket);
  }).listen(port, '::');
  const server = createSocket({ type: 'udp6', recvBufferSize: 1 << 22 }).bind(port);
  server.on('message', (data, from) => {
    record(received, data);
    server.send(data, from.port, from.address, ignore);
  });
}

// Each connection gets a new source port, because a reused one could belong to a connection that conntrack
// still knows.
let next_port = 10_000;

function open({ token, protocol, address, port, bytes = 0 }) {
  if (protocol === 'tcp') {
    const socket = connect({ port, host: address, localPort: next_port++ }).on('error', ignore);
    socket.on('data', (data) => record(answered, data)).write(`${token};`);
    opened.set(token, () => socket.destroy());
    return;
  }
  const socket = createSocket(address.includes(':') ? 'udp6' : 'udp4').bind(next_port++);
  socket.on('message', (data) => record(answered, data));
  opened.set(token, () => socket.close());
  return new Promise((done) => socket.send(`${token};`.padEnd(bytes), port, address, done));
}

const commands = {
  async open(probes) {
    for (const probe of probes) await open(probe);
  },
  /** Sends from the server's side of a TCP connection. */
  push: ([connection, token]) =>
    new Promise((done) => accepted.get(`${connection};`).write(`${token};`, done)),
  seen: () => ({ received: [...received], answered: [...answered] }),
  reset() {
    for (const close of opened.values()) close();
    for (const each of [opened, accepted, received, answered]) each.clear();
  },
};

process.on('disconnect', () => process.exit());
process.on('message', ([name, argument]) =>
  setImmediate(async () => process.send((await commands[name](argument)) ?? {})),
);
