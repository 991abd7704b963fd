/**
 * `npm run docs`: writes the generated pages and blocks of the manual. With `--check`, it only names those
 * that are outdated.
 */

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { type ReasonRow, reasons } from '../../src/errors/reasons.ts';
import { resources as routes } from '../../src/node/services/rapi/resources.ts';
import { commandsPage } from './commands.ts';
import { code, page, prose, table, withBlock } from './markdown.ts';
import { metricsPage } from './metrics.ts';
import { clusterParametersPage, hypervisorParametersPage } from './parameters.ts';
import { portsTable } from './ports.ts';
import { catalogueSource, problemsTable } from './problems.ts';
import { queryFieldsPage } from './query-fields.ts';
import { sourceTree } from './source-tree.ts';
import { terraformPage } from './terraform.ts';

function apiRoutesPage(): string {
  return page('API routes', [
    '[Remote API](remote-api.md) explains authentication. Each node serves the schemas of bodies and answers at `/skein/v1/openapi.json`. ' +
      'A route with the access `any` needs no password, unless the node requires authentication.',
    table(
      ['Route', 'Access', 'Purpose', 'Query parameters'],
      routes.map(({ method, path, access, about, query }) => [
        code(`${method} ${path.replaceAll('#', '')}`),
        access,
        prose(about),
        query.map(code).join(', '),
      ]),
    ),
  ]);
}

function errorReasonsPage(): string {
  return page('Error reasons', [
    'An error has a stable `reason` and typed `fields`, so a program never needs to match its message. ' +
      'Any field can be missing, and later releases add reasons. Treat an unknown reason like `other`.',
    table(
      ['Where', 'What has the reason and the fields'],
      [
        ['A failed job with `--json`', '`error` of the opcode that failed, from feature level 6'],
        [
          '`skein job list -o operror`, and queries',
          'One item for each opcode, which is null unless that opcode failed',
        ],
        [
          'Any other failed command with `--json`',
          '`error` of the JSON object on the last line of standard error',
        ],
        [
          'The routes below `/skein/`',
          'The body of the error. The routes below `/2/` keep the body that Ganeti has, except for the web interface.',
        ],
      ],
    ),
    'The members of a project get only those fields whose values their message shows too.',
    table(
      ['Reason', 'Fields', 'Meaning'],
      Object.entries<ReasonRow>(reasons).map(([reason, { meaning, fields = {} }]) => [
        code(reason),
        Object.keys(fields).map(code).join(', '),
        meaning,
      ]),
    ),
  ]);
}

const pages: Readonly<Record<string, string>> = {
  'api-routes': apiRoutesPage(),
  'cluster-parameters': clusterParametersPage(),
  'error-reasons': errorReasonsPage(),
  'hypervisor-parameters': hypervisorParametersPage(),
  commands: await commandsPage(),
  metrics: metricsPage(),
  'query-fields': queryFieldsPage(),
  'terraform-provider': terraformPage(),
};

const blocks: Readonly<Record<string, string>> = {
  'docs/architecture.md': sourceTree(),
  'docs/reference/ports-and-files.md': portsTable(),
};

const fileOf = (path: string): URL => new URL(`../../${path}`, import.meta.url);

function update(path: string, text: string): void {
  const file = fileOf(path);
  if (existsSync(file) && readFileSync(file, 'utf8') === text) return;
  if (process.argv.includes('--check')) {
    console.error(`${path} is outdated. Run \`npm run docs\`.`);
    process.exitCode = 1;
  } else writeFileSync(file, text);
}

for (const [name, text] of Object.entries(pages)) update(`docs/reference/${name}.md`, text);
for (const [path, block] of Object.entries(blocks))
  update(path, withBlock(readFileSync(fileOf(path), 'utf8'), block));

// The catalogue is loaded only now, so that the table includes an entry that has just been added to the list.
update('src/node/services/problems/catalogue.ts', catalogueSource());
const { kinds } = await import('../../src/node/services/problems/find-problems.ts');
const alerts_page = 'docs/reference/alerts.md';
update(alerts_page, withBlock(readFileSync(fileOf(alerts_page), 'utf8'), problemsTable(kinds)));
