import type { Log } from "../log/log.ts";
import type { Clock } from "../timing/clock.ts";
import { readCaBundle, readCertificatePair } from "./certificate-checks.ts";
import type { ClientCertificate, ClientCertificates } from "./certificates.ts";
import { ReloadingFiles } from "./reloading-files.ts";

/** Given instead of a CA file to trust the system's CAs. */
export const SYSTEM_CA = "system";

/** Files with a client's certificate, its key and the CA to trust, in PEM. */
export interface ClientCertificatePaths {
  /** A bundle of CAs, or `system`, the default. */
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

/** Loads a client certificate from files, and checks the files for changes only when a connection is opened. */
export class ClientCertificateFiles implements ClientCertificates {
  readonly caName: string;
  readonly #files: ReloadingFiles<ClientCertificate>;

  /** @throws MeshError INVALID_ARGUMENT that names the file, the problem and the fix. */
  constructor(paths: ClientCertificatePaths, clock: Clock, log: Log) {
    const { cert, key } = paths;
    const ca = paths.ca === SYSTEM_CA ? undefined : paths.ca;
    this.caName = ca ?? "the system's list of CAs";
    this.#files = new ReloadingFiles({
      paths: [ca, cert, key].filter((path) => path !== undefined),
      read: () => {
        const wallMs = clock.wallMs();
        const pair =
          cert === undefined || key === undefined
            ? { cert: undefined, key: undefined }
            : readCertificatePair(cert, key, wallMs);
        return { ca: ca === undefined ? undefined : readCaBundle(ca, wallMs), ...pair };
      },
      clock,
      log,
    });
  }

  current(): ClientCertificate {
    this.#files.check();
    return this.#files.value;
  }
}
