// The list of silences.

import { useState } from "preact/hooks";
import { may } from "../access";
import { endSilence } from "../actions";
import type { Silence, SilenceRepeat } from "../api";
import { Button, useDialog } from "../form/form";
import { parseTime } from "../format";
import { lookup } from "../lookup";
import { scoped, silencesPath } from "../resources";
import { type Store, useData } from "../store";
import { Act, Pending, Progress } from "./act";
import type { Column } from "./column";
import { Time } from "./marks";
import { useScope } from "./names";
import { SilenceButton, SilenceDialog } from "./silencebutton";
import { Table } from "./table";

const WEEK = 7;

const selection = (s: Silence): string => (s.matchers ?? []).map((m) => m.name + m.op + (m.value || '""')).join(", ");

function repetition({ weekdays, from, until, time_zone }: SilenceRepeat): string {
  const days = weekdays?.length === WEEK ? "day" : weekdays?.join(", ");
  return `every ${days} from ${from} to ${until} (${time_zone})`;
}

function Selection({ silence: s, now }: { silence: Silence; now: number }) {
  return (
    <>
      <code>{selection(s)}</code>
      {s.repeat && (
        <div class="aside">
          {repetition(s.repeat)}, until <Time at={parseTime(s.ends_at)} now={now} />
        </div>
      )}
      {s.warnings?.map((text) => (
        <div key={text} class="tone-warn" data-testid="silence-warning">
          {text}
        </div>
      ))}
    </>
  );
}

function Author({ silence: s, now }: { silence: Silence; now: number }) {
  return (
    <>
      {s.author}
      {s.edited_by && (
        <div class="aside">
          edited by <bdi>{s.edited_by}</bdi>, <Time at={parseTime(s.edited_at)} now={now} />
        </div>
      )}
    </>
  );
}

const hasEnded = ({ id }: Silence) =>
  lookup(silencesPath, (list) => list.items?.some((s) => s.id === id && s.state === "expired"));

/** A silence that repeats shows its present window, or else the next. */
const startOf = (s: Silence): string => s.window?.from ?? s.starts_at;
const endOf = (s: Silence): string => s.window?.until ?? s.ends_at;

const plannedOf = (s: Silence): string => (s.planned ? "yes" : "no");

export function Silences({ store, now }: { store: Store; now: number }) {
  const got = useData(store, scoped(silencesPath, useScope(store)));
  // The dialog stands outside the table, so that it outlasts the buttons of a silence that ends.
  const dialog = useDialog();
  const [opened, setOpened] = useState<Silence>();
  const latest = got.body?.items?.find((s) => s.id === opened?.id);
  const edit = (s: Silence): void => {
    setOpened(s);
    dialog.open();
  };
  const end = (s: Silence) =>
    s.state !== "expired" &&
    may(store.state.me, endSilence(s.id).role) && (
      <div class="row">
        <Button label="Edit" onClick={() => edit(s)} testid="edit-silence" />
        <Act
          store={store}
          action={{ ...endSilence(s.id), lookup: hasEnded(s) }}
          label="End now"
          effect={s.repeat && `It repeats ${repetition(s.repeat)}. All its later windows end too.`}
          testid="end-silence"
        />
      </div>
    );
  const columns: Column<Silence>[] = [
    {
      key: "matchers",
      label: "Matches",
      wrap: true,
      sort: selection,
      cell: (s) => <Selection silence={s} now={now} />,
    },
    { key: "status", label: "State", sort: (s) => s.state, cell: (s) => s.state },
    { key: "start", label: "Start", sort: startOf, cell: (s) => <Time at={parseTime(startOf(s))} now={now} /> },
    { key: "end", label: "End", sort: endOf, cell: (s) => <Time at={parseTime(endOf(s))} now={now} /> },
    { key: "planned", label: "Planned work", sort: plannedOf, cell: plannedOf },
    { key: "why", label: "Reason", wrap: true, sort: (s) => s.reason, cell: (s) => s.reason },
    { key: "author", label: "Author", sort: (s) => s.author, cell: (s) => <Author silence={s} now={now} /> },
    { key: "act", label: "", title: "Action", sort: () => null, cell: end },
  ];
  return (
    <section aria-labelledby="silences-title" data-testid="silences">
      <header class="bar">
        <h2 id="silences-title">Silences</h2>
        <SilenceButton store={store} />
      </header>
      {opened && dialog.key > 0 && (
        <SilenceDialog
          key={dialog.key}
          store={store}
          edited={{ opened, latest: latest ?? opened }}
          progress="edit-silence"
          onClose={dialog.close}
        />
      )}
      <Progress store={store} of={endSilence("").key} done={() => ""} />
      <Pending what="The silences" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table
          caption="Silences"
          columns={columns}
          rows={got.body?.items ?? []}
          id={(s) => s.id}
          testid={(s) => `silence-row-${s.id}`}
          empty="Nothing is silenced."
        />
      </Pending>
    </section>
  );
}
