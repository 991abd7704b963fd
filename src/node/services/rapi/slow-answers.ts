/** Keeps the idle timeout from closing a connection whose client is only waiting for the agent. */
import type { IncomingMessage, ServerResponse } from 'node:http';

/** The connection is closed after this many idle timeouts, in case the answer never comes. */
const max_timeouts = 10;

export function awaitSlowAnswer(request: IncomingMessage, response: ServerResponse): void {
  let timeouts = 0;
  // With this listener, Node no longer closes the connection itself.
  response.on('timeout', () => {
    const { socket } = request;
    timeouts += 1;
    const is_working = request.complete && !response.headersSent;
    if (is_working && timeouts < max_timeouts && socket.timeout) socket.setTimeout(socket.timeout);
    else socket.destroy();
  });
}
