import { h, render } from "preact";
import { App } from "./views/app.ts";

document.body.replaceChildren();
render(h(App, {}), document.body);
