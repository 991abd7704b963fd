/**
 * A client that finds out which node answers at an address. It opens a new, independent TCP connection every
 * 5 ms. It runs as a separate process in the client's namespace, and prints `sent_ms answered_ms name` for
 * every answer.
 *
 *     node bench/probe-client.ts ADDRESS PORT
 */
import { connect } from 'node:net';
import process from 'node:process';
import { nowMs } from './clock.ts';

const every_ms = 5;
/** The timeout of a connection. It also limits how many connections are pending at once. */
const timeout_ms = 1_000;

const [address = '', port = ''] = process.argv.slice(2);

function ask(): void {
  const sent_ms = nowMs();
  let text = '';
  const socket = connect({ host: address, port: Number(port) });
  const timer = setTimeout(() => socket.destroy(), timeout_ms);
  socket.on('connect', () => socket.write(`GET / HTTP/1.1\r\nHost: ${address}\r\nConnection: close\r\n\r\n`));
  socket.on('data', (bytes) => {
    text += bytes.toString('latin1');
    const name = /"name":"([^"]*)"/.exec(text)?.[1];
    if (name === undefined) return;
    process.stdout.write(`${sent_ms} ${nowMs()} ${name}\n`);
    socket.destroy();
  });
  // Failed connections are expected during a failover, and the next probe follows anyway.
  socket.on('error', () => socket.destroy());
  socket.on('close', () => clearTimeout(timer));
}

setInterval(ask, every_ms);
// Exit when the benchmark has ended and closed the pipe.
process.stdout.on('error', () => process.exit(0));
