// The names of backends, and the form with which a team gives one.

import { may } from "../access";
import type { Action } from "../actions";
import type { BackendName, NamedHost } from "../api";
import { versionOf } from "../client";
import { Input } from "../form/fields";
import { Button, Dialog, useDialog } from "../form/form";
import { fieldOf, useForm } from "../form/state";
import { SAME_TIME, trafficHref } from "../links";
import { lookup } from "../lookup";
import { backendNamesPath } from "../resources";
import { type Values, valuesOf } from "../routes";
import { ALL_SERVICES } from "../search";
import { type Doing, type Store, useData, useStore } from "../store";
import { Act, Progress } from "./act";

const KEY = "backend-name";
/** A name holds for all groups, and no group is called this. */
const ALL_GROUPS = "*";

const change = (method: Action["method"], name: string): Action => ({
  key: KEY,
  role: "operator",
  group: ALL_GROUPS,
  method,
  path: `${backendNamesPath}/${encodeURIComponent(name)}`,
});

const givenHosts = (n: BackendName | undefined): string[] =>
  (n?.hosts ?? []).flatMap((h) => (h.source === "team" ? h.host : []));

function describe(h: NamedHost): string {
  const notes = [
    h.source === "traces" && "from traces",
    h.only_in && `only in ${h.only_in}`,
    h.traced_name && `traces call it ${h.traced_name}`,
    h.shared && `counted with the other ports of ${h.counted_as}`,
  ].filter(Boolean);
  return notes.length > 0 ? `${h.host} (${notes.join("; ")})` : h.host;
}

/** Lists all names, or those of the selected hosts. */
export function BackendNames({ store, selected }: { store: Store; selected: Values | undefined }) {
  const mayName = may(
    useStore(store, (s) => s.me),
    "operator",
    "",
    ALL_GROUPS,
  );
  const got = useData(store, backendNamesPath);
  const all = got.body?.items ?? [];
  const hosts = valuesOf(selected);
  const isSelected = (h: NamedHost): boolean =>
    hosts.some((host) => [h.host, h.counted_as].includes(host) || host.startsWith(`${h.host}:`));
  const shown = all.filter((n) => hosts.length === 0 || n.hosts?.some(isSelected));
  return (
    <section class="screen-only" aria-labelledby="names-title" data-testid="backend-names">
      <header class="bar">
        <h2 id="names-title">Names of backends</h2>
        {mayName && got.body && <Open {...{ store, all, hosts }} label="Name a backend" testid="name-backend" />}
      </header>
      <Progress store={store} of={KEY} done={outcome} />
      {got.state === "failed" && <p class="problem">The names cannot be read: {got.problem}</p>}
      {got.body && shown.length === 0 && (
        <p class="aside">A name makes the hosts of a service one backend in tables, filters, silences and incidents.</p>
      )}
      {shown.map((n) => (
        <div key={n.name} data-testid={`backend-name-${n.name}`}>
          <div class="row">
            <span style={{ overflowWrap: "anywhere" }}>
              <a href={trafficHref({ ...ALL_SERVICES, backend: n.name, by: "backend" }, SAME_TIME)}>
                <bdi>{n.name}</bdi>
              </a>{" "}
              <bdi class="aside">{n.hosts?.map(describe).join(", ")}</bdi>
            </span>
            {mayName && <Changes {...{ store, all, n }} />}
          </div>
          {n.warnings?.map((text) => (
            <p key={text} class="notice note">
              {text}
            </p>
          ))}
        </div>
      ))}
    </section>
  );
}

function outcome({ body }: Doing): string {
  const saved = body as Partial<BackendName> | undefined;
  if (!saved?.name) return "Removed the name.";
  const moved = saved.moved ? [`Moved to it: ${saved.moved.join(", ")}.`] : [];
  return [`Saved the name ${saved.name}.`, ...moved, ...(saved.warnings ?? [])].join(" ");
}

function Changes({ store, all, n }: { store: Store; all: BackendName[]; n: BackendName }) {
  const isGone = lookup(
    backendNamesPath,
    (list) => !list.items?.some((other) => other.name === n.name && other.version),
  );
  const hosts = (n.hosts ?? []).map((h) => h.host);
  return (
    <>
      <Open {...{ store, all }} changed={n} hosts={givenHosts(n)} label="Set hosts" testid="set-hosts" />
      <Open {...{ store, all, hosts }} label="Rename" testid="rename" />
      {n.version && (
        <Act
          store={store}
          action={{ ...change("DELETE", n.name), version: n.version, lookup: isGone }}
          label="Remove"
          title={`Remove the name ${n.name}?`}
          effect="If traces give its hosts one name, its silences and marks move to that. Otherwise they cover nothing."
          testid="unname"
        />
      )}
    </>
  );
}

interface FormProps {
  store: Store;
  all: BackendName[];
  /** The name whose hosts are set. Without it, the form asks for a new one. */
  changed?: BackendName;
  hosts: readonly string[];
}

function Open({ label, testid, ...p }: FormProps & { label: string; testid: string }) {
  const dialog = useDialog();
  return (
    <span class="act">
      <Button label={label} onClick={dialog.open} testid={testid} />
      {dialog.key > 0 && <NameForm {...p} key={dialog.key} onClose={dialog.close} />}
    </span>
  );
}

function NameForm({ store, all, changed, hosts, onClose }: FormProps & { onClose: () => void }) {
  const values = { name: changed?.name ?? "", hosts: [...hosts] };
  const form = useForm(store, "backend", { values, version: versionOf(changed) });
  const name = form.value.name.trim();
  const typed = form.value.hosts.flatMap((line) => line.split(/[\s,]+/)).filter(Boolean);
  const isSaved = (n: BackendName): boolean => n.name === name && versionOf(n) !== form.seen.version;
  const action = {
    ...change("PUT", name),
    body: { hosts: typed },
    lookup: lookup(backendNamesPath, (list) => list.items?.find(isSaved)),
  };
  const checkName = (text: string): string | undefined => {
    if (all.some((n) => n.name === text && n.version)) return "That name is taken. Set its hosts instead.";
    return /^[\p{L}\p{N}][\p{L}\p{N}_.+-]*$/u.test(text) ? undefined : "Enter one word of letters, digits and _.+-";
  };
  // The hosts are a list, so that the changes of two people can be merged.
  const list = form.field("hosts");
  const lines = fieldOf<string>({
    ...list,
    value: list.value.join("\n"),
    update: (edit) => list.update((old) => edit(old.join("\n")).split("\n")),
  });
  const title = changed ? `Set the hosts of ${changed.name}` : "Name a backend";
  return (
    <Dialog form={form} title={title} submit={{ label: "Save", testid: "confirm" }} action={action} onClose={onClose}>
      {!changed && <Input of={form.field("name")} label="Name" example="payments" maxLength={63} check={checkName} />}
      <Input
        of={lines}
        label="Hosts, one on each line"
        example={"10.0.3.7:8080\n10.0.3.8:8080"}
        rows={4}
        note="A host without a port stands for all its ports. This name wins over one from traces."
      />
    </Dialog>
  );
}
