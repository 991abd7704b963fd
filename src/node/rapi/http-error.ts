/** What a request is refused with: Ganeti's three keys, and its words (Python's) for each status. */

const explanations: Readonly<Record<number, string>> = {
  400: 'Bad request syntax or unsupported method',
  401: 'No permission -- see authorization schemes',
  403: 'Request forbidden -- authorization will not help',
  404: 'Nothing matches the given URI',
  408: 'Request timed out; try again later.',
  413: 'Entity is too large.',
  415: 'Entity body in unsupported format',
  500: 'Server got itself in trouble',
  501: 'Server does not support this operation',
  502: 'Invalid responses from another server/proxy',
  503: 'The server cannot process the request due to a high load',
  504: 'The gateway server did not receive a timely response',
};

export class HttpError extends Error {
  readonly status: number;
  constructor(status: number, message: string) {
    super(message);
    this.name = 'HttpError';
    this.status = status;
  }
}

const entities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#x27;',
};

/**
 * Clients make their exception of exactly these keys; the text is escaped as for HTML. Some tell that an object does not
 * exist by the whole body of a 404, so that never says more than Ganeti's does.
 */
export function errorBody({ status, message }: HttpError) {
  return {
    code: status,
    message: status === 404 ? 'Not Found' : message.replace(/[&<>"']/g, (char) => entities[char]!),
    explain: explanations[status] ?? '',
  };
}
