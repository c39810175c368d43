// The form that tries an objective on the last 30 days. Only what has been tried can be saved.

import { useEffect, useState } from "preact/hooks";
import { may } from "../access";
import { type Action, setObjective } from "../actions";
import type { BudgetDay, Objective, ObjectiveTrial } from "../api";
import { type Draft, draftOf, draftOfObjective, settingOf, trialPath } from "../availability";
import { versionOf } from "../client";
import { duration, number } from "../form/checks";
import { Input, Select } from "../form/fields";
import { Button, Form } from "../form/form";
import { isSame } from "../form/merge";
import { type FormState, useForm } from "../form/state";
import { parseTime, plural, seconds, when } from "../format";
import { objectiveHref } from "../links";
import { lookup } from "../lookup";
import { navigate } from "../navigate";
import { caveatNotes, goodShare, LATENCIES, outageText, unreportedTime } from "../report";
import { allObjectivesPath } from "../resources";
import { withKeys } from "../routes";
import { type Doing, type Store, useData, useStore } from "../store";
import { Act, Progress } from "./act";
import { countColumn, Expenses, Notes, percent, spentColumn } from "./budget";
import type { Column } from "./column";
import { useChosenGroups, useMembers } from "./names";
import { Table } from "./table";

const DAYS: Column<BudgetDay>[] = [
  { key: "date", label: "Day", sort: (d) => d.date, cell: (d) => d.date },
  countColumn("requests", "Requests", (d) => d.requests),
  countColumn("failed", "Failed", (d) => d.failed),
  countColumn("slow", "Slow", (d) => d.slow),
  spentColumn(),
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

const HOUR = 3600;
const LONGEST_WINDOW = 90 * 24 * HOUR;
const checkWindow = duration((s) => s > 0 && s % HOUR === 0 && s <= LONGEST_WINDOW, "whole hours from 1h to 90d");
const checkTarget = number((n) => n >= 50 && n < 100, "a percentage from 50 to below 100");
const LATENCY_OPTIONS = { "": "any", ...Object.fromEntries(LATENCIES.map((ms) => [ms, seconds(ms / 1000)])) };

const MOVE = "move-objective";

const isSameObjective = (a: Draft, b: Draft): boolean => a.of === b.of && a.name === b.name;

/** The query has the values that were tried. With a version, it is the change of a stored objective. */
export function ObjectiveForm({ store, now }: { store: Store; now: number }) {
  const query = useStore(store, (s) => s.route.query);
  const got = useData(store, trialPath(query));
  const all = useData(store, allObjectivesPath).body?.items;
  const services = useMembers(store).filter((m) => m.renamed_to === undefined);
  const tried = draftOf(query);
  const [opened] = useState({ values: tried, version: query.get("version") ?? undefined });
  const isChange = opened.version !== undefined;
  const changed = all?.find((o) => isSameObjective(draftOfObjective(o), opened.values));
  // A blank form follows the service that the view has chosen. The unnamed group is the first service.
  const isChosen = useChosenGroups(store);
  const [chosen] = services.flatMap((m) => (isChosen([m.group]) ? [m.group] : [])).toSorted();
  const isBlank = opened.values.of === "" && opened.values.target === "";
  const fresh = isBlank && chosen ? { ...opened, values: { ...opened.values, of: chosen } } : opened;
  const latest =
    isChange && all
      ? { values: changed ? draftOfObjective(changed) : opened.values, version: versionOf(changed) }
      : fresh;
  const form = useForm(store, "objective", latest, { opened });
  const isKnown = services.some((m) => m.group === form.value.of);
  const draft = isKnown ? form.value : { ...form.value, of: services[0]?.group ?? form.value.of };
  const isOfChanged = isChange && isSameObjective(draft, opened.values);
  const isTried = tried.target !== "" && isSame(draft, tried);
  const trial = isTried && got.state === "ready" ? got.body : undefined;
  const queryOf = (d: Draft): string =>
    withKeys(query, { ...d, version: isSameObjective(d, opened.values) ? (form.seen.version ?? "") : "" });
  const tryOut = (d: Draft): void => {
    form.update(() => d);
    navigate(store, queryOf(d));
  };
  // After a conflict, the fields have the other person's changes too, and those are yet to be tried.
  useEffect(
    () => void (form.seen.version !== opened.version && navigate(store, queryOf(draft), true)),
    [form.seen.version],
  );
  const { field } = form;
  return (
    <section class="screen-only" aria-labelledby="set-title">
      <header class="bar">
        <h2 id="set-title">Set an objective</h2>
      </header>
      <Form
        form={form}
        title="The terms of the objective"
        isUntitled
        class=""
        isOpened={isChange}
        submit={{ label: "Try on the last 30 days", testid: "try-objective" }}
        action={() => tryOut(draft)}
      >
        <div class="beside">
          <Select
            of={{ ...field("of"), value: draft.of }}
            label="Service"
            options={Object.fromEntries(services.map((m) => [m.group, m.display_name]))}
          />
          <Input
            of={field("name")}
            label="Endpoint, such as GET /orders/{id}"
            ifEmpty="the whole service"
            testid="objective-endpoint"
            note={draft.name === "latency" && "This is the name of the whole service's second objective."}
          />
          <Input of={field("target")} label="Target in %" example="99.9" check={checkTarget} />
          <Select of={field("ms")} label="Latency" options={LATENCY_OPTIONS} />
          <Input of={field("window")} label="Window" example="30d" check={checkWindow} />
          <Select of={field("planned")} label="Planned harm" options={{ "": "counts", out: "is left out" }} />
        </div>
        {isChange && !isOfChanged && (
          <p class="aside">This is another objective. The one that you have opened stays.</p>
        )}
      </Form>
      {isTried && got.state === "loading" && <p class="waiting">Reading the last 30 days…</p>}
      {isTried && got.state === "failed" && (
        <p class="problem" role="alert" data-testid="trial-problem">
          It cannot be tried: {got.problem}
        </p>
      )}
      {trial && <Trial trial={trial} now={now} />}
      {trial && (
        <Save
          key={trialPath(query)}
          {...{ store, trial, draft, all, tryOut }}
          change={isOfChanged ? form : undefined}
        />
      )}
    </section>
  );
}

/** Returns the call that sets an objective. id is what the manager calls it. */
function saving(draft: Draft, id: Pick<Objective, "group" | "name">): Action {
  const terms = (d: Draft) => settingOf({ ...d, of: "", name: "" });
  const isStored = (o: Objective): boolean =>
    o.group === id.group && o.name === id.name && isSame(terms(draftOfObjective(o)), terms(draft));
  return { ...setObjective(settingOf(draft)), lookup: lookup(allObjectivesPath, (list) => list.items?.some(isStored)) };
}

interface SaveProps {
  store: Store;
  trial: ObjectiveTrial;
  draft: Draft;
  all: Objective[] | null | undefined;
  /** The form, if it changes a stored objective and so has the version. Otherwise the trial has it. */
  change: FormState<Draft> | undefined;
  tryOut: (draft: Draft) => void;
}

function Save({ store, trial, draft, all, change, tryOut }: SaveProps) {
  const me = useStore(store, (s) => s.me);
  const own = useForm(store, "trial", { values: {}, version: versionOf(trial) });
  const form = change ?? own;
  const action = saving(draft, trial);
  const show = (d: Doing): void => void (d.state === "done" && navigate(store, objectiveHref(trial)));
  const save = (): void => void form.save(action).then(show);
  const maySave = may(me, action.role, "", action.group);

  // A service can have a second objective, which is named "latency" whichever of the two came first.
  const named = (name: string) => all?.find((o) => o.group === trial.group && o.name === name);
  const replaced = trial.replaces && trial.name === "service" ? named("service") : undefined;
  const canMoveOld =
    replaced?.latency_seconds && !draft.ms && !named("latency") && replaced.version === form.seen.version;
  const move =
    canMoveOld && saving({ ...draftOfObjective(replaced), name: "latency" }, { ...replaced, name: "latency" });
  const keepBoth = (
    <>
      {replaced && draft.ms && (
        <Button
          label="Keep that one, and try this as a second objective for the latency"
          onClick={() => tryOut({ ...draft, name: "latency" })}
          testid="keep-both"
        />
      )}
      {move && (
        <Act
          store={store}
          action={{ ...move, key: MOVE, version: versionOf(undefined) }}
          label="Keep that one as a second objective for the latency, and save this"
          after={(d) => d.state === "done" && save()}
          testid="keep-both"
        />
      )}
    </>
  );
  const submit = { label: "Save the objective", testid: "save-objective", isDisabled: form.doing?.state === "running" };
  if (!maySave)
    return (
      <div class="actions">
        {keepBoth}
        <p class="aside below">Saving it needs the role operator.</p>
      </div>
    );
  return (
    <Form
      form={own}
      title="Save the objective"
      isUntitled
      class="actions"
      submit={submit}
      action={save}
      buttons={keepBoth}
    >
      <p class="aside">Once it is saved, a fast burn of its budget is a critical incident.</p>
      <Progress store={store} of={MOVE} done={() => ""} />
    </Form>
  );
}
