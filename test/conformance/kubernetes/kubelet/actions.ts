import { execFile } from "node:child_process";
import { get as httpGet } from "node:http";
import { get as httpsGet } from "node:https";
import { connect } from "node:net";
import type { ContainerSpec, ProbeAction } from "./objects.ts";
import { logToStderr, sleepUnlessAborted } from "./shared.ts";

/** The container that a probe or hook concerns. */
export interface ProbeTarget {
  readonly spec: ContainerSpec;
  readonly ip: string;
  readonly within: readonly string[];
}

/** Runs a probe or a hook once, aborting on `signal`. @returns whether it succeeded */
export function runProbeOrHook(
  action: ProbeAction,
  target: ProbeTarget,
  signal: AbortSignal,
): Promise<boolean> {
  const { exec, httpGet: http, tcpSocket, sleep } = action;
  const named = (http ?? tcpSocket)?.port;
  const port = target.spec.ports?.find(({ name }) => name === named)?.containerPort ?? named;
  const address = { host: target.ip, port: Number(port), signal };
  return new Promise((resolve) => {
    if (exec !== undefined) {
      const [program = "", ...args] = [...target.within, ...exec.command];
      execFile(program, args, { signal }, (error) => resolve(error === null));
    } else if (sleep !== undefined) {
      void sleepUnlessAborted(sleep.seconds * 1_000, signal).then(() => resolve(true));
    } else if (Number.isNaN(address.port)) {
      logToStderr(`cannot perform ${JSON.stringify(action)}`);
      resolve(false);
    } else if (http !== undefined) {
      // Like the kubelet, skip certificate verification for probes.
      const options = { ...address, path: http.path, agent: false, rejectUnauthorized: false };
      (http.scheme === "HTTPS" ? httpsGet : httpGet)(options, (response) => {
        resolve((response.resume().statusCode ?? 500) < 400);
      }).on("error", () => resolve(false));
    } else {
      const socket = connect(address, () => {
        socket.destroy();
        resolve(true);
      }).on("error", () => resolve(false));
    }
  });
}
