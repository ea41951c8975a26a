import { randomUUID } from "node:crypto";
import {
  isSignedBy,
  publicKeyOf,
  sha256Base64Url,
  signText,
} from "../../../../../identity/tls/keys.ts";
import { rootChainFromPin } from "../../../../../identity/tls/root-succession.ts";
import { sealText, unsealText } from "../../../../../identity/tls/sealed-text.ts";
import { errorMessage, MeshError } from "../../../../../shared/core/mesh-error.ts";
import { lineageOf, supersedes } from "../../../identity/core/lineage.ts";
import { advertiseProblem } from "../../../identity/core/nats-members.ts";
import type { SharedAuthority } from "../../../identity/io/state/shared-authority.ts";
import {
  describeUnlistedCaller,
  type UnlistedCallerInfo,
  whyExcluded,
} from "../../core/exclusion.ts";
import type { PeerReport } from "../../core/peer-report.ts";
import {
  PEER_REQUEST_CODEC,
  PEER_RESPONSE_CODEC,
  type PeerMessageSender,
  type PeerRequest,
  type PeerResponse,
  type SignedMessage,
} from "./peer-messages.ts";

const UNLISTED = "unlisted replica";
const CALL_TIMEOUT_MS = 3_000;

/** The timeout for verifying an address, which includes the peer's call back to this replica. */
const VERIFY_TIMEOUT_MS = 8_000;

/** Sends a request. Rejects with the reason of a failure. */
export type PeerTransport = (
  address: string,
  request: SignedMessage,
  timeoutMs: number,
) => Promise<SignedMessage>;

export interface PeerProtocolOptions {
  readonly replicaId: string;
  readonly shared: SharedAuthority;
  readonly send: PeerTransport;
  /** Called when a peer has proved that this replica no longer belongs to the cluster. */
  readonly onExcluded: (reason: string) => void;
}

/** Sends and answers direct checks between replicas. Both sides adopt the newer CA state, so NATS can reconnect. */
export class PeerProtocol {
  readonly #options: PeerProtocolOptions;
  readonly #runId = randomUUID();

  constructor(options: PeerProtocolOptions) {
    this.#options = options;
  }

  /** Checks the replica at an address. Rejects with the reason of a failure. */
  async check(address: string, verifyAddress?: string): Promise<PeerResponse> {
    const response = await this.#call(address, { verifyAddress });
    const state = this.#stateFor(response.sender);
    return state === undefined ? response : this.#call(address, { verifyAddress, state });
  }

  isReplica({ holder, publicKey }: PeerMessageSender): boolean {
    return this.#keyOf(holder) === publicKey;
  }

  /** @throws MeshError UNAUTHENTICATED */
  async respond(signed: SignedMessage, report: () => PeerReport): Promise<SignedMessage> {
    const { shared } = this.#options;
    const request = PEER_REQUEST_CODEC.open(signed);
    if (request?.sender.clusterId !== shared.current.authority.id || shared.whyRevoked !== "")
      throw new MeshError(
        "UNAUTHENTICATED",
        "the server and the caller are not replicas of the same cluster",
      );
    this.#adopt(request);
    const { sender: caller, verifyAddress } = request;
    const requestDigest = sha256Base64Url(signed.body);
    const forReplicas = this.isReplica(caller) && {
      addressFailure:
        verifyAddress === undefined ? undefined : await this.#whyNotAt(verifyAddress, caller),
      report: report(),
    };
    const response = {
      sender: this.#sender(),
      requestDigest,
      state: this.#stateFor(caller),
      unlisted: this.#unlisted(caller, requestDigest),
      ...forReplicas,
    };
    return PEER_RESPONSE_CODEC.sign(response, shared.key);
  }

