// The dialog that marks an endpoint. It shows which incidents the mark would have changed before it is saved.

import { useMemo, useState } from "preact/hooks";
import { type Action, setMark } from "../actions";
import type { MarkLevel, MarkList, MarkSetting, MarkTrial } from "../api";
import { versionOf } from "../client";
import { Input, Radios, Select } from "../form/fields";
import { Dialog } from "../form/form";
import { useForm } from "../form/state";
import { useTrial } from "../form/trial";
import { parseTime, plural, when } from "../format";
import { lookup } from "../lookup";
import { groupValue } from "../members";
import type { Path } from "../need";
import { withParams } from "../routes";
import type { Store } from "../store";
import { useServiceOptions } from "./names";

const MOST_LISTED = 5;

const EFFECTS = {
  vital: "An incident is critical at the latest once a tenth of its requests have been harmed for a minute.",
  optional: "An incident that harms only optional endpoints is at most a warning.",
};

export interface MarkProps {
  store: Store;
  level: MarkLevel;
  /** The group of the service, if that is known. */
  group?: string | undefined;
  /** The first fills the form in, and the others are suggested. */
  routes?: readonly string[];
  /** The backend whose part the responses have lacked. */
  backend?: string | undefined;
  /** The key under which the store keeps how the save goes. */
  progress: string;
  onClose: () => void;
}

const checkRoute = (text: string) =>
  /^(\w+ +)?\//.test(text) ? undefined : "Enter a route such as POST /orders, or a prefix such as /offers/*.";

export function MarkForm({ store, level, group, routes = [], backend = "", progress, onClose }: MarkProps) {
  const { options, likeliest } = useServiceOptions(store);
  const of = group === undefined ? likeliest : groupValue(group);
  const opened = useMemo(() => ({ values: { level, of, route: routes[0] ?? "", backend } }), [of]);
  const form = useForm(store, "mark", opened);
  const { value: draft, field } = form;
  const setting = {
    group: draft.of,
    level: draft.level,
    route: draft.route.trim(),
    backend: draft.level === "optional" ? draft.backend.trim() : "",
  };
  const [conflicts, setConflicts] = useState(0);
  const call = { method: "GET", path: withParams("/v1/marks/trial", setting) } as const;
  const got = useTrial<MarkTrial>(checkRoute(setting.route) ? undefined : call, conflicts);
  const trial = got instanceof Error ? undefined : got;
  // The trial has the version, because each route has its own.
  const save = (action: Action) => form.run({ ...action, version: versionOf(trial?.mark) });
  return (
    <Dialog
      form={{ ...form, save }}
      title="Mark an endpoint"
      submit={{ label: `Save as ${draft.level}`, testid: "confirm", isDisabled: !trial }}
      action={{ ...setMark(setting), key: progress, lookup: isStored(setting, trial) }}
      after={(d) => d.conflict !== undefined && setConflicts(conflicts + 1)}
      onClose={onClose}
    >
      <Radios of={field("level")} label="It is" options={{ vital: "vital", optional: "optional" }} />
      <p>{EFFECTS[draft.level]}</p>
      <Select of={field("of")} label="Service" options={options} />
      <Input
        of={field("route")}
        label="Endpoint, or a prefix such as /offers/*"
        example="POST /orders"
        suggestions={routes}
        check={checkRoute}
      />
      {draft.level === "optional" && (
        <Input of={field("backend")} label="Only responses that lack the part of this backend" ifEmpty="all harm" />
      )}
      <div class="effect silence-preview" role="status" data-testid="mark-trial">
        {got instanceof Error ? <p class="note">{got.message}</p> : trial && <Trial trial={trial} />}
      </div>
    </Dialog>
  );
}

function isStored({ group = "", level }: MarkSetting, trial: MarkTrial | undefined) {
  const path: Path<MarkList> = withParams("/v1/marks", { group });
  return lookup(path, (list) =>
    list.items?.find((m) => m.level === level && m.route === trial?.mark.route && m.backend === trial.mark.backend),
  );
}

function Trial({ trial: { mark, replaces, summary, incidents } }: { trial: MarkTrial }) {
  const now = Date.now();
  return (
    <>
      {mark.warnings?.map((text) => (
        <p key={text} class="note">
          {text}
        </p>
      ))}
      <p>
        {replaces && `It is marked ${replaces} at present. `}
        {mark.endpoint_count > 1 && `It fits ${plural(mark.endpoint_count, "endpoint")}. `}
        {summary}
      </p>
      <ul>
        {incidents?.slice(0, MOST_LISTED).map((i) => (
          <li key={i.id}>
            {when(parseTime(i.since) ?? 0, now)}: {i.title} ({i.severity} to {i.becomes})
          </li>
        ))}
      </ul>
    </>
  );
}
