// Silences: their list, and the dialog that adds one.

import { useState } from "preact/hooks";
import { addSilence, endSilence } from "../actions";
import type { Silence } from "../api";
import { parseTime } from "../format";
import { silencesPath } from "../resources";
import { type Store, useData } from "../store";
import { Act, Pending, Progress } from "./act";
import { Time } from "./marks";
import { type Column, Table } from "./table";

type Matchers = NonNullable<Silence["matchers"]>;

/** Reads one matcher from each line, such as group=edge. It returns none if a line is no matcher. */
export function parseMatchers(text: string): Matchers {
  const lines = text.trim().split(/\s*\n\s*/).map((line) => /^(\w+)\s*(=~|!~|!=|=)\s*("?)(.*)\3$/.exec(line));
  return lines.includes(null) ? [] : (lines.map((m) => ({ name: m?.[1], op: m?.[2], value: m?.[4] })) as Matchers);
}

/** Silences one incident from now on, or else what the visitor's matchers select. */
export function SilenceButton({ store, incident }: { store: Store; incident?: string }) {
  const [form, setForm] = useState({ matchers: incident ? `incident_id=${incident}` : "", start: "", duration: "2h", reason: "" });
  const field = (name: keyof typeof form) => ({
    value: form[name], "data-testid": `silence-${name}`, onInput: (e: { currentTarget: { value: string } }) => setForm({ ...form, [name]: e.currentTarget.value }),
  });
  const [matchers, start] = [parseMatchers(form.matchers), parseTime(form.start)];
  const action = addSilence({ matchers, duration: form.duration, reason: form.reason, ...(start ? { starts_at: new Date(start).toISOString() } : {}) });
  const fields = (
    <div class="form">
      <p>A silence holds back messages to receivers. The history goes on.</p>
      {!incident && <label class="field">Labels to match, one on each line<textarea rows={2} placeholder={"group=edge\nbackend=~billing.*"} {...field("matchers")} /></label>}
      {!incident && <label class="field">Start, if not now<input type="datetime-local" {...field("start")} /></label>}
      <label class="field">Duration, such as 30m or 2h<input {...field("duration")} /></label>
      <label class="field">Reason (required)<input {...field("reason")} /></label>
    </div>
  );
  return (
    <>
      <Act
        store={store} action={action} label={incident ? "Silence" : "Add a silence"} title={incident ? `Silence incident ${incident}` : "Add a silence"}
        effect={fields} incomplete={matchers.length === 0 || form.reason.trim() === ""} testid="silence"
      />
      <Progress store={store} of={action.key} done={() => ""} />
    </>
  );
}

const selection = (s: Silence): string => (s.matchers ?? []).map((m) => m.name + m.op + m.value).join(", ");

export function Silences({ store, now }: { store: Store; now: number }) {
  const got = useData(store, silencesPath);
  const [sort, setSort] = useState("");
  const columns: Column<Silence>[] = [
    { key: "matchers", label: "Matches", wrap: true, sort: selection, cell: (s) => <code>{selection(s)}</code> },
    { key: "status", label: "State", sort: (s) => s.state, cell: (s) => s.state },
    { key: "start", label: "Start", sort: (s) => s.starts_at, cell: (s) => <Time at={parseTime(s.starts_at)} now={now} /> },
    { key: "end", label: "End", sort: (s) => s.ends_at, cell: (s) => <Time at={parseTime(s.ends_at)} now={now} /> },
    { key: "why", label: "Reason", wrap: true, sort: (s) => s.reason, cell: (s) => s.reason },
    { key: "author", label: "Author", sort: (s) => s.author, cell: (s) => s.author },
    { key: "act", label: "Action", sort: (s) => s.state, cell: (s) => s.state !== "expired" && <Act store={store} action={endSilence(s.id)} label="End now" testid="end-silence" /> },
  ];
  return (
    <section aria-labelledby="silences-title" data-testid="silences">
      <header class="bar"><h2 id="silences-title">Silences</h2><SilenceButton store={store} /></header>
      <Pending what="The silences" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table caption="Silences" columns={columns} rows={got.body?.items ?? []} id={(s) => s.id} testid={(s) => `silence-row-${s.id}`} sort={sort} onSort={setSort} empty="Nothing is silenced." />
      </Pending>
    </section>
  );
}
