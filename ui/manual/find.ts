/** Finds the sections of the manual that match a query, and returns an excerpt of each. */
import MiniSearch from 'minisearch';

export interface Section {
  readonly url: string;
  readonly page: string;
  readonly heading: string;
  /** The section's text, with one line for each paragraph, table row and line of code. */
  readonly text: string;
}

export interface Hit extends Section {
  /** The excerpt, split into pieces. Those at odd indexes are the matches. */
  readonly excerpt: readonly string[];
}

export interface Found {
  readonly hits: readonly Hit[];
  /**
   * True if no section has all of the words. That is usual for a pasted error, which contains names and
   * numbers.
   */
  readonly is_partial: boolean;
}

export type Find = (query: string) => Found;

const max_hits = 30;
const excerpt_chars = 240;
const lead_chars = 60;

const wordsOf = (text: string): string[] => text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];

/**
 * Counts the sequences of three words that a text shares with the query. They find a message even if it has
 * other names in it.
 */
function sharedRuns(text: string, phrase: string): number {
  const words = phrase.split(' ');
  return words.slice(2).filter((_, at) => text.includes(words.slice(at, at + 3).join(' '))).length;
}

/**
 * Returns a factor for a section's score. The index knows only single words, so this ranks the match of a
 * whole command, flag or message first.
 */
function weightOf({ url, heading, text }: Section, phrase: string): number {
  const title = heading.toLowerCase();
  const is_background = /\/(internals\/|changelog|architecture|contributing)/.test(url);
  const weight = is_background ? 0.4 : 1;
  if (title === phrase || title === `skein ${phrase}`) return weight * 1000;
  const whole = `${title}\n${text.toLowerCase()}`;
  return weight * (whole.includes(phrase) ? 20 : 1) * (1 + sharedRuns(whole, phrase));
}

/** @param terms the words that have matched, which have only letters and digits */
function excerptOf(text: string, phrase: string, terms: readonly string[]): readonly string[] {
  const matches = new RegExp(`(?<![\\p{L}\\p{N}])(${terms.join('|')})(?![\\p{L}\\p{N}])`, 'giu');
  const worth = (line: string): number =>
    line.toLowerCase().includes(phrase)
      ? Infinity
      : new Set(line.toLowerCase().match(matches)).size + sharedRuns(line.toLowerCase(), phrase);
  const line = text.split('\n').reduce((best, each) => (worth(each) > worth(best) ? each : best));
  const exact = line.toLowerCase().indexOf(phrase);
  const first = exact >= 0 ? exact : line.search(matches);
  const start = line.length > excerpt_chars ? line.lastIndexOf(' ', first - lead_chars) + 1 : 0;
  const end = start + excerpt_chars;
  return `${start > 0 ? '…' : ''}${line.slice(start, end)}${end < line.length ? '…' : ''}`.split(matches);
}

/**
 * Builds the search index in the browser, because the excerpts need the whole text anyway. It works in
 * chunks, so that typing stays responsive.
 */
export async function createFind(sections: readonly Section[]): Promise<Find> {
  const index = new MiniSearch({
    fields: ['page', 'heading', 'text'],
    tokenize: wordsOf,
    searchOptions: {
      boost: { heading: 3 },
      prefix: (word, at, all) => at === all.length - 1 && word.length > 1,
    },
  });
  await index.addAllAsync(
    sections.map((section, id) => ({ ...section, id })),
    { chunkSize: 100 },
  );
  return (query) => {
    const phrase = query.trim().toLowerCase().replace(/\s+/g, ' ');
    const complete = index.search(phrase, { combineWith: 'AND' });
    const is_partial = complete.length === 0;
    const results = is_partial ? index.search(phrase, { fuzzy: (word) => word.length > 4 && 0.2 }) : complete;
    const hits = results
      .map(({ id, score, terms }) => ({
        section: sections[id]!,
        terms,
        score: score * weightOf(sections[id]!, phrase),
      }))
      .sort((a, b) => b.score - a.score)
      .slice(0, max_hits)
      .map(({ section, terms }) => ({ ...section, excerpt: excerptOf(section.text, phrase, terms) }));
    return { hits, is_partial };
  };
}
