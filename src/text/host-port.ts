/** Addresses of the form `HOST:PORT`. Pure. */

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/**
 * Parses `HOST` or `HOST:PORT`, and returns null if the text is invalid. An IPv6 address needs brackets if a
 * port follows it.
 */
export function parseHostPort(text: string, default_port = 0): HostPort | null {
  const bracketed = /^[\da-f]*:[\da-f]*:[\da-f:.]*$/i.test(text) ? `[${text}]` : text;
  const match = /^(?:\[([\da-f:.]{2,45})\]|([a-z\d][a-z\d.-]{0,239}))(?::(\d{1,5}))?$/i.exec(bracketed);
  const port = Number(match?.[3] ?? default_port);
  return match && port >= 1 && port <= 65_535 ? { host: match[1] ?? match[2]!, port } : null;
}

export const formatHostPort = ({ host, port }: HostPort): string =>
  `${host.includes(':') ? `[${host}]` : host}:${port}`;
