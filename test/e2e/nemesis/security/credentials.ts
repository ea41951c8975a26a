import { join } from "node:path";
import {
  idAndHolderOf,
  readIdentity,
  type SavedIdentity,
} from "../../../../src/identity/member/identity-folder.ts";
import { NO_IDENTITY } from "../history.ts";
import type { NemesisMesh } from "../mesh.ts";

/** A credential that a probe presents. `name` is the id of a token or of a certificate holder. */
export type ProbeCredential = { readonly name: string } & (
  | { readonly kind: "none" }
  | { readonly kind: "bearer" | "join-token"; readonly token: string }
  | { readonly kind: "reader" | "service"; readonly identity: SavedIdentity }
);

/** The kinds of credentials that the operator issues. */
export const CREDENTIAL_KINDS = ["bearer", "reader", "service"] as const;

export type CredentialKind = (typeof CREDENTIAL_KINDS)[number];

/** The empty credential of an anonymous caller. */
export const ANONYMOUS_CREDENTIAL: ProbeCredential = { kind: "none", name: NO_IDENTITY };

const OPTIONS: Readonly<Record<CredentialKind, readonly string[]>> = {
  bearer: ["--bearer", "--role=reader", "--name=guest"],
  reader: ["--role=reader", "--name=guest", "--uses=100"],
  service: ["--service=guest", "--uses=100"],
};

/**
 * @returns a bearer token, or a reusable join token and an identity that joined with it
 * @throws Error with the stderr of `weir`
 */
export async function issueGuestCredentials(
  mesh: NemesisMesh,
  grant: CredentialKind,
  server: string,
  more: readonly string[] = [],
): Promise<ProbeCredential[]> {
  const create = ["token", "create", ...OPTIONS[grant], ...more, "-o", "json"];
  const { token, id } = JSON.parse(await mesh.runCommandOrThrow(create, [server]));
  if (grant === "bearer") return [{ kind: grant, name: id, token }];
  const folder = join(mesh.stage.directory, "guests", id);
  await mesh.runCommandOrThrow(["join", token, "--identity", folder], [server]);
  const identity = readIdentity(folder);
  if (identity === undefined) throw new Error(`weir join left no identity in ${folder}`);
  return [
    { kind: "join-token", name: id, token },
    { kind: grant, name: idAndHolderOf(identity).holder, identity },
  ];
}
