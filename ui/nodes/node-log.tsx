/** The end of an agent's log, newest line first. */
import { useSignal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { formatLogLine, parseLogLine } from '../../src/text/log-line.ts';
import { get, path } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Badge } from '../components/badge.tsx';
import { CopyButton } from '../components/button.tsx';
import { CheckField } from '../components/fields.tsx';
import { Card } from '../components/page.tsx';
import { matchesSearch, SearchBox } from '../components/search-box.tsx';
import { Empty, Loaded } from '../components/states.tsx';
import { dateTime } from '../format.ts';
import './nodes.css';

interface Entry {
  readonly line: string;
  readonly time: string;
  readonly level: string;
  readonly text: string;
}

const max_lines = 1_000;

function entryOf(line: string): Entry {
  const { time = '', level = '', text = line } = parseLogLine(line) ?? {};
  return { line, level, text, time: dateTime(Date.parse(time) / 1000 || null) };
}

/** Returns a function that fetches only the lines that are new since its last call. */
function logReader(node: string): () => Promise<readonly Entry[]> {
  let entries: readonly Entry[] = [];
  let position = `lines=${max_lines}`;
  return async () => {
    const { lines, cursor } = await get<{ lines: string[]; cursor: string }>(
      `${path`/skein/v1/nodes/${node}/log`}?${position}`,
    );
    position = `cursor=${cursor}`;
    entries = [...entries, ...lines.map(entryOf)].slice(-max_lines);
    return entries;
  };
}

function Lines({ entries }: { readonly entries: readonly Entry[] }) {
  if (entries.length === 0) return <Empty title="No line matches" />;
  return (
    <div class="log agent-log">
      {entries.toReversed().map((entry) => (
        <div key={entry}>
          <time>{entry.time}</time>
          <span>
            {entry.level === 'warn' && <Badge tone="warn">Warning</Badge>}
            {entry.level === 'error' && <Badge tone="bad">Error</Badge>}
            {entry.text}
          </span>
        </div>
      ))}
    </div>
  );
}

export function NodeLog({ name }: { readonly name: string }) {
  const [search, follow, only_problems] = [useSignal(''), useSignal(true), useSignal(false)];
  const read = useMemo(() => logReader(name), [name]);
  const log = useResource(`log of ${name}`, read, follow.value ? { every_ms: 2_000 } : {});
  const shown = (log.data ?? [])
    .filter(({ level }) => !only_problems.value || level === 'warn' || level === 'error')
    .filter(({ text }) => matchesSearch(search.value, [text]));
  const controls = (
    <>
      <SearchBox label="Search the log" value={search} />
      <CheckField label="Only warnings and errors" value={only_problems} />
      <CheckField label="Follow" value={follow} />
      <CopyButton label="Copy these lines" text={shown.map(({ line }) => formatLogLine(line)).join('\n')} />
    </>
  );
  return (
    <Card title="Agent log" actions={controls}>
      <p class="muted">The newest line comes first. The search covers the last 1,000 lines.</p>
      <Loaded resource={log}>{() => <Lines entries={shown} />}</Loaded>
    </Card>
  );
}
