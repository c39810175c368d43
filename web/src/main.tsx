// Entry: one store, one connection, one tree.

import { render } from "preact";
import { App } from "./app";
import { Live } from "./live";
import { followLinks } from "./navigate";
import { currentPath, prefixElements, withPrefix } from "./prefix";
import { withOwnWindow } from "./routes";
import { Store } from "./store";
import "./styles/tokens.css";
import "./styles/page.css";
import "./styles/form.css";
import "./styles/overview.css";
import "./styles/map.css";
import "./styles/silences.css";

const root = document.getElementById("app");
if (!root) throw new Error("index.html has no element #app");
const path = withOwnWindow(currentPath() + location.search, Date.now() / 1000);
history.replaceState(null, "", withPrefix(path) + location.hash);
const store = new Store(path, Date.now());
prefixElements();
followLinks(store);
new Live(store).start();
render(<App store={store} />, root);
