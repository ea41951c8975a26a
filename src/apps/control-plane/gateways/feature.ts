import type { AdminRequest } from "../../../ports/admin-http.ts";
import type { AdminPages } from "../../../ports/admin-pages.ts";
import type { HttpAnswer } from "../../../ports/http-answer.ts";
import type { Guard } from "../rights/guard.ts";
import type { TopicPeers } from "../topic.ts";
import { GatewayNames, type GatewayNamesOptions } from "./gateway-names.ts";

export const gateways = {
  open(
    parts: Omit<GatewayNamesOptions, "peers"> & { guard: Guard; cluster: TopicPeers | undefined },
  ) {
    const names = new GatewayNames({ ...parts, peers: parts.cluster });
    const page = ({ caller }: AdminRequest): HttpAnswer<AdminPages["gateways"]> => {
      parts.guard.allowAll(caller, "list");
      return { status: 200, body: { gateways: names.list() } };
    };
    return { api: undefined, pages: { "/gateways": page }, stop: names.start() };
  },
};
