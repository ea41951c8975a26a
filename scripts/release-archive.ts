/** Downloads the release archives of other projects, for the packages and for the tests. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";

/** Long enough for 50 MB on a slow line. A server that stalls must not block the set-up for ever. */
const DOWNLOAD_TIMEOUT_MS = 300_000;

export interface ReleaseArchive {
  /** The URL of the directory that contains both files. */
  readonly baseUrl: string;
  /** The name of a .tar.gz file. */
  readonly archive: string;
  /** The name of the release's checksum list, in the format of `sha256sum`. */
  readonly checksums: string;
}

/** The SHA-256 checksum in hexadecimal. */
export function sha256(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

/** Unpacks an archive into `directory`. Nothing is written unless the published checksum matches. */
export async function unpackRelease(
  { baseUrl, archive, checksums }: ReleaseArchive,
  directory: string,
): Promise<void> {
  const lines = String(await download(`${baseUrl}/${checksums}`)).split(/\r?\n/);
  const input = await download(`${baseUrl}/${archive}`);
  if (!lines.includes(`${sha256(input)}  ${archive}`))
    throw new Error(`${archive} of ${baseUrl} does not have the checksum in ${checksums}`);
  execFileSync("tar", ["--no-same-owner", "-xzf", "-"], { cwd: directory, input });
}

async function download(url: string): Promise<Buffer> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(DOWNLOAD_TIMEOUT_MS) });
    if (!response.ok) throw new Error(`status ${response.status}`);
    return Buffer.from(await response.arrayBuffer());
  } catch (error) {
    const { message, cause } = error as Error;
    throw new Error(`cannot get ${url}: ${cause instanceof Error ? cause.message : message}`);
  }
}
