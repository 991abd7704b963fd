/**
 * Finds the first mistake in YAML user data. The parser is large, so load this file only when it is needed.
 */

import { isScalar, isSeq, LineCounter, parseAllDocuments } from 'yaml';

/**
 * Explanations by the parser's error code. Its own messages are not used, because they may quote the data,
 * which often holds passwords.
 */
const yaml_reasons: Readonly<Record<string, string>> = {
  TAB_AS_INDENT: 'it is indented with a tab',
  BAD_INDENT: 'the indentation is wrong, or a bracket is not closed',
  DUPLICATE_KEY: 'a key is repeated',
  MISSING_CHAR: 'a character such as a quote or a colon is missing',
  BLOCK_AS_IMPLICIT_KEY: 'the indentation is wrong, or a value with a colon needs quotes',
};

export function yamlProblem(text: string, is_cloud_config: boolean): string | null {
  const lineCounter = new LineCounter();
  const lineAt = (offset: number): string => `line ${lineCounter.linePos(offset).line}`;
  const documents = parseAllDocuments(text, { lineCounter, version: '1.1', prettyErrors: false });
  const errors = documents.flatMap((document) => document.errors);
  // A tab also causes errors in the line before it.
  const error = errors.find(({ code }) => code === 'TAB_AS_INDENT') ?? errors[0];
  if (error)
    return `${lineAt(error.pos[0])} is not valid YAML: ${yaml_reasons[error.code] ?? 'its syntax is wrong'}`;
  if (!is_cloud_config) return null;
  const [first, second] = documents;
  if (second)
    return `${lineAt(second.range[0])} begins a second YAML document, so cloud-init will ignore the data`;
  const root = first?.contents;
  if (isSeq(root) || (isScalar(root) && root.value !== null))
    return `${lineAt(root.range[0])} is not of the form "key: value", so cloud-init will ignore the data`;
  return null;
}
