// The license: what it allows, what is used, when it ends, and for admins the
// place to install another.

import { may } from "../access";
import { installLicense } from "../actions";
import type { License } from "../api";
import { versionOf } from "../client";
import { Act, Pending, Progress } from "../components/act";
import { Fact, Facts } from "../components/facts";
import { Shape, Time } from "../components/marks";
import { Input } from "../form/fields";
import { Form } from "../form/form";
import { useForm } from "../form/state";
import { exact, NONE, parseTime, plural, rate, span } from "../format";
import { lookup } from "../lookup";
import { licensePath } from "../resources";
import { managerNow, type Store, useData, useStore } from "../store";
import { EventList } from "./events";

const TONES = { valid: "good", warning: "warn", expired: "bad", missing: "bad" } as const;

export function LicensePage({ store }: { store: Store }) {
  const got = useData(store, licensePath);
  const me = useStore(store, (s) => s.me);
  const l = got.body;
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title">License</h1>
          {l && <span class={`state state-${TONES[l.state]}`} data-testid="license-state"><Shape tone={TONES[l.state]} />{l.state}</span>}
        </header>
        <Pending what="The license" state={got.state} problem={got.problem} has={l !== undefined}>{l && <About store={store} l={l} />}</Pending>
      </section>
      {may(me, "admin") && l && <Install store={store} current={l} />}
      <section aria-labelledby="events-title">
        <header class="bar"><h2 id="events-title">Events</h2></header>
        <EventList store={store} keep={(e) => e.kind.startsWith("license.")} />
      </section>
    </>
  );
}

function About({ store, l }: { store: Store; l: License }) {
  const now = managerNow(store.state, Date.now());
  const expires = parseTime(l.expires);
  const full = l.seats > 0 && l.seats_used >= l.seats;
  const leases = l.leases ?? {};
  return (
    <>
      {l.problem && <p class="problem">{l.problem}</p>}
      <Facts>
        <Fact name="Plan">{l.plan || NONE}</Fact>
        <Fact name="Seats"><span class={full ? "tone-warn" : undefined} data-testid="seats">{l.seats === 0 ? `${exact(l.seats_used)} used, no limit` : `${exact(l.seats_used)} of ${exact(l.seats)}`}</span></Fact>
        <Fact name="Expires">{expires === undefined ? "never" : <><Time at={expires} now={now} /> <span class={expires < now ? "tone-bad" : "aside"}>{expires < now ? `${span(now - expires)} ago` : `in ${span(expires - now)}`}</span></>}</Fact>
        <Fact name="Grace period">{l.grace > 0 ? span(l.grace * 1000) : "none"}</Fact>
        <Fact name="Leases"><span class={leases.fallen ? "tone-bad" : leases.warning ? "tone-warn" : undefined} data-testid="leases">{`${exact(leases.valid ?? 0)} valid, ${exact(leases.warning ?? 0)} overdue, ${exact(leases.fallen ?? 0)} expired`}</span></Fact>
        <Fact name="Without the manager, gateways serve">{`for ${span(l.lease_life * 1000)} as usual${l.fallback_rate === null ? "" : `, then with at most ${rate(l.fallback_rate)} each`}`}</Fact>
        <Fact name="Customer">{l.customer || NONE}</Fact>
        <Fact name="Features">{l.features?.length ? l.features.join(", ") : NONE}</Fact>
        <Fact name="Issuer">{l.issuer || NONE}</Fact>
        <Fact name="ID">{l.id ? <code>{l.id}</code> : NONE}</Fact>
      </Facts>
      {l.seats > 0 && <progress class={full ? "seats full" : "seats"} max={l.seats} value={Math.min(l.seats, l.seats_used)} aria-label="Seats used" />}
      {l.over_seats ? <p class="note">{`${plural(l.over_seats, "managed gateway is", "managed gateways are")} over the seat limit. Existing leases stay valid until they expire, but no new ones are issued until a seat is free.`}</p> : null}
      {full && <p class="note">All seats are in use, so no further gateway can join. Forget gateways that are permanently gone, or install a larger license.</p>}
      <p class="aside">The license never stops a gateway from serving. A managed gateway without a lease is limited to the rate above.</p>
    </>
  );
}

/** Returns the id that a license claims to have. */
function idOf(license: string): unknown {
  try {
    return JSON.parse(atob(license.split(".")[1]?.replaceAll("-", "+").replaceAll("_", "/") ?? "")).jti;
  } catch {
    return undefined;
  }
}

function Install({ store, current }: { store: Store; current: License }) {
  const form = useForm(store, "license", { values: { text: "" } });
  const text = form.value.text.trim();
  const saved = lookup(licensePath, (l) => l.version !== current.version && l.id === idOf(text));
  const action = { ...installLicense(text), version: versionOf(current), lookup: saved };
  return (
    <section aria-labelledby="install-title">
      <header class="bar"><h2 id="install-title">Install a new license</h2></header>
      <Form form={form} title="New license" isUntitled>
        <Input of={form.field("text")} label="License" rows={4} example="eyJ…" />
        <Act
          store={store} form={form} action={action} label="Install the license" primary testid="license-install" after={(d) => d.state === "done" && form.reset()}
          effect={<p>If its signature is valid, it replaces the current license on all managed gateways immediately. Existing leases stay valid until they expire.</p>}
        />
        <Progress store={store} of={action.key} done={() => "Installed."} />
      </Form>
    </section>
  );
}
