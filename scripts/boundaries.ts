/**
 * Checks the architecture's boundaries (docs/architecture.md): which folder may import which, and where
 * clocks, randomness and I/O may be used. It only reads source text. Strings and comments are blanked first,
 * so that a word in a message is not reported.
 */

export interface Violation {
  readonly file: string;
  readonly line: number;
  readonly message: string;
}

/**
 * A permitted import. If `types` is true, only `import type` is allowed. A path that ends in `.ts` allows
 * only that file.
 */
interface Allowed {
  readonly path: string;
  readonly types: boolean;
}

const all = (path: string): Allowed => ({ path, types: false });
const typesOf = (path: string): Allowed => ({ path, types: true });
const storage_tables = [all('src/config/disk-templates.ts'), all('src/config/storage/pool-kinds.ts')];
const everything: readonly Allowed[] = [all('')];

/** The layers of the agent, lowest first. A layer may import values only from those before it. */
const node_layers = ['base', 'local', 'cluster', 'services', 'start'].map((name) => `src/node/${name}/`);
const below_node = 'consensus config placement drivers ops ganeti runtime mesh gate keeper'
  .split(' ')
  .map((name) => all(`src/${name}/`));
const runtime = all('src/runtime/');
/** These use no clock of their own and do no I/O. */
const pure_runtime = ['backoff', 'task', 'turns', 'unless-aborted'].map((name) =>
  all(`src/runtime/${name}.ts`),
);

/** The import table of docs/architecture.md. A folder may always import its own files. */
const import_table: readonly { readonly folder: string; readonly may: readonly Allowed[] }[] = [
  { folder: 'src/text/', may: [] },
  { folder: 'src/errors/', may: [] },
  { folder: 'src/consensus/', may: [] },
  { folder: 'src/config/', may: [] },
  { folder: 'src/placement/', may: [typesOf('src/config/'), ...storage_tables] },
  {
    folder: 'src/drivers/',
    may: [
      all('src/config/hypervisors/'),
      typesOf('src/config/'),
      ...storage_tables,
      all('src/config/copies/doubt-marks.ts'),
      all('src/config/disks/disk-limits.ts'),
      all('src/config/devices/addresses.ts'),
      all('src/config/networks/addresses.ts'),
      all('src/config/networks/bridge-checks.ts'),
      all('src/config/instances/os-parameters.ts'),
      ...pure_runtime,
    ],
  },
  {
    folder: 'src/ops/',
    may: [
      all('src/config/'),
      all('src/placement/'),
      all('src/drivers/types.ts'),
      all('src/drivers/health/types.ts'),
      all('src/drivers/hypervisor/types.ts'),
      all('src/drivers/network/types.ts'),
      all('src/drivers/os/types.ts'),
      all('src/drivers/power/types.ts'),
      all('src/drivers/vlan.ts'),
      typesOf('src/drivers/'),
      ...pure_runtime,
    ],
  },
  { folder: 'src/ganeti/', may: [all('src/config/')] },
  {
    folder: 'src/runtime/',
    may: [all('src/config/levels.ts')],
  },
  { folder: 'src/mesh/', may: [runtime, typesOf('src/consensus/')] },
  {
    folder: 'src/gate/',
    may: [runtime, all('src/drivers/mirror/gate/'), all('src/drivers/storage/shared-buffer.ts')],
  },
  { folder: 'src/keeper/', may: [runtime, all('src/drivers/')] },
  ...node_layers.map((folder, at) => ({
    folder,
    may: [...below_node, ...node_layers.slice(0, at).map(all), typesOf('src/node/')],
  })),
  {
    folder: 'cli/htools/',
    may: [
      all('src/placement/'),
      typesOf('src/config/'),
      all('cli/runtime/htools-agent.ts'),
      all('cli/runtime/standard-streams.ts'),
      all('src/node/base/host/version.ts'),
    ],
  },
  {
    folder: 'cli/',
    may: [
      all('src/node/services/api/api-types.ts'),
      all('src/node/base/api/api-data.ts'),
      all('src/placement/'),
      all('src/ganeti/'),
      all('src/config/hypervisors/'),
      all('src/node/services/api/api-client.ts'),
      all('src/node/services/audit/method-rules.ts'),
      all('src/node/base/host/version.ts'),
      all('src/drivers/host/host-check.ts'),
      all('src/config/networks/addresses.ts'),
      all('src/drivers/image/raw-file.ts'),
      // An import from another hypervisor prepares images and the firmware's state in the command.
      ...[
        'image/unprivileged',
        'process/progress',
        'process/run-command',
        'storage/data-extents',
        'storage/file-system-id',
        'storage/mount-info',
        'storage/reserve-size',
        'types',
      ].map((name) => all(`src/drivers/${name}.ts`)),
      ...['boot-entries', 'tpm-store', 'variable-store'].map((name) =>
        all(`src/drivers/hypervisor/kvm/firmware/${name}.ts`),
      ),
      all('src/config/instances/imported-uuid.ts'),
      all('src/config/levels.ts'),
      all('src/config/limits.ts'),
      all('src/drivers/outbound/request.ts'),
      ...['confinement', 'privileges', 'program-path'].map((name) => all(`src/drivers/process/${name}.ts`)),
      all('src/config/cluster/cluster-parameters.ts'),
      all('src/config/ha/ha-parameters.ts'),
      all('src/config/instances/os-parameters.ts'),
      typesOf('src/config/'),
      ...storage_tables,
      all('src/config/jobs/reason-trail.ts'),
      all('src/config/burnin/names.ts'),
      all('src/config/images/launch-defaults.ts'),
      all('src/config/images/named-images.ts'),
      all('src/config/validate.ts'),
      all('src/config/copies/'),
      all('src/config/nodes/node-versions.ts'),
      all('src/config/disks/template-aliases.ts'),
      all('sim/history/'),
      all('src/runtime/real-after.ts'),
      ...pure_runtime,
    ],
  },
  {
    folder: 'terraform/',
    may: [all('cli/remote/'), all('src/config/'), all('src/ops/opcodes/schedule/calendar'), ...pure_runtime],
  },
  { folder: 'sim/', may: everything },
  { folder: 'scripts/', may: everything },
  { folder: 'bench/', may: everything },
  { folder: 'test/', may: everything },
];

