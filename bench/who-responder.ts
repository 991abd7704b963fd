/**
 * An HTTP server that answers with its node's name, like Skein's status page. It runs behind keepalived's
 * virtual address.
 *
 *     node bench/who-responder.ts PORT NAME
 */
import { createServer } from 'node:http';
import process from 'node:process';

const [port = '', name = ''] = process.argv.slice(2);

createServer((_request, response) => {
  response.writeHead(200, { 'content-type': 'application/json', connection: 'close' });
  response.end(`${JSON.stringify({ name })}\n`);
}).listen(Number(port), '0.0.0.0');
