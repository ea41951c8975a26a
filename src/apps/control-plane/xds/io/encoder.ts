import { asBuffer } from "../../../../discovery/wire/update.ts";
import {
  DeltaDiscoveryResponse,
  DiscoveryResponse,
} from "../../../../gen/envoy/service/discovery/v3/discovery.ts";
import type { XdsContent, XdsUpdate } from "../core/resource.ts";
import type { XdsEncoder, XdsVariant } from "../xds-service.ts";
import { encodeCluster } from "./cluster.ts";
import { encodeEndpoints, encodeMember } from "./endpoints.ts";
import { encodeListener } from "./listener.ts";
import { encodeRoute } from "./routes.ts";
import { encodeSessionFilter } from "./session-filter.ts";
import { TYPE_URLS } from "./types.ts";

export const xdsEncoder: XdsEncoder = { resource, update };

function resource(content: XdsContent): Uint8Array {
  switch (content.type) {
    case "listener":
      return encodeListener(content.name, content.session, content.hasFaults);
    case "filter":
      return encodeSessionFilter(content.name, content.session);
    case "route":
      return encodeRoute(content);
    case "cluster":
      return encodeCluster(content);
    case "endpoints":
      return encodeEndpoints(content.name, content.groups, content.collectionOf);
    case "member":
      return encodeMember(content.member);
  }
}

function update({ type, nonce, resources, removed }: XdsUpdate, variant: XdsVariant): Uint8Array {
  const typeUrl = TYPE_URLS[type];
  const bodies = resources.map(({ body }) => ({ typeUrl, value: asBuffer(body) }));
  const message =
    variant === "state"
      ? DiscoveryResponse.encode({ versionInfo: nonce, resources: bodies, typeUrl, nonce })
      : DeltaDiscoveryResponse.encode({
          systemVersionInfo: nonce,
          resources: resources.map(({ name, version }, i) => ({
            name,
            version,
            resource: bodies[i],
          })),
          typeUrl,
          nonce,
          removedResources: [...removed],
        });
  return asBuffer(message.finish());
}
