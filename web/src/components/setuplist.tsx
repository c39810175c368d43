// What is missing until an outage reaches a phone. Each line leads to its form, and opens to its flag.

import { may } from "../access";
import { dismissSetupStep } from "../actions";
import type { SetupStep } from "../api";
import { plural } from "../format";
import { setupPath } from "../resources";
import { type Store, useData, useStore } from "../store";
import { Act, Progress } from "./act";
import { CopyBlock } from "./copyblock";

export function SetupList({ store }: { store: Store }) {
  const steps = useData(store, setupPath).body?.items ?? [];
  const missing = steps.filter((step) => !step.done && !step.dismissed);
  if (missing.length === 0) return null;
  return (
    <details class="setuplist" data-testid="setup-list">
      <summary data-testid="open-setup">
        <strong>Finish the setup:</strong> {missing[0]?.title}
        {missing.length > 1 && <span class="aside"> and {plural(missing.length - 1, "more step")}</span>}
      </summary>
      <ul>
        {missing.map((step) => (
          <Step key={step.id} store={store} step={step} />
        ))}
      </ul>
    </details>
  );
}

function Step({ store, step }: { store: Store; step: SetupStep }) {
  const dismiss = dismissSetupStep(step.id);
  const isAdmin = useStore(store, (s) => may(s.me, "admin"));
  // Code stands between backticks, so it is in every second part.
  const parts = step.text.split("`");
  return (
    <li data-testid={`setup-${step.id}`}>
      <details>
        <summary>
          {step.title} {!step.form && <code>{step.setting}</code>}
        </summary>
        <p>{parts.map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part))}</p>
        <CopyBlock text={step.setting} testid={`setting-${step.id}`} />
      </details>
      {step.form && isAdmin && (
        <a class="button button-primary" href={step.form} data-testid={`form-${step.id}`}>
          Set up
        </a>
      )}
      <Act
        store={store}
        action={dismiss}
        label="Dismiss"
        title="Dismiss this step for everybody?"
        effect={`To bring it back, run: binnacle setup restore ${step.id}`}
        testid={`dismiss-${step.id}`}
      />
      <Progress store={store} of={dismiss.key} done={() => ""} />
    </li>
  );
}
