// The secret of a new token or key, which is shown once.

import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { Button } from "../form/form";
import { CopyBlock } from "./copyblock";

interface Props {
  /** It is undefined if the response was lost. */
  secret: string | undefined;
  testid: string;
  onClose: () => void;
  /** Says how to use it. */
  children: ComponentChildren;
}

export function Secret({ secret, testid, onClose, children }: Props) {
  // The browser's Back must not bring it back.
  useEffect(() => onClose, []);
  return (
    <div class="panel form" data-testid={testid}>
      {secret ? (
        <p>
          <strong>This is shown only once.</strong> {children}
        </p>
      ) : (
        <p class="problem">It was created, but its secret was lost with the response. Revoke it, and create another.</p>
      )}
      {secret && <CopyBlock text={secret} />}
      <div class="row">
        <Button label={secret ? "I have saved it" : "Close"} onClick={onClose} />
      </div>
    </div>
  );
}
