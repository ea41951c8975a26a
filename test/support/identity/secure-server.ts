import { writeFileSync } from "node:fs";
import { onTestFinished } from "vitest";
import { weirGrpcServices } from "../../../src/api/grpc/weir-services.ts";
import { xdsServices } from "../../../src/apps/control-plane/xds/io/xds-server.ts";
import { FinishedCallCounter } from "../../../src/shared/grpc/server/finished-calls.ts";
import { HealthRegistry } from "../../../src/shared/grpc/server/health.ts";
import { type RunningGrpcServer, startGrpcServer } from "../../../src/shared/grpc/server/server.ts";
import { AdmissionQueues } from "../../../src/shared/listener/admission.ts";
import type { Principal } from "../../../src/shared/listener/authorizer.ts";
import {
  type ListenerSecuritySettings,
  type OpenListenerSecurity,
  openListenerSecurity,
} from "../../../src/shared/listener/open-listener-security.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { aControlPlane, quietLog } from "../control-plane/control-plane.ts";
import { FakeClock } from "../determinism/fake-clock.ts";

/** A control plane's gRPC port with real certificates and tokens. */
export interface SecureServer extends RunningGrpcServer {
  readonly security: OpenListenerSecurity;
  readonly finished: FinishedCallCounter;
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
  const services = weirGrpcServices({
    ...plane.access,
    health: new HealthRegistry(),
    others: xdsServices(plane.access.xds),
  });
  const finished = new FinishedCallCounter();
  const server = await startGrpcServer("127.0.0.1:0", services, {
    admission: new AdmissionQueues(),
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