/** The files that may use I/O, clocks and randomness. */
const io_allowed: readonly RegExp[] = [
  /^src\/drivers\//,
  /^src\/text\/read-file\.ts$/,
  /^src\/runtime\/(real-after|real-env|json-lines)\.ts$/,
  /^src\/(mesh|keeper)\//,
  /^src\/node\/start\/(agent|main|real-host|skeind-check|supervision\/supervisor)\.ts$/,
  /^src\/node\/services\/access\/(passwords|password-(thread|worker)|users-file)\.ts$/,
  /^src\/node\/services\/api\/api-client\.ts$/,
  /^src\/node\/services\/audit\/trail-files\.ts$/,
  /^src\/node\/services\/monitor\/(history-file|mond\/server)\.ts$/,
  /^src\/node\/services\/rapi\/(answer|tls\/(acme-certificate|certificates|member-authority)|server|web-ui)\.ts$/,
  /^src\/node\/services\/rapi\/routes\/data\/backup-file\.ts$/,
  /^src\/node\/cluster\/leader\/placement-(worker|thread)\.ts$/,
  /^src\/node\/cluster\/lease\/(release-check|who-server)\.ts$/,
  /^src\/node\/local\/(guests\/console|hooks\/ssconf-files)\.ts$/,
  /^src\/node\/base\/(agent-options|api\/api-server|host\/(heap-limits|real-disk))\.ts$/,
  /^src\/node\/base\/secrets\/(identity|make-certificate|sealing)\.ts$/,
  /^src\/node\/base\/store\/(image|job-archive)\.ts$/,
  /^src\/gate\/(main|control-server|export-session|primary-disk|replica-file|replica-link|replica-server|sockets|tls-identity)\.ts$/,
  /^src\/gate\/(fast-path|flush-server|resend|thread-pool|unsynced-ranges)\.ts$/,
  /^(cli|scripts|bench|test)\//,
  /^terraform\/(main\.ts$|protocol\/|cluster\/)/,
  // The simulator's command line may use I/O, but the simulation itself may not.
  /^sim\/run[^/]*\.ts$/,
];

