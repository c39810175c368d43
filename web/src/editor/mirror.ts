// The text of CodeMirror's document as a string, after each key. Asking CodeMirror
// would join all its lines, and changing the last string would copy it: megabytes
// for each key. Slices of one older string copy nothing until somebody reads them.

import { ChangeSet } from "@codemirror/state";

/** Once so much has changed, in characters and places, the text becomes the new anchor. */
const MOST_PENDING = 2000;

export class Mirror {
  text: string;
  #anchor: string;
  #pending: ChangeSet;

  constructor(text: string) {
    this.text = this.#anchor = text;
    this.#pending = ChangeSet.empty(text.length);
  }

  apply(changes: ChangeSet): void {
    this.#pending = this.#pending.compose(changes);
    let [text, done, size] = ["", 0, 0];
    this.#pending.iterChanges((from, to, _from, _to, inserted) => {
      text += this.#anchor.slice(done, from) + inserted.toString();
      done = to;
      size += 1 + inserted.length;
    });
    this.text = text + this.#anchor.slice(done);
    if (size > MOST_PENDING) [this.#anchor, this.#pending] = [this.text, ChangeSet.empty(this.text.length)];
  }
}
