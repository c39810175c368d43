// Why a visitor may not see single requests or the names of consumers.

import { anonymous } from "../access";
import type { Me } from "../api";
import { SAME_TIME, trafficHref } from "../links";
import { loginHref } from "../routes";
import { ALL_SERVICES } from "../search";

const WHY = {
  requests: { fact: "Individual requests show paths and client addresses", right: "traces:read" },
  consumers: { fact: "The names of consumers can be personal data", right: "consumers:read" },
};

export function NoAccess({ me, to }: { me: Me; to: keyof typeof WHY }) {
  return (
    <p data-testid={`no-${to}`}>
      {WHY[to].fact}, so viewing them requires the operator role or the <code>{WHY[to].right}</code> permission.{" "}
      {anonymous(me) ? "You are not logged in." : `${me.name} has the role ${me.role}.`}{" "}
      <a href={loginHref(location.pathname + location.search)}>Log in</a> with a token that has this access, or see <a href={trafficHref(ALL_SERVICES, SAME_TIME)}>all traffic</a>.
    </p>
  );
}
