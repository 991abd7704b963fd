/**
 * HTTP errors in Ganeti's format. The body has the keys `code`, `message` and `explain`, and the explanation
 * of each status is the one that Ganeti takes from Python.
 */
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

/** Optional details of an error, besides its status and message. */
interface Extras {
  /** The user who was refused, for the audit trail. It is not sent to the client. */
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
 * Returns the JSON body of an error. Ganeti's clients build their exceptions from exactly these keys, and the
 * message is HTML-escaped. Some clients detect a missing object by comparing the whole body of a 404, so a
 * 404 never has more detail than Ganeti's.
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

/**
 * Returns the error body for Skein's own routes, which adds the machine-readable reason and its fields. A 404
 * has no details there either.
 */
export function errorBodyWithReason(error: HttpError): object {
  return { ...errorBody(error), ...(error.status === 404 ? because('not-found') : infoOf(error)) };
}

/** Formats a value for an error message, as JSON of at most 80 characters. */
export function shortened(value: unknown): string {
  const text = JSON.stringify(value) ?? 'nothing';
  return text.length > 80 ? `${text.slice(0, 77)}...` : text;
}
