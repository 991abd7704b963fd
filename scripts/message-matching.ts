/**
 * Refuses product code that decides by the text of Skein's own messages. Such code breaks silently when a
 * message is reworded, and a name that a user has chosen can trigger it. Errors have a reason instead
 * (src/errors).
 */
import { readFileSync } from 'node:fs';
import { blanked, type Violation } from './boundaries.ts';

const released_messages = 'src/errors/released-messages.ts';

/** The files outside the drivers that read text which Skein has not written, with the source of that text. */
const foreign_text: Readonly<Record<string, string>> = {
  'cli/commands/jobs/filter.ts': "Ganeti's syntax of filter actions",
  'cli/import/copy/readable.ts': 'dd',
  'cli/lab/each.ts': '/proc/stat',
  'cli/lab/network.ts': 'ip and nft',
  'cli/options/user-data-check.ts': "cloud-init's formats",
  'cli/ovf/package-files.ts': 'the error codes of tar and zlib',
  'cli/runtime/suggestions.ts': 'commander',
  'src/errors/disk-full.ts': 'Node and the C library',
  'src/ganeti/document.ts': 'zod',
  'src/keeper/watchdog-device.ts': "the kernel's name of a watchdog",
  'src/keeper/xen-domain.ts': "the kernel's name of a watchdog",
  'src/mesh/libp2p-carrier.ts': 'libp2p',
  'src/node/local/guests/ended-guests.ts': 'QEMU',
  'src/node/services/monitor/mond/drbd-report.ts': '/proc/drbd',
  'src/node/services/rapi/request-audit.ts': 'the Authorization header',
  'src/text/file-format.ts': 'the signatures of file formats',
};

/** An expression that is, by its name, the text of an error. */
const message = String.raw`(?:\b(?:\w*message|stack)\b\)?|String\((?:error|failure|cause)\))`;
const searches = 'includes|startsWith|endsWith|match|matchAll|search|indexOf';
const message_searches = new RegExp(
  String.raw`${message}\??\.(?:${searches})\(|\.(?:test|exec)\([^,;\n]*?${message}|\.message [!=]== (?!'(?:string)?')['"\`]`,
  'g',
);

/** A search for a string literal, a regular expression made from one, or a regular expression literal. */
const literal_searches = new RegExp(
  String.raw`(?:\.(?:${searches}|replace|replaceAll)|RegExp)\(\s*(['"\`])(?<text>(?:\\.|(?!\1).)*)\1` +
    String.raw`|(?<=(?:[(,=:[!&|?{]|=>|return)\s*)/(?![/*>])(?<pattern>(?:\\.|\[(?:\\.|[^\]\n])*\]|[^/\n])+)/`,
  'g',
);

/**
 * Returns the runs of ordinary words in a search, such as "after SIGKILL". PEM's labels are all uppercase.
 */
function phrasesIn(search: string): readonly string[] {
  const words = search.replace(/\\\w|\$\{[^}]*\}|\[[^\]]*\]|\?<\w+>/g, '|').replace(/[()]/g, '');
  return (words.match(/[a-z]{2,}(?: [a-z]+)+/gi) ?? []).filter((phrase) => /[a-z]/.test(phrase));
}

const known_phrases = new Set(
  [
    ...readFileSync(new URL(`../${released_messages}`, import.meta.url), 'utf8').matchAll(literal_searches),
  ].flatMap(({ groups }) => phrasesIn(groups?.['text'] ?? groups?.['pattern'] ?? '')),
);

/** Returns every such decision in one file. `path` is relative to the project, with forward slashes. */
export function checkMessageMatching(path: string, source: string): readonly Violation[] {
  if (!/^(src|cli|terraform|ui)\//.test(path) || /\.test\.ts$|\/testing\//.test(path)) return [];
  if (path === released_messages) return [];
  // These files may read the output of other programs, but not a phrase that is known to be Skein's.
  const reads_programs = path.startsWith('src/drivers/') || path in foreign_text;
  const code = blanked(source);
  const isCode = ({ index }: RegExpExecArray): boolean => code[index] === source[index];
  const by_name = reads_programs ? [] : [...source.matchAll(message_searches)];
  const by_phrase = [...source.matchAll(literal_searches)].filter(({ groups }) =>
    phrasesIn(groups?.['text'] ?? groups?.['pattern'] ?? '').some(
      (phrase) => !reads_programs || known_phrases.has(phrase),
    ),
  );
  const lines = [...by_name, ...by_phrase]
    .filter(isCode)
    .map(({ index }) => source.slice(0, index).split('\n').length);
  return [...new Set(lines)].map((line) => ({
    file: path,
    line,
    message: `this matches the text of a message: use the error's reason (src/errors), or ${released_messages} for text of a release`,
  }));
}
