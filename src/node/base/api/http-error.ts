/** What a request is refused with: Ganeti's three keys, and its words (Python's) for each status. */
import { because, type ErrorInfo, infoOf, withInfo } from '../../../errors/error-info.ts';
import { redactUrls } from '../../../text/redact.ts';

const explanations: Readonly<Record<number, string>> = {
  400: 'Bad request syntax or unsupported method',
  401: 'No permission -- see authorization schemes',
  403: 'Request forbidden -- authorization will not help',
  404: 'Nothing matches the given URI',
  408: 'Request timed out; try again later.',
  413: 'Entity is too large.',
  415: 'Entity body in unsupported format',
  429: 'The user has sent too many requests in a given amount of time',
  500: 'Server got itself in trouble',
  501: 'Server does not support this operation',
  502: 'Invalid responses from another server/proxy',
  503: 'The server cannot process the request due to a high load',
  504: 'The gateway server did not receive a timely response',
};

/** What an answer has besides the status and the message. */
interface Extras {
  /** Who was refused, for the audit trail. It is not sent. */
  readonly user?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Readonly<Record<string, unknown>>;
  readonly info?: ErrorInfo;
}

export class HttpError extends Error {
  readonly status: number;
  readonly extras: Extras;
  constructor(status: number, message: string, extras: Extras = {}) {
    super(message);
    this.name = 'HttpError';
    this.status = status;
    this.extras = extras;
    withInfo(this, extras.info);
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
 * Clients make their exception of exactly these keys; the text is escaped as for HTML. Some tell that an
 * object does not exist by the whole body of a 404, so that never says more than Ganeti's does.
 */
export function errorBody({ status, message, extras }: HttpError) {
  return {
    code: status,
    message:
      status === 404 ? 'Not Found' : redactUrls(message).replace(/[&<>"']/g, (char) => entities[char]!),
    explain: explanations[status] ?? '',
    ...extras.body,
  };
}

/** The body on Skein's own routes, which adds the reason and its fields. A 404 says no more there either. */
export function errorBodyWithReason(error: HttpError): object {
  return { ...errorBody(error), ...(error.status === 404 ? because('not-found') : infoOf(error)) };
}

/** A value as an error message quotes it. */
export function shortened(value: unknown): string {
  const text = JSON.stringify(value) ?? 'nothing';
  return text.length > 80 ? `${text.slice(0, 77)}...` : text;
}
