import { TypedExtensionConfig } from "../../../../gen/envoy/config/core/v3/base.ts";
import { StatefulSession } from "../../../../gen/envoy/extensions/filters/http/stateful_session/v3/stateful_session.ts";
import { CookieBasedSessionState } from "../../../../gen/envoy/extensions/http/stateful_session/cookie/v3/cookie.ts";
import { HeaderBasedSessionState } from "../../../../gen/envoy/extensions/http/stateful_session/header/v3/header.ts";
import type { Any } from "../../../../gen/google/protobuf/any.ts";
import { sessionCookieName } from "../../../../routing/core/session-cookie.ts";
import type { ServiceSession } from "../core/resource.ts";
import { packEnvoyAny } from "./any.ts";

/** Encodes the session filter as an `envoy.config.core.v3.TypedExtensionConfig`. */
export function encodeSessionFilter(name: string, session: ServiceSession | undefined): Uint8Array {
  return TypedExtensionConfig.encode({ name, typedConfig: sessionFilter(session) }).finish();
}

/** Without `session`, the filter does nothing. */
export function sessionFilter(session: ServiceSession | undefined): Any {
  return packEnvoyAny(
    "extensions.filters.http.stateful_session.v3.StatefulSession",
    StatefulSession.encode({ sessionState: session && stateOf(session) }),
  );
}

function stateOf({ service, field }: ServiceSession): TypedExtensionConfig {
  const [kind, name = ""] = field.split(":", 2);
  // xDS clients get a separate cookie. They cannot read an agent's session cookie, and would overwrite it.
  const cookie = { name: `${sessionCookieName(name, service)}.xds`, path: "/" };
  const typedConfig =
    kind === "header"
      ? packEnvoyAny(
          "extensions.http.stateful_session.header.v3.HeaderBasedSessionState",
          HeaderBasedSessionState.encode({ name: name.toLowerCase() }),
        )
      : packEnvoyAny(
          "extensions.http.stateful_session.cookie.v3.CookieBasedSessionState",
          CookieBasedSessionState.encode({ cookie }),
        );
  return { name: `envoy.http.stateful_session.${kind}`, typedConfig };
}
