// The button that opens the dialog of a new silence. The dialog's code is loaded when it opens.

import { may } from "../access";
import type { Silence } from "../api";
import { Button, useDialog } from "../form/form";
import { parseTime, when } from "../format";
import { SAME_TIME, viewHref } from "../links";
import { ALL_SERVICES } from "../search";
import type { Doing } from "../store";
import { Progress } from "./act";
import { Later } from "./later";
import type { SilenceProps } from "./silenceform";

const load = async () => (await import("./silenceform")).SilenceForm;

export const SilenceDialog = (props: SilenceProps) => <Later what="form" load={load} props={props} />;

export function SilenceButton(p: Pick<SilenceProps, "store" | "subject" | "presets" | "group">) {
  const dialog = useDialog();
  if (!may(p.store.state.me, "operator", "", p.group)) return null;
  const progress = `silence/${p.subject ?? ""}`;
  return (
    <>
      <span class="act">
        <Button label={p.subject ? "Silence" : "Add a silence"} onClick={dialog.open} testid="silence" />
        {dialog.key > 0 && <SilenceDialog {...p} key={dialog.key} progress={progress} onClose={dialog.close} />}
      </span>
      <Progress store={p.store} of={progress} done={outcome} />
    </>
  );
}

function outcome(d: Doing) {
  const s = d.body as Silence;
  const start = parseTime(s.window?.from ?? s.starts_at) ?? 0;
  return (
    <>
      <a href={viewHref("incidents", ALL_SERVICES, SAME_TIME)}>The silence</a>{" "}
      {s.state === "active" ? "is active" : `begins ${when(start, d.at)}`}. {s.warnings?.join(" ")}
    </>
  );
}
