// The fields for the steps of a rollout.

import type { NewStep } from "../api";
import { duration, number } from "../form/checks";
import { Input, Select } from "../form/fields";
import type { Field } from "../form/state";
import { exact } from "../format";
import { reach } from "../rollouts";
import { formatLength } from "../routes";
import { parseDuration } from "../timetext";

export interface StepDraft {
  size: string;
  unit: "nodes" | "percent";
  bake: string;
}

export const draftOfStep = ({ nodes, percent, bake }: NewStep): StepDraft => ({
  size: String(nodes ?? percent),
  unit: nodes === undefined ? "percent" : "nodes",
  bake: formatLength(bake),
});

/** A bake time that cannot be read is no number, so that it is never taken for 0. */
export const stepOf = ({ size, unit, bake }: StepDraft): NewStep => ({
  [unit]: Number(size) || 0,
  bake: parseDuration(bake.trim()) ?? Number.NaN,
});

const ADDED: StepDraft = { size: "50", unit: "percent", bake: "2m" };
const UNITS = { nodes: "gateways", percent: "%" };
const SIZES = {
  nodes: number((n) => Number.isInteger(n) && n > 0, "a whole number above 0"),
  percent: number((n) => n > 0 && n <= 100, "a percentage above 0 and up to 100"),
};

/** nodes is the size of the group. */
export function StepFields({ of, nodes }: { of: Field<StepDraft[]>; nodes: number }) {
  const row = (draft: StepDraft, i: number) => {
    const { field } = of.field(i);
    const step = stepOf(draft);
    const checkLast = () => (step.percent === 100 ? undefined : "The last step must be 100 %.");
    const check = i === of.value.length - 1 ? checkLast : SIZES[draft.unit];
    return (
      <fieldset key={i} class="fieldrow stepfields">
        <legend class="sr">Step {i + 1}</legend>
        <Input
          of={field("size")}
          label={`Step ${i + 1} reaches`}
          check={check}
          note={`${exact(reach(step, nodes))} of ${exact(nodes)} gateways`}
        />
        <Select of={field("unit")} label="Unit" options={UNITS} />
        <Input
          of={field("bake")}
          label="Bake time"
          example="2m"
          check={duration()}
          note={step.bake === 0 && "0 removes the gate of this step."}
          testid={`bake-${i}`}
        />
        {of.value.length > 1 && (
          <button
            type="button"
            class="linkish"
            onClick={() => of.update((old) => old.toSpliced(i, 1))}
            aria-label={`Remove step ${i + 1}`}
          >
            Remove
          </button>
        )}
      </fieldset>
    );
  };
  return (
    <div>
      {of.value.map(row)}
      <button type="button" class="linkish" onClick={() => of.update((old) => old.toSpliced(-1, 0, ADDED))}>
        Add a step
      </button>
    </div>
  );
}
