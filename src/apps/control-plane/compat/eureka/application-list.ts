import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { ServiceView } from "../../../../core/discovery/service-view.ts";
import type { HttpAnswer } from "../../../../ports/http-answer.ts";
import type { Catalog } from "../../../../ports/registry-service.ts";
import { type Application, applicationsOf } from "./applications.ts";
import type { Status } from "./fields.ts";
import type { Format } from "./formats.ts";

const zip = promisify(gzip);

/** The highest one that takes no longer than 1. Entries are so alike that it leaves less than a twentieth of them. */
const ZIP_LEVEL = 3;

type StatusCounts = ReadonlyMap<Status, number>;

/** A service's part of the list. */
interface Part {
  readonly version: number;
  readonly texts: readonly string[];
  readonly counts: StatusCounts;
}

interface Encoded {
  readonly version: number;
  readonly body: Buffer;
  /** Made when a client first asks for it. */
  zipped?: HttpAnswer | Promise<HttpAnswer>;
}

/**
 * All applications in one format. Every client asks for them twice a minute, so they are encoded once per change, and then
 * only the services that changed.
 *
 * The answer to `apps/delta` is the same list: clients take each instance in it as added or changed, and compare the
 * hash with what they then have. It differs when they know an instance that is gone, and they ask for the full list. So no
 * client keeps an old one, however long it was away, and without a change it asks once. Eureka's own deltas hold the changes of
 * some minutes: a client that was away for longer may keep an instance that another one has replaced, because the hash
 * only counts statuses.
 */
export class ApplicationList {
  readonly #format: Format;
  readonly #parts = new WeakMap<ServiceView, Part>();
  #encoded: Encoded | undefined;

  constructor(format: Format) {
    this.#format = format;
  }

  answer(catalog: Catalog, acceptsGzip: boolean): HttpAnswer | Promise<HttpAnswer> {
    const latest = this.#latest(catalog);
    const { contentType } = this.#format;
    if (!acceptsGzip) return { status: 200, body: latest.body, contentType };
    latest.zipped ??= zip(latest.body, { level: ZIP_LEVEL }).then((body) => {
      latest.zipped = { status: 200, body, contentType, headers: { "content-encoding": "gzip" } };
      return latest.zipped;
    });
    return latest.zipped;
  }

  #latest(catalog: Catalog): Encoded {
    if (this.#encoded?.version !== catalog.version) {
      const parts = catalog.services().map((view) => this.#partOf(view));
      const header = headerOf(
        catalog,
        parts.map(({ counts }) => counts),
      );
      const texts = parts.flatMap((part) => part.texts);
      const text = this.#format.applications(header, texts);
      this.#encoded = { version: catalog.version, body: Buffer.from(text) };
    }
    return this.#encoded;
  }

  #partOf(view: ServiceView): Part {
    const known = this.#parts.get(view);
    if (known?.version === view.version) return known;
    const applications = applicationsOf(view);
    const part = {
      version: view.version,
      texts: applications.map((application) => this.#format.application(application)),
      counts: countsOf(applications),
    };
    this.#parts.set(view, part);
    return part;
  }
}

/** What clients compare with their own list. */
export function headerOf(
  { epoch, version }: Catalog,
  counts: readonly StatusCounts[],
): Record<string, string> {
  const sums = new Map<Status, number>();
  for (const some of counts) {
    for (const [status, count] of some) sums.set(status, (sums.get(status) ?? 0) + count);
  }
  const hash = [...sums].sort().map(([status, count]) => `${status}_${count}_`);
  return {
    // Python's client ignores an answer whose number and hash it knows, perhaps from another replica.
    versions__delta: String(BigInt(epoch) + BigInt(version)),
    apps__hashcode: hash.join(""),
  };
}

export function countsOf(applications: readonly Application[]): StatusCounts {
  const counts = new Map<Status, number>();
  for (const { instance } of applications) {
    for (const { status } of instance) counts.set(status, (counts.get(status) ?? 0) + 1);
  }
  return counts;
}
