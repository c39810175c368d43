// The form that tries an objective on the last 30 days. Only what has been tried can be saved.

import { useState } from "preact/hooks";
import { may } from "../access";
import { setObjective } from "../actions";
import type { BudgetDay, ObjectiveTrial } from "../api";
import { type Draft, draftOf, settingOf, trialPath } from "../availability";
import { exact, parseTime, plural, seconds, when } from "../format";
import { navigate } from "../navigate";
import { caveatNotes, goodShare, LATENCIES, outageText, unreportedTime } from "../report";
import { objectiveHref, withKeys } from "../routes";
import { type Store, useData, useStore } from "../store";
import { Act, Progress } from "./act";
import { Expenses, Notes, percent } from "./budget";
import { useMembers } from "./names";
import { type Column, Table } from "./table";

const DAYS: Column<BudgetDay>[] = [
  { key: "date", label: "Day", sort: (d) => d.date, cell: (d) => d.date },
  { key: "requests", label: "Requests", num: true, sort: (d) => d.requests, cell: (d) => exact(d.requests) },
  { key: "failed", label: "Failed", num: true, sort: (d) => d.failed, cell: (d) => exact(d.failed) },
  { key: "slow", label: "Slow", num: true, sort: (d) => d.slow, cell: (d) => exact(d.slow) },
  { key: "spent", label: "Of budget", num: true, sort: (d) => d.spent, cell: (d) => percent(d.spent) },
];

function notesOf(trial: ObjectiveTrial, now: number): string[] {
  const notes = caveatNotes(trial.caveats, trial.requests, trial.failed + trial.slow, now);
  notes.push(...(trial.notices ?? []).map((n) => n.text));
  if (trial.replaces) notes.unshift(`Saving it replaces the objective of ${trial.replaces}.`);
  if (trial.outage?.seconds)
    notes.push(
      `It was in outage for ${outageText(trial.outage)}. The budget can lack requests that were abandoned, refused or missing then.`,
    );
  if (trial.unreported_seconds > 0) {
    notes.push(`No gateway reported for ${unreportedTime(trial.unreported_seconds, trial.caveats)}.`);
  }
  if (trial.incomplete_since) {
    notes.push(`The counts from ${when(parseTime(trial.incomplete_since) ?? 0, now)} on have gaps.`);
  }
  if (trial.burning)
    notes.push(
      "Its budget burns fast now, so saving it raises a critical alert, unless an incident has told of that harm.",
    );
  return notes;
}

function Trial({ trial, now }: { trial: ObjectiveTrial; now: number }) {
  const [sort, setSort] = useState("");
  const bad = trial.failed + trial.slow;
  const days = (trial.days ?? []).filter((d) => d.spent > 0);
  return (
    <div data-testid="trial">
      {trial.left === null ? (
        <p>It had no requests in the last 30 days.</p>
      ) : (
        <p>
          The last 30 days would have spent <strong>{percent(1 - trial.left)}</strong> of its budget. Of{" "}
          {plural(trial.requests, "request")}, {goodShare(trial.requests, bad)} were good.
        </p>
      )}
      <Notes texts={notesOf(trial, now)} />
      {days.length > 0 && (
        <div class="expenses">
          <Table
            caption="Days that spent the budget"
            columns={DAYS}
            rows={days}
            brief
            sort={sort}
            onSort={setSort}
            id={(d) => d.date}
            testid={(d) => `day-${d.date}`}
            empty=""
          />
        </div>
      )}
      <Expenses kind="Incident" list={trial.incidents ?? []} path="/incidents/" now={now} />
    </div>
  );
}

/** Returns the names of the services by their groups, without their former names. */
function useGroups(store: Store): Map<string, string | undefined> {
  const present = useMembers(store).filter((m) => m.renamed_to === undefined);
  return new Map(present.map((m) => [m.group, m.display_name]));
}

export function ObjectiveForm({ store, now }: { store: Store; now: number }) {
  const query = useStore(store, (s) => s.route.query);
  const me = useStore(store, (s) => s.me);
  const tried = draftOf(query);
  const [typed, setTyped] = useState(tried);
  const got = useData(store, trialPath(query));
  const groups = useGroups(store);
  const draft = groups.has(typed.of) ? typed : { ...typed, of: [...groups.keys()][0] ?? typed.of };
  const isTried = tried.target !== "" && JSON.stringify(draft) === JSON.stringify(tried);
  const trial = isTried && got.state === "ready" ? got.body : undefined;
  const action = setObjective(settingOf(draft));
  const field = (key: keyof Draft) => ({
    value: draft[key],
    "data-testid": `objective-${key}-field`,
    onInput: (e: { currentTarget: { value: string } }) => setTyped({ ...draft, [key]: e.currentTarget.value }),
  });
  const submit = (e: Event): void => {
    e.preventDefault();
    navigate(store, withKeys(query, draft));
  };
  const keepBoth = (): void => {
    const second = { ...draft, name: "latency" };
    setTyped(second);
    navigate(store, withKeys(query, second));
  };
  return (
    <section class="screen-only" aria-labelledby="set-title">
      <header class="bar">
        <h2 id="set-title">Set an objective</h2>
      </header>
      <form class="fieldrow" onSubmit={submit}>
        <label class="field">
          Service
          <select {...field("of")}>
            {[...groups].map(([group, name]) => (
              <option key={group} value={group}>
                {name}
              </option>
            ))}
          </select>
        </label>
        <label class="field">
          Endpoint, if only one
          <input placeholder="GET /orders/{id}" {...field("name")} />
        </label>
        <label class="field">
          Target in %
          <input type="number" step="any" required {...field("target")} />
        </label>
        <label class="field">
          Latency
          <select {...field("ms")}>
            <option value="">any</option>
            {LATENCIES.map((ms) => (
              <option key={ms} value={ms}>
                {seconds(ms / 1000)}
              </option>
            ))}
          </select>
        </label>
        <label class="field">
          Window in days
          <input type="number" step="any" required {...field("days")} />
        </label>
        <label class="field">
          Planned harm
          <select {...field("planned")}>
            <option value="">counts</option>
            <option value="out">is left out</option>
          </select>
        </label>
        <button type="submit" class="button button-plain" data-testid="try-objective">
          Try on the last 30 days
        </button>
      </form>
      {trial?.replaces && trial.name === "service" && draft.ms && (
        <p class="below">
          <button type="button" class="button button-plain" onClick={keepBoth} data-testid="keep-both">
            Keep that one, and try this as a second objective for the latency
          </button>
        </p>
      )}
      {isTried && got.state === "loading" && <p class="waiting">Reading the last 30 days…</p>}
      {isTried && got.state === "failed" && (
        <p class="problem" role="alert" data-testid="trial-problem">
          It cannot be tried: {got.problem}
        </p>
      )}
      {trial && <Trial trial={trial} now={now} />}
      {trial && (
        <div class="actions">
          <Act
            store={store}
            action={action}
            label="Save the objective"
            primary
            testid="save-objective"
            after={(d) => d.state === "done" && navigate(store, objectiveHref(trial))}
          />
          <p class="aside below">
            {may(me, action.role, "", action.group)
              ? "From then on, a fast burn of its budget is a critical incident."
              : "Saving it needs the role operator."}
          </p>
          <Progress store={store} of={action.key} done={() => ""} />
        </div>
      )}
    </section>
  );
}
