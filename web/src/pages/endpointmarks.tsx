// The endpoints that are marked vital or optional.

import { removeMark } from "../actions";
import type { Mark } from "../api";
import { versionOf } from "../client";
import { Act, Pending, Progress } from "../components/act";
import type { Column } from "../components/column";
import { MarkButtons } from "../components/markbuttons";
import { NamePicker, useScope } from "../components/names";
import { Table } from "../components/table";
import { lookup } from "../lookup";
import { marksPath, scoped } from "../resources";
import { type Store, useData } from "../store";

const REMOVAL = "remove-mark";

const idOf = (m: Mark): string => JSON.stringify([m.group, m.route, m.backend, m.warnings]);
const authorOf = (m: Mark): string => (m.from_flag ? "the manager's settings" : (m.by ?? ""));

function Endpoints({ mark: m }: { mark: Mark }) {
  const more = m.endpoint_count - (m.endpoints?.length ?? 0);
  return (
    <>
      {m.endpoints?.join(", ")}
      {more > 0 && ` and ${more} more`}
      {m.warnings?.map((text) => (
        <div key={text} class="tone-warn" data-testid="mark-warning">
          {text}
        </div>
      ))}
    </>
  );
}

export function MarksPage({ store }: { store: Store }) {
  const got = useData(store, scoped(marksPath, useScope(store)));
  const remove = (m: Mark) => {
    const isGone = lookup(marksPath, (list) => !list.items?.some((other) => idOf(other) === idOf(m)));
    const action = { ...removeMark(m), key: REMOVAL, version: versionOf(m), lookup: isGone };
    return !m.from_flag && <Act store={store} action={action} label="Remove" testid="remove-mark" />;
  };
  const columns: Column<Mark>[] = [
    { key: "route", label: "Route", wrap: true, sort: (m) => m.route, cell: (m) => <code>{m.route}</code> },
    { key: "level", label: "Mark", sort: (m) => m.level, cell: (m) => m.level },
    { key: "backend", label: "Backend", sort: (m) => m.backend ?? "", cell: (m) => m.backend },
    { key: "service", label: "Service", sort: (m) => m.service, cell: (m) => m.service },
    {
      key: "fits",
      label: "Fits",
      wrap: true,
      sort: (m) => m.endpoints?.join(", ") ?? "",
      cell: (m) => <Endpoints mark={m} />,
    },
    { key: "author", label: "Set by", sort: authorOf, cell: authorOf },
    { key: "act", label: "", title: "Action", sort: () => null, cell: remove },
  ];
  return (
    <>
      <header class="bar">
        <h1>Vital and optional endpoints</h1>
        <MarkButtons store={store} />
      </header>
      <NamePicker store={store} />
      <p class="aside">
        Harm to a tenth of a vital endpoint's requests for a minute is critical. Harm to optional endpoints alone is at
        most a warning. The longest match wins.
      </p>
      <Progress store={store} of={REMOVAL} done={() => "The mark is removed."} />
      <Pending what="The marks" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table
          caption="Marks"
          columns={columns}
          rows={got.body?.items ?? []}
          id={idOf}
          testid={(m) => `mark-row-${m.route}`}
          empty="No endpoint is marked."
        />
      </Pending>
    </>
  );
}
