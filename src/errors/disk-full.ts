/** Decides whether an error of the system or of a program means "no space". An exceeded quota counts. */

/** Node has no name for EDQUOT. Its errors have the code `UNKNOWN` or `Unknown system error -122` instead. */
const quota_errno = -122;
const unnamed_error = /^(UNKNOWN: unknown error|(Unknown system error -122): \2)/;
/** The words of Node and of the C library, which programs such as qemu-img, rbd and LevelDB pass on. */
const system_words =
  /\b(ENOSPC|EDQUOT)\b|No space left on device|Disk quota exceeded|Unknown system error -122\b/;
/** The name of a file may contain those words too. */
const paths = /'\/[^']*'|"\/[^"]*"|\/[^\s:]+/g;
/** Programs print their error last. The limit keeps a very long message from blocking the process. */
const max_searched_chars = 4096;
const longest_chain = 8;

/** Whether the error or one of its causes reports a full file system or an exceeded quota. */
export function isDiskFull(error: unknown): boolean {
  let at: unknown = error;
  for (let depth = 0; depth < longest_chain && typeof at === 'object' && at !== null; depth += 1) {
    const { code, errno, message, cause } = at as Record<string, unknown>;
    if (code === 'ENOSPC' || code === 'EDQUOT' || errno === quota_errno) return true;
    const text = typeof message === 'string' ? message.slice(-max_searched_chars) : '';
    if (system_words.test(text.replace(paths, ''))) return true;
    at = cause;
  }
  return false;
}

/** Returns the code and the message of an error of `node:fs`, with an exceeded quota called by its name. */
export function namedSystemError(error: unknown): {
  readonly code: string | undefined;
  readonly message: string;
} {
  const { code, errno, message } = error as { code?: string; errno?: number; message: string };
  if (errno !== quota_errno) return { code, message };
  return { code: 'EDQUOT', message: message.replace(unnamed_error, 'EDQUOT: disk quota exceeded') };
}
