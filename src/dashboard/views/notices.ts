import { h } from "preact";
import { type ServerStatusPage, shortServiceName } from "../model/mesh.ts";
import { withCode } from "./parts.ts";

export function Notices({ status }: { status: ServerStatusPage }) {
  const { isSettled, isCutOff, frozen, degraded } = status;
  return h("div", { class: "notices" }, [
    !isSettled &&
      h(Notice, {
        title: "The server is still synchronizing after its start",
        text: "The lists may be incomplete until all instances have reconnected.",
      }),
    isCutOff &&
      h(Notice, {
        title: "This replica is cut off from the others",
        text: "The instances and the traffic of the other replicas may be missing or out of date. Open the dashboard of another replica.",
      }),
    ...frozen.map(({ scope, reason }) =>
      h(Notice, {
        key: scope,
        title: `Lease expiry is frozen for ${scope === "fleet" ? "all services" : shortServiceName(scope)}`,
        text: `Instances without heartbeats stay registered: ${reason}. Evict the instances that have really stopped.`,
      }),
    ),
    ...degraded.map((text) => h(Notice, { key: text, title: "The server is degraded", text })),
  ]);
}

function Notice({ title, text }: { title: string; text: string }) {
  return h("section", { class: "banner" }, [h("h2", {}, title), h("p", {}, withCode(text))]);
}