const allowsIo = (path: string): boolean => io_allowed.some((pattern) => pattern.test(path));

/** Matches tests and test helpers, which are exempt from the import and I/O rules. */
const test_file = /\.test\.ts$|(^|\/)testing\//;

/**
 * The modules of Node.js that only compute. If a module also has impure exports, its pure ones are listed.
 */
const pure_modules: Readonly<Record<string, readonly string[] | 'all'>> = {
  'node:assert': 'all',
  'node:assert/strict': 'all',
  'node:buffer': 'all',
  'node:path': 'all',
  'node:util': 'all',
  'node:events': ['EventEmitter'],
  'node:crypto': ['createHash', 'hash', 'timingSafeEqual'],
  'node:net': ['isIP', 'isIPv4', 'isIPv6'],
  'node:zlib': ['crc32'],
};

/** Packages that touch disk or network by themselves. */
const io_packages = /^(level|classic-level|abstract-level|libp2p|@libp2p\/(?!interface$).+)$/;

const banned: readonly { readonly pattern: RegExp; readonly what: string; readonly instead: string }[] = [
  { pattern: /(?<![.\w])Date\s*\.\s*now\b/g, what: 'Date.now', instead: 'the time that was handed in' },
  {
    pattern: /(?<![.\w])new\s+Date\s*(\(\s*\)|(?=[;,)\]}\n]))/g,
    what: 'new Date()',
    instead: 'the time that was handed in',
  },
  {
    pattern: /(?<![.\w])(set|clear)(Timeout|Interval|Immediate)\b/g,
    what: 'a timer',
    instead: '`after` of the environment handed in',
  },
  {
    pattern: /(?<![.\w])Math\s*\.\s*random\b/g,
    what: 'Math.random',
    instead: '`random` of the environment handed in',
  },
  {
    pattern: /(?<![.\w])performance\s*\.\s*\w/g,
    what: 'performance',
    instead: '`now_ms` of the environment handed in',
  },
  { pattern: /(?<![.\w])process\s*[.[]/g, what: 'process', instead: 'a parameter' },
  { pattern: /(?<![.\w])console\s*\.\s*\w/g, what: 'console', instead: '`log` of the environment handed in' },
  {
    pattern: /(?<![.\w])crypto\s*\.\s*(randomUUID|getRandomValues|subtle)\b/g,
    what: 'the random global crypto',
    instead: 'a parameter',
  },
  {
    pattern: /(?<![.\w])(fetch\s*\((?!\s*\w+\??\s*:)|new\s+WebSocket\b)/g,
    what: 'the network',
    instead: 'an interface that is handed in',
  },
  { pattern: /(?<![.\w])globalThis\b/g, what: 'globalThis', instead: 'an interface that is handed in' },
];

/** Returns all violations in one file. `path` is relative to the project, with forward slashes. */
export function checkBoundaries(path: string, source: string): readonly Violation[] {
  if (test_file.test(path)) return [];
  const code = blanked(source);
  const violations: Violation[] = [];
  const report = (at: number, message: string): void => {
    violations.push({ file: path, line: source.slice(0, at).split('\n').length, message });
  };
  if (path.startsWith('src/') && !import_table.some(({ folder }) => path.startsWith(folder)))
    report(0, 'this file is in no layer: expected a folder that docs/architecture.md lists');
  const io = allowsIo(path);
  for (const found of importsOf(source, code)) {
    const wrong = found.specifier.startsWith('.')
      ? projectImport(path, found)
      : io
        ? null
        : outsideImport(found);
    if (wrong !== null) report(found.at, wrong);
  }
  if (!io) {
    for (const { pattern, what, instead } of banned) {
      for (const match of code.matchAll(pattern))
        report(match.index, `${what} is not allowed here: expected ${instead}`);
    }
  }
  return violations.sort((a, b) => a.line - b.line);
}

interface Import {
  readonly specifier: string;
  readonly at: number;
  /** True if only types are imported, so that nothing remains at run time. */
  readonly types: boolean;
  /**
   * The imported names, or null for the whole module (a namespace import, a dynamic import or `export *`).
   */
  readonly names: readonly string[] | null;
}

const static_import = /(?<![.\w])(import|export)\s+(type\s+)?([\w*{}\s,$]*?)\bfrom\s*(["'])/g;
const bare_import = /(?<![.\w])import\s*(["'])/g;
const dynamic_import = /(?<![.\w])(import|require)\s*\(\s*(["'`])?/g;

function importsOf(source: string, code: string): readonly Import[] {
  const found: Import[] = [];
  const specifierAt = (start: number): string =>
    source.slice(start, source.indexOf(source[start - 1]!, start));
  for (const match of code.matchAll(static_import)) {
    const clause = match[3]!;
    const braces = /\{([^}]*)\}/.exec(clause)?.[1] ?? null;
    const listed =
      braces
        ?.split(',')
        .map((name) => name.trim())
        .filter((name) => name !== '') ?? [];
    const outside = clause
      .replace(/\{[^}]*\}/, '')
      .replaceAll(',', '')
      .trim();
    const values = listed.filter((name) => !name.startsWith('type '));
    found.push({
      specifier: specifierAt(match.index + match[0].length),
      at: match.index,
      types: match[2] !== undefined || (outside === '' && listed.length > 0 && values.length === 0),
      names: outside === '' && braces !== null ? values.map((name) => name.split(/\s+as\s+/)[0]!) : null,
    });
  }
  for (const match of code.matchAll(bare_import)) {
    found.push({
      specifier: specifierAt(match.index + match[0].length),
      at: match.index,
      types: false,
      names: null,
    });
  }
  for (const match of code.matchAll(dynamic_import)) {
    if (match[2] === undefined) {
      found.push({ specifier: '(computed)', at: match.index, types: false, names: null });
      continue;
    }
    const end = match.index + match[0].length;
    // `import('x').T` in a type leaves nothing at run time. After `await` or `=`, it is a real import.
    const before = code.slice(0, match.index).trimEnd();
    const types =
      match[1] === 'import' &&
      /[:|&<,]$|\bextends$|\btypeof$/.test(before) &&
      !/\?[^:]*:$/.test(before.split('\n').at(-1)!);
    found.push({ specifier: specifierAt(end), at: match.index, types, names: null });
  }
  return found;
}

function projectImport(path: string, found: Import): string | null {
  const target = resolved(path, found.specifier);
  const rule = import_table.find(({ folder }) => path.startsWith(folder));
  if (rule === undefined || target.startsWith(rule.folder)) return null;
  // Every folder may use src/errors/ and src/text/, but the file reader only where I/O is allowed.
  if (target.startsWith('src/errors/')) return null;
  if (target.startsWith('src/text/') && (allowsIo(path) || !allowsIo(target))) return null;
  if (rule.may.some((allowed) => target.startsWith(allowed.path) && (!allowed.types || found.types)))
    return null;
  const types = rule.may.some((allowed) => target.startsWith(allowed.path) && allowed.types);
  if (types) return `${rule.folder} imports ${target} by value: expected \`import type\``;
  const may = rule.may.map((allowed) => (allowed.types ? `types of ${allowed.path}` : allowed.path));
  return `${rule.folder} must not import ${target}: expected only itself${may.map((one) => ` or ${one}`).join('')}`;
}

function outsideImport(found: Import): string | null {
  const { specifier, types, names } = found;
  if (types) return null;
  if (specifier === '(computed)') return 'an import of a computed name is not allowed here';
  if (io_packages.test(specifier)) return `${specifier} does I/O, which is not allowed here`;
  const bare = bareBuiltin(specifier);
  if (bare === null) return null;
  const pure = Object.hasOwn(pure_modules, bare) ? pure_modules[bare]! : [];
  if (pure === 'all') return null;
  const impure = names === null ? ['*'] : names.filter((name) => !pure.includes(name));
  return impure.length === 0
    ? null
    : `${specifier} (${impure.join(', ')}) is not allowed here: expected an interface that is handed in`;
}

const builtins = new Set([
  'assert',
  'async_hooks',
  'buffer',
  'child_process',
  'cluster',
  'crypto',
  'dgram',
  'dns',
  'events',
  'fs',
  'fs/promises',
  'http',
  'http2',
  'https',
  'inspector',
  'module',
  'net',
  'os',
  'path',
  'perf_hooks',
  'process',
  'readline',
  'repl',
  'stream',
  'timers',
  'timers/promises',
  'tls',
  'tty',
  'url',
  'util',
  'v8',
  'vm',
  'worker_threads',
  'zlib',
]);

function bareBuiltin(specifier: string): string | null {
  if (specifier.startsWith('node:')) return specifier;
  return builtins.has(specifier) ? `node:${specifier}` : null;
}

function resolved(path: string, specifier: string): string {
  const parts = path.split('/').slice(0, -1);
  for (const part of specifier.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '.') parts.push(part);
  }
  return parts.join('/');
}

/**
 * The source with the insides of comments, strings, templates and regular expressions replaced by spaces,
 * every offset and line kept. Code inside a template's `${}` stays visible.
 */
export function blanked(source: string): string {
  const out = source.split('');
  const blank = (from: number, to: number): void => {
    for (let i = from; i < to && i < out.length; i++) if (out[i] !== '\n') out[i] = ' ';
  };
  /** For each open template literal, the brace depth at which its text resumes. */
  const templates: number[] = [];
  let depth = 0;
  let at = 0;
  const template = (): void => {
    const from = at;
    while (at < source.length && source[at] !== '`' && !source.startsWith('${', at))
      at += source[at] === '\\' ? 2 : 1;
    blank(from, at);
    if (source[at] === '`') {
      at += 1;
    } else {
      at += 2;
      templates.push(depth);
      depth += 1;
    }
  };
  while (at < source.length) {
    const char = source[at]!;
    if (source.startsWith('//', at) || source.startsWith('/*', at)) {
      const end = char + source[at + 1] === '//' ? source.indexOf('\n', at) : source.indexOf('*/', at) + 2;
      const to = end < at + 2 ? source.length : end;
      blank(at, to);
      at = to;
    } else if (char === '"' || char === "'") {
      const from = ++at;
      while (at < source.length && source[at] !== char && source[at] !== '\n')
        at += source[at] === '\\' ? 2 : 1;
      blank(from, at);
      at += 1;
    } else if (char === '`') {
      at += 1;
      template();
    } else if (char === '}' && templates.at(-1) === depth - 1) {
      templates.pop();
      depth -= 1;
      at += 1;
      template();
    } else if (char === '/' && startsRegExp(source, at)) {
      const from = ++at;
      let inClass = false;
      while (at < source.length && source[at] !== '\n' && (inClass || source[at] !== '/')) {
        if (source[at] === '\\') at += 1;
        else if (source[at] === '[') inClass = true;
        else if (source[at] === ']') inClass = false;
        at += 1;
      }
      blank(from, at);
      at += 1;
    } else {
      if (char === '{') depth += 1;
      if (char === '}') depth -= 1;
      at += 1;
    }
  }
  return out.join('');
}

/** Returns whether the slash at `at` begins a regular expression. After a value, a slash is a division. */
function startsRegExp(source: string, at: number): boolean {
  const before = source.slice(Math.max(0, at - 40), at).trimEnd();
  return (
    before === '' ||
    /[(,=:[!&|?{};+\-*%~^<>]$/.test(before) ||
    /\b(return|typeof|case|in|of|void|delete|await)$/.test(before)
  );
}
