// The form that starts a rollout, with all that its reader consents to.

import { useState } from "preact/hooks";
import { startRollout } from "../actions";
import type { Diff, Group, Revision, Rollout, RolloutPlan } from "../api";
import { Input, Radios } from "../form/fields";
import { Form } from "../form/form";
import { useForm } from "../form/state";
import { exact, plural, rate } from "../format";
import { navigate } from "../navigate";
import { groupPath, loaded, structuralDiffPath } from "../resources";
import { DEFAULT_STEPS, isPlainWayBack, reach, reaching, revisionName, stepSize } from "../rollouts";
import { diffHref, groupHref, rolloutHref } from "../routes";
import { type Store, useStore } from "../store";
import { Act, Progress } from "./act";
import { Impacts } from "./impacts";
import { useOnce, WorkAtStake } from "./rollbackeffects";
import { type Previewing, RolloutPreview } from "./rolloutpreview";
import { draftOfStep, StepFields, stepOf } from "./rolloutsteps";

interface Props {
  store: Store;
  revision: Revision;
  group: Group;
  /** Counts the gateways that are alive. */
  size: number;
  running: Rollout | undefined;
  /** The newest rollout to the group's target. */
  last: Rollout | undefined;
}

/** Chooses how a revision is brought to the group, and starts it. */
export function RolloutForm({ store, revision, group: g, size, running, last }: Props) {
  const { name: group, desired, rollback_to: back, require_preview: required } = g;
  const traffic = rate(g.activity?.requests_per_second);
  // The form replaces the revision that it was opened against, until its reader has seen that there is another.
  const target = g.target ?? undefined;
  const [seen, setSeen] = useState(target);
  const isOutdated = target !== seen && target !== revision.number;
  const plan = useOnce<RolloutPlan>(`${groupPath(group)}/revisions/${revision.number}/rollout`, `${seen} ${g.current}`);
  const atStake = typeof plan === "object" && <WorkAtStake plan={plan} />;
  const goesBack = typeof plan === "object" && Boolean(plan.undoes?.length);
  const form = useForm(store, "rollout", {
    values: {
      strategy: "steps" as "steps" | "all",
      steps: reaching(DEFAULT_STEPS, size).map(draftOfStep),
      expected: "",
    },
  });
  const { strategy, expected } = form.value;
  const steps = form.value.steps.map(stepOf);
  const diff = useStore(store, (s) =>
    revision.number !== desired ? loaded(s.data, structuralDiffPath(group, desired, revision.number)) : undefined,
  );
  const expect = expected.split(/[\s,]+/).filter(Boolean);
  const skipsPreview = isPlainWayBack(revision.number, back, running, diff?.body);
  const previews = desired > 0 && revision.number !== desired && !skipsPreview;
  const [previewing, setPreviewing] = useState<Previewing>("running");
  // The dialog shows all that the reader consents to.
  const consent =
    required && desired > 0
      ? skipsPreview || previewing === "shown"
      : diff?.body?.impacts?.some((i) => i.needs_consent);
  const action = startRollout(
    group,
    {
      revision: revision.number,
      strategy,
      ...(strategy === "steps" && { steps: [...steps] }),
      ...(expect.length > 0 && { expect }),
      ...(consent && { consent }),
    },
    seen,
  );
  return (
    <Form form={form} title={`Roll out revision ${revision.number}`} isUntitled isOpened>
      <header class="bar">
        <h2>
          Roll out revision {revision.number}
          {revision.message ? `: ${revision.message}` : ""}
        </h2>
        <a class="close" href={groupHref(group)}>
          Close
        </a>
      </header>
      {isOutdated && (
        <p class="problem" role="alert" data-testid="rollout-outdated">
          {last?.author ? `${last.author} has rolled out` : "The group has moved to"} {revisionName(target ?? 0)} since
          you opened this form.{" "}
          <button type="button" class="button" onClick={() => setSeen(target)} data-testid="compare-again">
            Compare with it
          </button>
        </p>
      )}
      {desired === 0 && diff?.body?.note && (
        <p class="aside" data-testid="own-files">
          Note: {diff.body.note}.
        </p>
      )}
      {diff && desired > 0 && (
        <DiffSummary
          group={group}
          diff={diff.body}
          problem={diff.state === "failed" ? diff.problem : ""}
          from={desired}
          to={revision.number}
        />
      )}
      {diff?.body && <Impacts of={diff.body} />}
      {atStake}
      <Radios
        of={form.field("strategy")}
        label="Strategy"
        options={{ steps: "In steps, with gates", all: `To all ${plural(size, "gateway")} at once` }}
        testid="strategy"
      />
      {strategy === "steps" ? (
        <>
          <p class="aside">
            After each step, a gate compares the telemetry of the updated gateways with that of the others. If the gate
            fails, all updated gateways roll back. If there are too few requests, the rollout waits.
          </p>
          <StepFields of={form.field("steps")} nodes={size} />
        </>
      ) : (
        <p class="note">
          All gateways are updated at once, without a gate. The revision is rolled back only if it crashes workers or
          most requests fail. Gateways refuse a revision that they cannot build.
        </p>
      )}
      <Input
        of={form.field("expected")}
        label="Expected effects, which do not fail the rollout"
        ifEmpty="none"
        testid="expect"
      />
      <p class="aside">
        List reasons such as rate_limit, or authentication, empty, redirects, slow, failed_calls or anything. A failed
        rollout names the value that would have accepted it.
      </p>
      <div class="actions">
        <div class="row">
          <Act
            store={store}
            form={form}
            action={action}
            pinned
            primary
            danger={goesBack}
            disabled={
              size === 0 ||
              isOutdated ||
              plan === undefined ||
              (revision.number !== desired && diff !== undefined && diff.body === undefined && diff.state !== "failed")
            }
            testid="start-rollout"
            incomplete={previews && previewing === "running"}
            label={
              strategy === "steps"
                ? `Start with ${steps[0] ? stepSize(steps[0]) : ""}`
                : `Roll out to ${plural(size, "gateway")}`
            }
            title={
              goesBack
                ? `Go back over somebody else's change in ${group}?`
                : `Roll out revision ${revision.number} to ${group}?`
            }
            effect={
              <>
                <p>
                  {strategy === "steps" ? (
                    <>
                      <strong>{steps[0] ? plural(reach(steps[0], size), "gateway") : ""}</strong> of {exact(size)}{" "}
                      {reach(steps[0] ?? { bake: 0 }, size) === 1 ? "gets" : "get"} revision {revision.number} first
                    </>
                  ) : (
                    <>
                      <strong>{plural(size, "gateway")}</strong> {size === 1 ? "gets" : "get"} revision{" "}
                      {revision.number} now
                    </>
                  )}
                  , in place of {revisionName(desired)}. The group serves <strong>{traffic}</strong>.
                </p>
                {diff?.body?.removes_traffic && <p class="tone-bad">{removed(diff.body)}</p>}
                {diff?.body && <Impacts of={diff.body} />}
                {atStake}
                {plan === "failed" && <p class="tone-warn">Whose changes this takes back could not be read.</p>}
                {previews && <RolloutPreview revision={revision} tell={setPreviewing} />}
                {expect.length > 0 && <p>Expected effects: {expect.join(", ")}.</p>}
                {running && <p class="tone-warn">This replaces the running rollout of revision {running.to}.</p>}
              </>
            }
            after={(d) => d.state === "done" && navigate(store, rolloutHref((d.body as Rollout).id))}
          />
          {size === 0 && <span class="aside">No gateway of {group} is alive.</span>}
        </div>
        <Progress store={store} of={action.key} />
      </div>
    </Form>
  );
}

