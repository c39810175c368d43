// The button that turns the filters of the traffic into an alert. The dialog's code is loaded when it opens.

import { may } from "../access";
import { Button, useDialog } from "../form/form";
import { SAME_TIME, viewHref } from "../links";
import { ALL_SERVICES } from "../search";
import { Progress } from "./act";
import { Later } from "./later";
import type { ThresholdProps } from "./thresholdform";

const load = async () => (await import("./thresholdform")).ThresholdForm;

export function ThresholdButton(p: Pick<ThresholdProps, "store" | "filters" | "old">) {
  const dialog = useDialog();
  if (!may(p.store.state.me, "operator", "", p.old?.group)) return null;
  const progress = `threshold/${p.old?.id ?? JSON.stringify(p.filters)}`;
  return (
    <>
      <span class="act">
        <Button
          label={p.old ? "Edit" : "Alert me"}
          onClick={dialog.open}
          testid={p.old ? "edit-threshold" : "alert-me"}
        />
        {dialog.key > 0 && (
          <Later key={dialog.key} what="form" load={load} props={{ ...p, progress, onClose: dialog.close }} />
        )}
      </span>
      <Progress store={p.store} of={progress} done={outcome} />
    </>
  );
}

const outcome = () => (
  <>
    <a href={viewHref("thresholds", ALL_SERVICES, SAME_TIME)}>The threshold</a> is saved.
  </>
);
