import type { Random } from "../../../../src/shared/core/random.ts";
import type { Caller } from "../callers.ts";
import type { NemesisMesh } from "../mesh.ts";
import { pick } from "../schedule.ts";
import type { ZoneReplica } from "../zones.ts";
import { type ProbeVerdict, probeEnrolment, probeWithGet } from "./attempts.ts";
import type { ProbeCredential } from "./credentials.ts";

/** A port, and the kinds of credentials that are tried at it. */
interface ProbeTarget {
  readonly door: string;
  readonly kinds: readonly ProbeCredential["kind"][];
  /** The pause between attempts, most of which cost a TLS handshake. */
  readonly pauseMs: number;
  readonly attempt: (credential: ProbeCredential) => Promise<ProbeVerdict>;
}

/** Continuously presents valid and invalid credentials, and records the outcomes. */
export class CredentialProber {
  readonly #mesh: NemesisMesh;
  readonly #credentials: readonly ProbeCredential[];
  readonly #random: Random;

  /** @param credentials a live list, to which the operator appends */
  constructor(mesh: NemesisMesh, credentials: readonly ProbeCredential[], random: Random) {
    this.#mesh = mesh;
    this.#credentials = credentials;
    this.#random = random;
  }

  /** Starts probing a replica's ports. @returns a function that stops the probes */
  atReplica(replica: ZoneReplica): () => void {
    const paths = { admin: "/status", consul: "/v1/catalog/services", eureka: "/eureka/apps" };
    const get = (scheme: string, port: keyof typeof paths) => (credential: ProbeCredential) =>
      probeWithGet(`${scheme}://${replica.address(port)}${paths[port]}`, credential);
    const plain = (["admin", "consul", "eureka"] as const).map((port) => ({
      door: `${port} in plaintext`,
      pauseMs: 1_000,
      attempt: get("http", port),
      kinds: ["none"] as const,
    }));
    return this.#keepTrying(replica.name, [
      ...plain,
      {
        door: "admin",
        pauseMs: 300,
        attempt: get("https", "admin"),
        kinds: ["none", "bearer", "reader", "service"],
      },
      {
        door: "consul",
        pauseMs: 700,
        attempt: get("https", "consul"),
        kinds: ["none", "bearer"],
      },
      {
        door: "grpc",
        pauseMs: 1_500,
        kinds: ["join-token", "reader", "service"],
        attempt: (credential) => probeEnrolment(replica.address("grpc"), credential),
      },
    ]);
  }

  /** Starts probing the caller's inbound port, if it has one. */
  atCaller({ name, inbound }: Caller): void {
    if (inbound === undefined) return;
    this.#keepTrying(name, [
      {
        door: "inbound",
        pauseMs: 700,
        kinds: ["none", "service"],
        attempt: (credential) => probeWithGet(`https://${inbound}/`, credential),
      },
      {
        door: "inbound in plaintext",
        pauseMs: 1_000,
        kinds: ["none"],
        attempt: (credential) => probeWithGet(`http://${inbound}/`, credential),
      },
    ]);
  }

  #keepTrying(viewer: string, targets: readonly ProbeTarget[]): () => void {
    const { recorder } = this.#mesh;
    let isStopped = false;
    for (const { door, kinds, pauseMs, attempt } of targets) {
      recorder.repeat(pauseMs, async () => {
        const fitting = this.#credentials.filter(({ kind }) => kinds.includes(kind));
        if (isStopped || fitting.length === 0) return !isStopped;
        const credential = pick(this.#random, fitting);
        const verdict = await recorder.timed(() => attempt(credential));
        if (!recorder.isOver)
          recorder.history.probes.push({ viewer, door, credential: credential.name, ...verdict });
        return true;
      });
    }
    return () => {
      isStopped = true;
    };
  }
}