/** Names the endpoints with traffic that a revision takes away. */
function removed(d: Diff): string {
  const gone = (d.endpoints ?? []).filter((e) => e.change === "removed" && (e.traffic?.requests ?? 0) > 0);
  const all = gone.reduce((n, e) => n + (e.traffic?.requests ?? 0), 0);
  const first = gone[0];
  return `${plural(gone.length, "endpoint")} with traffic will be removed${first ? ` (${gone.length > 1 ? "including " : ""}${first.endpoint})` : ""}: ${exact(all)} requests in the last 24 h.`;
}

function DiffSummary({
  group,
  diff,
  problem,
  from,
  to,
}: {
  group: string;
  diff: Diff | undefined;
  problem: string;
  from: number;
  to: number;
}) {
  if (!diff)
    return (
      <p class="aside">
        {problem ? `Could not compare with revision ${from}: ${problem}.` : `Comparing with revision ${from}…`}{" "}
        <a href={diffHref(group, from, to)}>Compare line by line</a>
      </p>
    );
  const count = (change: string): number => (diff.endpoints ?? []).filter((e) => e.change === change).length;
  const parts = (["added", "changed", "removed"] as const)
    .filter((c) => count(c) > 0)
    .map((c) => `${plural(count(c), "endpoint")} ${c}`);
  if (diff.service?.length) parts.push(`${plural(diff.service.length, "service setting")} changed`);
  return (
    <p>
      Compared with revision {from}: {parts.length > 0 ? parts.join(", ") : "no functional changes"}.{" "}
      <a href={diffHref(group, from, to)}>Compare</a>
      {diff.removes_traffic && <strong class="tone-bad"> {removed(diff)}</strong>}
    </p>
  );
}
