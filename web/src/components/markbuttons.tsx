// The buttons that mark an endpoint as vital or optional. The dialog's code is loaded when it opens.

import { useState } from "preact/hooks";
import { may } from "../access";
import type { Mark, MarkLevel } from "../api";
import { Button, useDialog } from "../form/form";
import { SAME_TIME, viewHref } from "../links";
import { scopeOfGroups } from "../members";
import type { Doing } from "../store";
import { Progress } from "./act";
import type { MarkProps } from "./endpointmark";
import { Later } from "./later";

const load = async () => (await import("./endpointmark")).MarkForm;

const LEVELS = ["vital", "optional"] as const satisfies MarkLevel[];

export function MarkButtons(p: Omit<MarkProps, "level" | "progress" | "onClose">) {
  const dialog = useDialog();
  const [level, setLevel] = useState<MarkLevel>("vital");
  if (!may(p.store.state.me, "operator", "", p.group)) return null;
  const progress = `mark/${p.routes?.[0] ?? ""}`;
  const open = (chosen: MarkLevel): void => {
    setLevel(chosen);
    dialog.open();
  };
  return (
    <>
      <span class="act row">
        {LEVELS.map((one) => (
          <Button key={one} label={`Mark as ${one}`} onClick={() => open(one)} testid={`mark-as-${one}`} />
        ))}
        {dialog.key > 0 && (
          <Later key={dialog.key} what="form" load={load} props={{ ...p, level, progress, onClose: dialog.close }} />
        )}
      </span>
      <Progress store={p.store} of={progress} done={outcome} />
    </>
  );
}

function outcome(d: Doing) {
  const m = d.body as Mark;
  return (
    <>
      <a href={viewHref("marks", scopeOfGroups([m.group]), SAME_TIME)}>The mark</a> is saved. {m.warnings?.join(" ")}
    </>
  );
}
