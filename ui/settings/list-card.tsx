import type { ComponentChildren } from 'preact';
import { get } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Card } from '../components/page.tsx';
import { Loaded } from '../components/states.tsx';
import { type Column, Table } from '../components/table.tsx';
import './settings.css';

interface Props<Row> {
  readonly title: string;
  readonly url: string;
  /** The columns after the name. */
  readonly columns: readonly Column<Row>[];
  readonly add: { readonly label: string; readonly dialog: ComponentChildren };
  readonly empty: ComponentChildren;
  readonly includes?: (row: Row) => boolean;
  rowActions(row: Row): ComponentChildren;
}

/** A table of named objects. Their changes cause no events, so it polls. */
export function ListCard<Row extends { readonly name: string }>({
  title,
  url,
  columns,
  add,
  empty,
  rowActions,
  includes = () => true,
}: Props<Row>) {
  const resource = useResource(url, () => get<Row[]>(url), { every_ms: 10_000 });
  const all: readonly Column<Row>[] = [
    { title: 'Name', cell: ({ name }) => <strong>{name}</strong>, sort: ({ name }) => name },
    ...columns,
    {
      title: 'Actions',
      numeric: true,
      cell: (row) => <span class="list-actions">{rowActions(row)}</span>,
    },
  ];
  const button = (
    <Button kind="primary" icon="plus" onClick={() => openDialog(add.dialog)}>
      {add.label}
    </Button>
  );
  return (
    <Card title={title} actions={button} flush>
      <Loaded resource={resource}>
        {(rows) => (
          <Table
            label={title}
            rows={rows.filter(includes)}
            columns={all}
            rowKey={({ name }) => name}
            initial_sort="Name"
            empty={empty}
          />
        )}
      </Loaded>
    </Card>
  );
}
