/** The reference of the Terraform provider, from the declarations of its resources. */
import type { Attribute, Attributes } from '../../terraform/model/attributes.ts';
import { resources } from '../../terraform/resources/registry.ts';
import { provider_attributes } from '../../terraform/settings.ts';
import { code, page, prose, table } from './markdown.ts';

function defaultOf({ required, output, chosen, default: fallback }: Attribute): string {
  if (required) return 'required';
  if (output) return 'read-only';
  return chosen ? 'automatic' : code(JSON.stringify(fallback) ?? '');
}

function rowsOf(attributes: Attributes, prefix = ''): string[][] {
  return Object.entries(attributes).flatMap(([name, attribute]) => {
    const { type, about, replaces, fields = {} } = attribute;
    const meaning = `${prose(about)}${replaces ? ' **A change replaces the resource.**' : ''}`;
    return [[code(prefix + name), type, defaultOf(attribute), meaning], ...rowsOf(fields, `${name}.`)];
  });
}

const tableOf = (attributes: Attributes): string =>
  table(['Attribute', 'Type', 'Default', 'Meaning'], rowsOf(attributes));

export function terraformPage(): string {
  return page('Terraform provider', [
    '[Terraform and OpenTofu](../guide/terraform.md) explains how to use the provider. If you leave out an *automatic* attribute, ' +
      'the cluster chooses its value for a new object, and an existing object keeps its value. ' +
      'Each resource has a data source of the same type, which takes `name` and returns what the cluster reports.',
    '## The provider block',
    tableOf(provider_attributes),
    ...resources.flatMap(({ type, about, attributes, status }) => [
      `## ${type}`,
      prose(about),
      tableOf(attributes),
      ...(status ? ['Only the data source has:', tableOf(status)] : []),
    ]),
  ]);
}
