import { writeFileSync } from "node:fs";
import { onTestFinished } from "vitest";
import { xdsServices } from "../../../src/apps/control-plane/xds/io/xds-server.ts";
import { FinishedCalls } from "../../../src/io/grpc/server/finished-calls.ts";
import { HealthRegistry } from "../../../src/io/grpc/server/health.ts";
import { type RunningGrpcServer, startGrpcServer } from "../../../src/io/grpc/server/server.ts";
import { weirServices } from "../../../src/io/grpc/services/weir-services.ts";
import { Admission } from "../../../src/io/listener/admission.ts";
import {
  type ListenerSecuritySettings,
  type OpenListenerSecurity,
  openListenerSecurity,
} from "../../../src/io/listener-security.ts";
import { systemClock } from "../../../src/io/system-clock.ts";
import type { Principal } from "../../../src/ports/authorizer.ts";
import { aControlPlane, quietLog } from "../control-plane/control-plane.ts";
import { FakeClock } from "../determinism/fake-clock.ts";

/** A control plane's gRPC port with real certificates and tokens. */
export interface SecureServer extends RunningGrpcServer {
  readonly security: OpenListenerSecurity;
  readonly finished: FinishedCalls;
  /** The caller of each permitted call, in order. */
  readonly principals: readonly Principal[];
}

/** Starts a `SecureServer` that runs until the test ends. */
export async function aSecureServer(
  settings: Partial<ListenerSecuritySettings>,
): Promise<SecureServer> {
  const security = openListenerSecurity({ tls: {}, ...settings }, systemClock, quietLog);
  const principals: Principal[] = [];
  const plane = aControlPlane(new FakeClock(), {
    authorizer: {
      refusal(principal) {
        principals.push(principal);
        return undefined;
      },
    },
  });
  const services = weirServices({
    ...plane.access,
    health: new HealthRegistry(),
    others: xdsServices(plane.access.xds),
  });
  const finished = new FinishedCalls();
  const server = await startGrpcServer("127.0.0.1:0", services, {
    admission: new Admission(),
    security,
    finished,
  });
  onTestFinished(async () => {
    security.stop();
    await server.stop();
  });
  return { ...server, security, finished, principals };
}

/** Writes a token file, one token a line. @returns its path. */
export function writeTokens(path: string, ...lines: readonly string[]): string {
  writeFileSync(path, `${lines.join("\n")}\n`, { mode: 0o600 });
  return path;
}