  async #call(
    address: string,
    fields: Pick<PeerRequest, "state" | "verifyAddress">,
  ): Promise<PeerResponse> {
    const { shared, send, onExcluded } = this.#options;
    const request = PEER_REQUEST_CODEC.sign(
      { sender: this.#sender(), nonce: randomUUID(), ...fields },
      shared.key,
    );
    const signed = await send(
      address,
      request,
      fields.verifyAddress ? VERIFY_TIMEOUT_MS : CALL_TIMEOUT_MS,
    );
    const response = PEER_RESPONSE_CODEC.open(signed);
    if (response?.requestDigest !== sha256Base64Url(request.body))
      throw new Error("the response is not authentic");
    this.#adopt(response);
    const reason = this.#whyExcluded(response);
    if (reason !== undefined) onExcluded(`${reason}, as the replica at ${address} has confirmed`);
    return response;
  }

  async #whyNotAt(address: string, { runId, publicKey }: PeerMessageSender): Promise<string> {
    const invalid = advertiseProblem(address);
    if (invalid !== "") return invalid;
    try {
      const { sender } = await this.#call(address, {});
      return sender.runId === runId && sender.publicKey === publicKey
        ? ""
        : "another server responds there";
    } catch (error) {
      return errorMessage(error);
    }
  }

  #sender(): PeerMessageSender {
    const { shared, replicaId } = this.#options;
    const { authority } = shared.signed;
    const publicKey = publicKeyOf(shared.key);
    const own = authority.replicas.find((one) => one.publicKey === publicKey);
    return {
      clusterId: authority.id,
      replicaId,
      holder: own?.holder ?? "",
      memberName: own?.nats?.name ?? "",
      publicKey,
      runId: this.#runId,
      lineage: lineageOf(authority),
    };
  }

  #keyOf(holder: string): string | undefined {
    return this.#options.shared.current.authority.replicas.find((one) => one.holder === holder)
      ?.publicKey;
  }

  /** Returns the CA state for a peer that is behind, encrypted for its key because the TLS connection is unverified. */
  #stateFor(peer: PeerMessageSender): string | undefined {
    const { authority, stored } = this.#options.shared.signed;
    const isNeeded = this.isReplica(peer) && supersedes(lineageOf(authority), peer.lineage);
    return isNeeded ? sealText(JSON.stringify(stored), peer.publicKey) : undefined;
  }

  /** Adopts a CA state only from a current replica. A root signature is not enough: revoked replicas have the root key. */
  #adopt({ sender, state: sealed }: PeerRequest | PeerResponse): void {
    const { shared } = this.#options;
    if (sealed === undefined || !this.isReplica(sender)) return;
    let json: string;
    try {
      json = unsealText(sealed, shared.key);
    } catch {
      throw new MeshError("UNAUTHENTICATED", "the CA state was encrypted for another replica");
    }
    shared.adopt(json);
  }

  #unlisted(caller: PeerMessageSender, requestDigest: string): PeerResponse["unlisted"] {
    if (this.#keyOf(caller.holder) !== undefined) return undefined;
    const { authority, secrets } = this.#options.shared.current;
    const unlisted = describeUnlistedCaller(authority, caller);
    return {
      ...unlisted,
      roots: authority.roots.map(({ cert, anchor, succession }) => ({ cert, anchor, succession })),
      signature: signText(secrets.rootKey, UNLISTED, statementOf(unlisted, requestDigest)),
    };
  }

  /**
   * Verifies a peer's claim that this replica is excluded. Any root that is not `dead` is accepted, because either
   * replica may have missed a rotation.
   */
  #whyExcluded({ unlisted, requestDigest }: PeerResponse): string | undefined {
    if (unlisted === undefined) return undefined;
    const { authority } = this.#options.shared.current;
    const isTrusted = authority.roots.some(
      ({ state, pin }) => state !== "dead" && rootChainFromPin(unlisted.roots, pin) !== undefined,
    );
    const signer = unlisted.roots.at(-1)?.cert ?? "";
    const isSigned =
      isTrusted &&
      isSignedBy(signer, UNLISTED, statementOf(unlisted, requestDigest), unlisted.signature);
    return isSigned ? whyExcluded(authority, unlisted) : undefined;
  }
}

function statementOf(
  { recoveredAtMs, wasRemoved }: UnlistedCallerInfo,
  requestDigest: string,
): string {
  return JSON.stringify([requestDigest, recoveredAtMs, wasRemoved]);
}
